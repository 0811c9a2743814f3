package p2pnat

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kith/internal/proctest"
	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/test/internal/fixture"
)

var programs = flag.Int("programs", 24, "the number of programs to generate")

// roles are the other programs that this binary can be. Its first argument selects one.
var roles = map[string]func(args []string){}

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && roles[os.Args[1]] != nil {
		roles[os.Args[1]](os.Args[2:])
		return
	}
	os.Exit(proctest.Run(m))
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// findRuntimes returns the commands that run a program.
func findRuntimes(t *testing.T) map[string][]string {
	if _, err := exec.LookPath("node"); err != nil {
		t.Skip("SKIP node: no tool")
	}
	return map[string][]string{
		"kith": {proctest.Kith(t), "run", "--turn", "2m"},
		"node": {"node", "--require", "kith-p2p/register"},
	}
}

func TestGenerated(t *testing.T) {
	tier.Integration(t)
	runtimes, root := findRuntimes(t), fixture.Programs(t)
	size := min(max(*programs/len(closes), 1), 25) // each kind of close gets a batch
	for n := 0; n*size < *programs; n++ {
		b := generate(seeded.Rand(t, uint64(n)), n, size)
		for name, command := range runtimes {
			name = fmt.Sprintf("%d-%s", n, name)
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				b.run(t, filepath.Join(root, name), command)
			})
		}
	}
}

func (b *batch) run(t *testing.T, dir string, command []string) {
	fixture.Certificates(t, dir, "go", "js")
	check(t, os.WriteFile(filepath.Join(dir, "main.js"), []byte(b.mainFile()), 0o600))
	check(t, os.WriteFile(filepath.Join(dir, "handlers.js"), []byte(b.handlerFile()), 0o600))
	m := startMember(t, dir)
	config, err := json.Marshal(map[string]string{
		"ca_cert_file": "ca.pem", "cert_file": "js.crt", "key_file": "js.key", "local_host": "127.0.0.1:0", "seed_host": m.node.Addr().String(),
	})
	check(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Args = append(cmd.Args, "main.js", string(config))
	cmd.Dir, cmd.Stderr, cmd.WaitDelay = dir, &stderr, time.Minute
	cmd.Env = append(os.Environ(), "KITH_BINARY="+proctest.Kith(t), "XDG_RUNTIME_DIR="+dir)
	stdout, err := cmd.Output()
	b.compare(t, strings.Split(string(stdout), "\n"))
	wantCode := 0
	if b.careless && strings.Contains(stderr.String(), "Not sent:") { // that depends on the runtime and the kind of mistake
		wantCode = 1
	}
	if cmd.ProcessState.ExitCode() != wantCode || (wantCode == 0 && err != nil) {
		t.Errorf("the program has ended with %v, want the exit code %d", err, wantCode)
	} else if got, want := m.takeNotes(ctx, len(b.notes)), strings.Join(b.notes, " "); got != want || len(m.notes) > 0 {
		t.Errorf("at the close, the member has received %q and %d more, want %q", got, len(m.notes), want)
	}
	if strings.Contains(stderr.String(), "Not sent: close") {
		t.Error("close has given up")
	}
	if t.Failed() {
		t.Logf("stderr:\n%s\nmain.js:\n%s\nhandlers.js:\n%s", &stderr, b.mainFile(), b.handlerFile())
	}
}

// compare checks the lines of the output, of which the last is empty.
func (b *batch) compare(t *testing.T, lines []string) {
	printed := len(lines) - 1
	for i := range min(printed, len(b.stdout)) {
		if lines[i] != b.stdout[i] {
			t.Errorf("printed %q, want %q", lines[i], b.stdout[i])
		}
	}
	if printed != len(b.stdout) {
		t.Errorf("printed %d lines, want %d", printed, len(b.stdout))
	}
}
