package cli

import (
	"slices"
	"testing"
)

func TestSplitLine(t *testing.T) {
	for line, want := range map[string][]string{
		"kith ":                {"kith", ""},
		"kith  up\t-c a":       {"kith", "up", "-c", "a"},
		`kith up -c "my file"`: {"kith", "up", "-c", "my file"},
		`kith up 'a b`:         {"kith", "up", "a b"},
		`kith up a\ b `:        {"kith", "up", "a b", ""},
		"":                     {""},
	} {
		if got := splitLine(line); !slices.Equal(got, want) {
			t.Errorf("splitLine(%q) = %q, want %q", line, got, want)
		}
	}
}

// Members choose their names, and the shell inserts them into the command line.
func TestAppendPlain_LeavesOutUnsafeNames(t *testing.T) {
	for _, name := range []string{"$(reboot)", "a b", "a;b", "-o", "", "a\tb", "`x`", "\x1b[2J"} {
		if all := appendPlain(nil, "", name, ":80", ""); all != nil {
			t.Errorf("%q is offered as %q", name, all)
		}
	}
	if all := appendPlain(nil, "", "db-1.eu", ":80", "two words"); !slices.Equal(all, []candidate{{"db-1.eu:80", ""}}) {
		t.Errorf("candidates = %q", all)
	}
}
