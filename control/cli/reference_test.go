package cli

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"kith/control/internal/exit"
)

// The commands, flags and exit codes in the reference are generated. They come from the tags of the parser, not from
// parsed values, so they depend neither on the machine nor on the environment.
func TestReference(t *testing.T) {
	const path = "../../docs/REFERENCE.md"
	parser, err := newParser(new(cli))
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	commands := referenceTable(parser.Model.Node)
	for _, command := range parser.Model.Leaves(true) {
		commands += referenceSection(command)
		if !strings.Contains(string(page), "`"+command.Path()+"`") {
			t.Errorf("docs/REFERENCE.md: the list under Commands names no guide for %s", command.FullPath())
		}
	}
	want := replaceGenerated(t, string(page), "commands", commands)
	want = replaceGenerated(t, want, "exit codes", referenceExitCodes())
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(page) != want {
		t.Error("docs/REFERENCE.md is outdated; run go test ./control/cli -run TestReference -update")
	}
}

// replaceGenerated puts text between the comments <!-- name --> and <!-- /name --> of a page.
func replaceGenerated(t *testing.T, page, name, text string) string {
	t.Helper()
	begin, end := "<!-- "+name+" -->", "<!-- /"+name+" -->"
	before, rest, _ := strings.Cut(page, begin)
	_, after, ok := strings.Cut(rest, end)
	if !ok {
		t.Fatalf("the page lacks %s or %s", begin, end)
	}
	return before + begin + "\n\n" + text + end + after
}

func referenceExitCodes() string {
	var list strings.Builder
	for _, m := range exit.Meanings {
		fmt.Fprintf(&list, "- %d: %s\n", m.Code, m.Meaning)
	}
	return list.String() + "\n"
}

var markdownEscaper = strings.NewReplacer(`\`, `\\`, "*", `\*`, "<", `\<`, "|", `\|`, "$", `\$`)

func referenceSection(command *kong.Node) string {
	return fmt.Sprintf("### %s\n\n%s\n\n%s", command.FullPath(), markdownEscaper.Replace(command.Help), referenceTable(command))
}

// referenceTable describes the arguments and the flags of a command as its help does. It is empty if there are none.
func referenceTable(command *kong.Node) string {
	var rows strings.Builder
	addRow := func(name, help string) {
		fmt.Fprintf(&rows, "| `%s` | %s |\n", strings.ReplaceAll(name, "|", `\|`), markdownEscaper.Replace(help))
	}
	for _, argument := range command.Positional {
		addRow(argument.Summary(), describeValue(argument))
	}
	for _, flag := range referenceFlags(command) {
		help := describeValue(flag.Value)
		if flag.Required {
			help += " Required."
		}
		// Kong marks a list with dots even if its placeholder has them.
		addRow(strings.Replace(flag.String(), ",…,...", ",…", 1), help)
	}
	if rows.Len() == 0 {
		return ""
	}
	return "| argument or flag | meaning |\n|---|---|\n" + rows.String() + "\n"
}

// referenceFlags returns the visible flags of a command, with those that it inherits from a parent such as kith certs.
// The global flags are listed only for the root.
func referenceFlags(command *kong.Node) (flags []*kong.Flag) {
	if parent := command.Parent; parent != nil && parent.Type == kong.CommandNode {
		flags = referenceFlags(parent)
	}
	for _, flag := range command.Flags {
		if !flag.Hidden {
			flags = append(flags, flag)
		}
	}
	return flags
}
