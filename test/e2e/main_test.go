package e2e

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"kith/internal/proctest"
	"kith/internal/tier"
)

// roles are the functions that this binary runs with the arguments "role NAME JSON". They return
// when standard input is closed, so no child outlives the test.
var roles = map[string]func(arg string) error{
	"namespace":  holdNamespace,
	"peer":       runPeer,
	"soak node":  runSoakNode,
	"lan node":   runLANNode,
	"nat node":   runNATNode,
	"nat client": runNATClient,
}

func TestMain(m *testing.M) {
	if len(os.Args) == 4 && os.Args[1] == "role" {
		if err := roles[os.Args[2]](os.Args[3]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	slog.SetDefault(slog.New(slog.DiscardHandler))
	tier.RaiseParallelism()
	goleak.VerifyTestMain(isolated{m})
}

type isolated struct{ m *testing.M }

func (i isolated) Run() int { return proctest.Run(i.m) }

func holdNamespace(string) error {
	fmt.Println("{}")
	_, err := io.Copy(io.Discard, os.Stdin)
	return err
}

func long() bool { return os.Getenv("KITH_LONG") != "" }

// maxWait is the timeout for operations that even a very busy machine completes. No test here checks how long
// a protocol takes: the tests of the gossip packages do that in virtual time.
const maxWait = 3 * time.Minute

// eventually waits until ok returns true.
func eventually(t testing.TB, limit time.Duration, what string, ok func() bool) {
	t.Helper()
	if err := await(t, limit, ok); err != nil {
		t.Fatalf("%s: %v", what, err)
	}
}

// await fails at once if a process of the test has exited unexpectedly.
func await(t testing.TB, limit time.Duration, ok func() bool) error {
	var exited error
	done := false
	proctest.Poll(limit, func() bool {
		exited = children.check(t) // first, because its last output may be what the test waits for
		done = ok()
		return done || exited != nil
	})
	if done {
		return nil
	}
	return cmp.Or(exited, fmt.Errorf("not within %v", limit))
}

func TestAwait_ReportsExitedProcess(t *testing.T) {
	t.Parallel()
	launchRole(t, nil, nil, "namespace", nil).kill() // this exit is expected
	launchRole(t, nil, nil, "peer", peerConfig{Dir: t.TempDir(), Name: "missing"})
	t.Run("subtest", func(t *testing.T) {
		err := await(t, maxWait, func() bool { return false })
		if text := fmt.Sprint(err); !strings.Contains(text, "has exited with 1") || !strings.Contains(text, "no such file") {
			t.Errorf("await = %v, want the exit code and the output of the process", err)
		}
	})
}
