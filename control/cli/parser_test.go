package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

// parseOutcome returns everything that the user can see of a parser.
func parseOutcome(parser *kong.Kong, args []string) string {
	var out strings.Builder
	parser.Stdout, parser.Exit = &out, func(code int) { fmt.Fprintln(&out, "exit", code) }
	parsed, err := parser.Parse(args)
	if err != nil {
		return out.String() + fmt.Sprintf("%+v", usageError(err))
	}
	return out.String() + parsed.Command()
}

func TestParserForOneCommand(t *testing.T) {
	all, err := newParser(new(cli))
	if err != nil {
		t.Fatal(err)
	}
	known := map[string]int{ // commands in the model
		"--node version members": 1, "--node=a -o json members": 1, "--output=json --node a call b 1 help": 1,
		"certs nod": 1, "members --jsn": 1, "call": 1, "--node version": 0, "--node version --help": 0,
		"membrs call": 0, "Version": 0, "node": 0, "--help version": 0, "help": 0, "-o": 0,
	}
	for _, command := range all.Model.Children {
		if command.Name != "help" {
			known[command.Name+" --help"] = 1
		}
	}
	for line, want := range known {
		if want == 0 {
			want = len(all.Model.Children)
		}
		args := strings.Fields(line)
		parser, err := newParserFor(new(cli), args)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(parser.Model.Children); got != want {
			t.Errorf("the parser for kith %s knows %d commands, want %d", line, got, want)
		}
		full, err := newParser(new(cli))
		if err != nil {
			t.Fatal(err)
		}
		if got, want := parseOutcome(parser, args), parseOutcome(full, args); got != want {
			t.Errorf("kith %s gives\n%s\nwant, as with all commands:\n%s", line, got, want)
		}
	}
}
