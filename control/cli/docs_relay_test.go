//go:build unix

package cli

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"kith/internal/proctest"
	"kith/internal/safetext"
	"kith/internal/tier"
)

// The relay of the guide serves first the example that sends a file, and then two nodes of kith up.
func TestDocs_Relay(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	program := filepath.Join(t.TempDir(), "sendfile")
	if err := proctest.Build(program, "kith/examples/sendfile"); err != nil {
		t.Fatal(err)
	}
	transcript := example(t, "docs/OPEN-NETWORKS.md#two-nodes-at-home") + example(t, "docs/OPEN-NETWORKS.md#with-relays:2")
	script := onMachines(strings.NewReplacer(
		"relay.example.org:30303 &", "127.0.0.1:30303 >../line &\npub$ until [ -s ../line ]; do sleep 0.1; done",
		"go run ./examples/sendfile", safetext.Quote(program)+" -listen 127.0.0.1:0",
		">copy.md", ">copy.md 2>../id & receiver=$!\nann$ until grep -e -to ../id; do sleep 0.1; done",
		"-to 3f9a…", `-to $(sed -n 's/.* -to //p' ../id)`,
		"<README.md", "<../line\nann$ wait $receiver; cmp copy.md ../line",
		"enode://…", "$(cat ../line)",
		"kith up", `sed "s|enode://[^\"]*|$(cat ../line)|" ../home.json >home.json; KITH_OPEN_LISTEN= kith up`,
		"kith peers", "until kith peers | grep ' ann '; do sleep 0.1; done",
	).Replace(transcript))
	setup := saveProgram("home.json", example(t, "docs/OPEN-NETWORKS.md#with-relays")) + "export KITH_OPEN_LISTEN=127.0.0.1:30303\n"
	runExample(t, setup+script, regexp.MustCompile(`(?m)^open +ann +\w+ +via \w+ .* relay$`), false)
}
