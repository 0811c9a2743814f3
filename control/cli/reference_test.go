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
	commands := referenceGlobals(parser.Model.Node)
	for _, command := range parser.Model.Leaves(true) {
		commands += referenceCommand(command)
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

// referenceGlobals describes the flags that every command accepts, as the help does.
func referenceGlobals(root *kong.Node) string {
	var list strings.Builder
	for _, flag := range referenceFlags(root) {
		fmt.Fprintf(&list, "- `%s`: %s\n", flag, markdownEscaper.Replace(describeValue(flag.Value)))
	}
	return list.String() + "\n"
}

// referenceCommand only names the arguments and flags of a command, which its help explains.
func referenceCommand(command *kong.Node) string {
	var usage []string
	for _, argument := range command.Positional {
		usage = append(usage, argument.Summary())
	}
	for _, flag := range referenceFlags(command) {
		// Kong marks a list with dots even if its placeholder has them.
		usage = append(usage, strings.Replace(flag.String(), ",…,...", ",…", 1))
	}
	if len(usage) == 0 {
		return ""
	}
	return fmt.Sprintf("**%s** `%s`\n\n", command.FullPath(), strings.Join(usage, "`, `"))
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
