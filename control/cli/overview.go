package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// firstCommands are explained in the overview, which only names the others, so that it fits in 24 lines of 80 columns.
var firstCommands = []string{"demo", "init", "up", "invite", "join", "dash", "doctor"}

// printHelp prints the overview for kith --help, and otherwise the help of the command.
func printHelp(options kong.HelpOptions, parsed *kong.Context) error {
	if parsed.Selected() != nil {
		return kong.DefaultHelpPrinter(options, parsed)
	}
	_, err := io.WriteString(parsed.Stdout, overview(parsed.Model.Children))
	return err
}

func overview(commands []*kong.Node) string {
	help := make(map[string]string)
	others := make(map[string][]string)
	var groups []string
	for _, c := range commands {
		help[c.Name] = c.Help
		if !c.Hidden && !slices.Contains(firstCommands, c.Name) {
			groups = append(groups, c.Group.Key)
			others[c.Group.Key] = append(others[c.Group.Key], c.Name)
		}
	}
	var b strings.Builder
	b.WriteString("Usage: kith [--node NODE] [-o FORMAT] <command> [flags]\n\n")
	b.WriteString("Kith connects programs in private clusters and open networks. Begin with:\n")
	for _, name := range firstCommands {
		fmt.Fprintf(&b, "  %-11s%s\n", name, help[name])
	}
	b.WriteString("\nMore commands, by subject:\n")
	for _, group := range slices.Compact(groups) {
		fmt.Fprintf(&b, "  %-11s%s\n", strings.ToUpper(group[:1])+group[1:]+":", strings.Join(others[group], ", "))
	}
	b.WriteString("\n\"kith help\" describes all commands, and \"kith help exit-codes\" the exit codes.\n")
	b.WriteString("\"kith <command> --help\" explains one command, with an example.\n")
	return b.String()
}

// printAllCommands prints the global flags, and a line for each command and subcommand.
func printAllCommands(parser *kong.Kong) error {
	root, err := kong.Trace(parser, nil)
	if err != nil {
		return err
	}
	return kong.DefaultHelpPrinter(helpOptions, root)
}

var helpOptions = kong.HelpOptions{Compact: true, WrapUpperBound: 100, ValueFormatter: describeValue}
