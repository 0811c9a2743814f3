//go:build unix

package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"kith/internal/proctest"
	"kith/internal/safetext"
	"kith/internal/tier"
)

// The first program of the Go guide needs nothing but its own commands.
func TestDocs_FirstGoProgram(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	program := filepath.Join(t.TempDir(), "hello")
	if err := os.WriteFile(program+".go", []byte(example(t, "docs/GO.md#a-first-program")), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := proctest.Build(program, program+".go"); err != nil {
		t.Fatal(err)
	}
	commands := strings.Replace(example(t, "docs/GO.md#a-first-program:2"), "go run hello.go", safetext.Quote(program), 1)
	runExample(t, commands, regexp.MustCompile(`hello, Ann\n`), false)
}

// So does that of the JavaScript guide. Its tasks with options and streams print what their comments say.
func TestDocs_FirstScript(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	tasks := `const p2p = await require("native/js_p2p.js").P2PNat.startP2P(
		{ ca_cert_file: "demo/ca.pem", cert_file: "demo/a.crt", key_file: "demo/a.key", local_host: "127.0.0.1:0" });
		` + example(t, "docs/JAVASCRIPT.md#cancel-a-call-or-add-a-header") + example(t, "docs/JAVASCRIPT.md#pipe-a-file") + "await p2p.close();"
	script := saveProgram("hello.mjs", example(t, "docs/JAVASCRIPT.md#a-first-program")) + example(t, "docs/JAVASCRIPT.md#a-first-program:2") +
		saveProgram("tasks.js", tasks) + "mkdir data\necho saved >data/note.txt\nkith run --allow-files data tasks.js\ncat data/copy.txt\n"
	want := regexp.MustCompile(`(?s)hello, Ann\n.*report for t1\n.*stored\n.*saved\n`)
	runExample(t, strings.ReplaceAll(script, "kith run", "kith run --turn 10m"), want, false)
}
