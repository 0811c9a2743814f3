package main

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// Each span is the only child of the one before it, in one trace.
func TestChainOfSpans(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "bash", "run.sh")
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("run.sh: %v\n%s", err, out)
	}
	if want := "reply pizza of tenant t1 for ann\n"; !strings.Contains(string(out), want) {
		t.Errorf("the output lacks %q, which has the baggage and the header:\n%s", want, out)
	}

	type span struct{ trace, id, text string }
	children, count := make(map[string]span), 0
	for line := range strings.Lines(string(out)) {
		if f := strings.Fields(line); len(f) == 7 && f[0] == "span" {
			children[f[3]] = span{f[1], f[2], strings.Join(f[4:], " ")}
			count++
		}
	}
	var chain []string
	root := children["-"]
	for s := root; s.id != "" && s.trace == root.trace; s = children[s.id] {
		chain = append(chain, s.text)
	}
	want := []string{
		"shop internal checkout", "shop client orders",
		"orders server orders", "orders client stock",
		"stock server stock", "stock internal query",
	}
	if !slices.Equal(chain, want) || count != len(want) {
		t.Errorf("the chain of spans is %q, want %q and no other span:\n%s", chain, want, out)
	}
}
