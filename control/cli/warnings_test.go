package cli

import (
	"strings"
	"testing"
)

func TestWarnings(t *testing.T) {
	var out strings.Builder
	log := (&app{stderr: &out}).warnings()
	log.Info("hidden")
	log.Warn("plain")
	log.With("port", 7).Warn("failed", "err", "\x1b[2J")
	if want := "kith: warning: plain\nkith: warning: failed (port 7, err ?[2J)\n"; out.String() != want {
		t.Errorf("warnings = %q, want %q", &out, want)
	}
}
