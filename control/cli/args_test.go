package cli

import (
	"strings"
	"testing"
)

func TestArguments_AreBytes(t *testing.T) {
	const latin1 = "M\xfcller"
	var c cli
	parser, err := newParser(&c)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := parser.Parse([]string{"--node", latin1, "run", "--allow-files=" + latin1, "x.js", latin1}); err != nil {
		t.Fatal(err)
	}
	if c.Node != latin1 || c.Run.AllowFiles[0] != latin1 || c.Run.Args[0] != latin1 {
		t.Errorf("got the flag %q, the repeated flag %q and the arguments %q, want %q", c.Node, c.Run.AllowFiles, c.Run.Args, latin1)
	}
	_, err = parser.Parse([]string{"expose", "80", "--to", "a," + latin1})
	if err == nil || !strings.Contains(err.Error(), `--to: "a,M\xfcller" is not valid UTF-8`) {
		t.Errorf("a list that is not UTF-8: %v, want an error that says so", err)
	}
}
