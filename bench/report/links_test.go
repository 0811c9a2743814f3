package report

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Each command replaces its own part of the page and keeps the other.
func TestWriteLinks(t *testing.T) {
	file := filepath.Join(t.TempDir(), "BENCHMARKS.md")
	page := func(command string) error { return (&Report{Command: command}).WritePage(file, nil) }
	check := func(err error, want ...string) {
		t.Helper()
		text, readErr := os.ReadFile(file)
		if err := errors.Join(err, readErr); err != nil {
			t.Fatal(err)
		}
		for _, s := range append(want, "\n\n## "+Links+"\n\n") {
			if strings.Count(string(text), s) != 1 || strings.Count(string(text), "-run") != len(want) {
				t.Fatalf("the page should have %q once, and only the runs %q:\n%s", s, want, text)
			}
		}
	}
	check(errors.Join(page("bench-run1"), WriteLinks(file, nil, "wan-run1")), "bench-run1", "wan-run1")
	check(page("bench-run2"), "bench-run2", "wan-run1")
	check(WriteLinks(file, nil, "wan-run2"), "bench-run2", "wan-run2")
}
