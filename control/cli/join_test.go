//go:build unix

package cli

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"kith/internal/tier"
)

// The transcripts of the manual work on machines that share no file.
func TestDocs_Invitations(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	for name, test := range map[string]struct{ transcript, want string }{
		"readme": {example(t, "README.md#add-a-second-machine"), `(?s)Joined as laptop; 2 members.*pub`},
		"fleet": {
			example(t, "docs/CLUSTERS.md#several-machines") + example(t, "docs/INVITATIONS.md#a-fleet") +
				example(t, "docs/INVITATIONS.md#replace-a-token"),
			`(?s)\nlaptop .*\n\w{8} +laptop +used by \w{8} +- +pub\n\w{8} +worker-\* +1 certificate +in 90 days +pub\n`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runExample(t, onMachines(test.transcript), regexp.MustCompile(test.want), false)
		})
	}
}

// onMachines returns a script for the lines "MACHINE$ COMMAND" of a transcript. Each machine has a directory and finds
// only its own node. kith1_… is what the last kith invite has printed.
func onMachines(transcript string) string {
	script := "top=$PWD sockets=$XDG_RUNTIME_DIR\nexport KITH_LOCAL_HOST=127.0.0.1:0\n"
	for _, m := range regexp.MustCompile(`(?m)^(\w+)\$ (.*)`).FindAllStringSubmatch(transcript, -1) {
		command := strings.ReplaceAll(m[2], "kith1_…", `$(grep -o 'kith1_.*' "$top/token")`)
		if strings.HasPrefix(command, "kith invite ") {
			command += ` >"$top/token"`
		} else if strings.HasSuffix(command, "&") {
			command += "\nuntil kith health; do sleep 0.1; done"
		}
		script += fmt.Sprintf("export XDG_RUNTIME_DIR=$sockets/%s\nmkdir -p \"$top/%[1]s\" \"$XDG_RUNTIME_DIR\"\ncd \"$top/%[1]s\"\n%s\n", m[1], command)
	}
	return script
}

func TestSpellPeriod(t *testing.T) {
	const day = 24 * time.Hour
	for d, want := range map[time.Duration]string{
		-time.Second: "0 seconds", 45 * time.Second: "45 seconds", time.Hour - time.Second: "1 hour", 90 * time.Minute: "90 minutes",
		day - time.Second: "24 hours", 2*day - time.Second: "2 days", 90*day - time.Minute: "90 days",
	} {
		if got := spellPeriod(d); got != want {
			t.Errorf("spellPeriod(%v) = %q, want %q", d, got, want)
		}
	}
}
