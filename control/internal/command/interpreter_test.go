package command

import (
	"strings"
	"testing"
)

func FuzzInterpreter(f *testing.F) {
	f.Add("#! /bin/sh -e\n")
	f.Add("#!\n/bin/sh\n")
	f.Fuzz(func(t *testing.T, head string) {
		first, _, _ := strings.Cut(head, "\n")
		if got := interpreter(head); !strings.Contains(first, got) || strings.ContainsAny(got, " \t") {
			t.Errorf("interpreter(%q) = %q, want a word of the first line", head, got)
		}
	})
}
