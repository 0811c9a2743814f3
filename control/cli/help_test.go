package cli

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"kith/control/internal/exit"
)

// exampleValues replaces abbreviations in examples by valid values.
var exampleValues = strings.NewReplacer(
	"'orders.*'", "orders.*", // the shell removes the quotes
	"enode://…", "enode://79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798"+
		"483ada7726a3c4655da4fbfc0e1108a8fd17b448a68554199c47d08ffb10d4b8",
	"enr:…", "enr:-IS4QHCYrYZbAKWCBRlAy5zzaDZXJBGkcnh4MHcBFZntXNFrdvJjX04jRzjz"+
		"CBOonrkTfj499SZuOh8R33Ls8RRcy5wB"+
		"gmlkgnY0gmlwhH8AAAGJc2VjcDI1NmsxoQPKY0yuDUmstAHYpMa2_oxVtw0RW_QAdpzBQA8yWM0xOIN1ZHCCdl8",
	"enrtree://…", "enrtree://AKPYQIUQIL7PSIACI32J7FGZW56E5FKHEFCCOFHILBIMW3M6LWXS2",
)

func TestHelp_Examples(t *testing.T) {
	parser, err := newParser(new(cli))
	if err != nil {
		t.Fatal(err)
	}
	for _, leaf := range parser.Model.Leaves(true) {
		_, example, found := strings.Cut(leaf.Detail, "Example:\n\n")
		if !found || !strings.Contains(example, leaf.FullPath()) {
			t.Errorf("%s --help has no example", leaf.FullPath())
		}
		for line := range strings.SplitSeq(example, "\n") {
			line = strings.TrimSpace(line)
			line, _, _ = strings.Cut(line, " | ")
			line, _, _ = strings.Cut(line, " > ")
			line, _, _ = strings.Cut(line, " <")
			words := strings.Fields(exampleValues.Replace(line))
			if len(words) == 0 || words[0] != "kith" {
				continue
			}
			if _, err := parser.Parse(words[1:]); err != nil {
				t.Errorf("%s --help: example %q: %v", leaf.FullPath(), line, err)
			}
		}
	}
}

func TestHelp_Groups(t *testing.T) {
	parser, err := newParser(new(cli))
	if err != nil {
		t.Fatal(err)
	}
	for _, command := range parser.Model.Children {
		if command.Group == nil || commandGroups[command.Group.Key] == "" {
			t.Errorf("%s is in no group of commandGroups", command.FullPath())
		}
	}
}

func TestHelp_OverviewFitsOnOneScreen(t *testing.T) {
	parser, err := newParser(new(cli))
	if err != nil {
		t.Fatal(err)
	}
	text := overview(parser.Model.Children)
	if strings.Count(text, "\n") >= 24 || regexp.MustCompile(`.{80}| \n`).MatchString(text) {
		t.Errorf("the overview exceeds 24 lines of 80 columns, or lacks an explanation:\n%s", text)
	}
	for _, c := range parser.Model.Children {
		if listed := regexp.MustCompile(`(?m)(^  |: +|, )` + c.Name + `(,|  |$)`).MatchString(text); listed == c.Hidden {
			t.Errorf("the overview lists %s: %v, want %v", c.Name, listed, !c.Hidden)
		}
	}
}

func TestHelp_Defaults(t *testing.T) {
	parser, err := newParser(new(cli))
	if err != nil {
		t.Fatal(err)
	}
	for _, leaf := range parser.Model.Leaves(true) {
		for _, f := range leaf.Flags {
			if help := describeValue(f.Value); !f.IsBool() && !f.Required && strings.Count(help, "default: ") != 1 {
				t.Errorf("%s --%s: %q does not name the default once", leaf.FullPath(), f.Name, help)
			}
		}
	}
}

func TestHelp_ExitCodes(t *testing.T) {
	const command = "kith help exit-codes"
	words := strings.Fields(command)
	out, err := exec.Command(words[0], words[1:]...).Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range exit.Meanings {
		if row := fmt.Sprintf("\n%-6d%s\n", m.Code, m.Meaning); !strings.Contains(string(out), row) {
			t.Errorf("%s lacks the row %q:\n%s", command, row, out)
		}
	}
}
