package cli

import (
	"testing"
)

func TestLicenses(t *testing.T) {
	_, deps := build()
	if len(deps) == 0 {
		t.Fatal("the program lists no modules")
	}
	testsOnly := map[string]bool{
		"github.com/rogpeppe/go-internal": true, "go.uber.org/goleak": true,
		"golang.org/x/tools": true, "golang.org/x/mod": true, "pgregory.net/rapid": true,
	}
	for _, d := range deps {
		if licenses[d.Path] == "" && !testsOnly[d.Path] {
			t.Errorf("licenses has no entry for %s", d.Path)
		}
	}
}
