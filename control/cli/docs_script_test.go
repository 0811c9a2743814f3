//go:build unix

package cli

import (
	"regexp"
	"strings"
	"testing"

	"kith/internal/tier"
)

// Two copies of the README's script exchange a message.
func TestDocs_ReadmeScript(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	program := saveProgram("upper.js", example(t, "README.md#a-service-in-javascript"))
	commands := strings.ReplaceAll(example(t, "README.md#a-service-in-javascript:2"), "kith run", "kith run --turn 10m")
	runExample(t, program+commands, regexp.MustCompile(`(?m)^7 HELLO$`), false)
}
