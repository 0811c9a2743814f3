package cli

import (
	"strings"
	"testing"

	"kith/control/internal/admin"
)

// Members choose their names, which must not control the terminal or forge a second event.
func TestEventLine_ControlCharacters(t *testing.T) {
	line := eventLine(admin.Event{Time: noon, Text: "member x\x1b[2J\n12:00 member joined c"})
	if strings.ContainsAny(line, "\x1b\n") {
		t.Errorf("eventLine = %q, want one printable line", line)
	}
}
