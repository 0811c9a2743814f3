//go:build unix

package cli

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"kith/control/internal/exit"
	"kith/internal/tier"
)

func (n *localNode) signal(t *testing.T, signals ...os.Signal) {
	t.Helper()
	for _, s := range signals {
		if err := n.cmd.Process.Signal(s); err != nil {
			t.Fatalf("send %v: %v", s, err)
		}
	}
}

// The cleanup of start checks that the exit code is 0.
func TestSignals_StopNode(t *testing.T) {
	n := newLocalCluster(t, "a").start(t, "a")
	n.connect(t)
	n.signal(t, syscall.SIGTERM)
	n.ended <- <-n.ended
}

func TestSignals_Ignored(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	n := newLocalCluster(t, "a").start(t, "a", "--ignore-signals")
	c := n.connect(t)
	for range 2 { // the second ones would terminate any other command at once
		n.signal(t, syscall.SIGTERM, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGHUP)
		select {
		case err := <-n.ended:
			n.ended <- err
			t.Fatalf("the node has exited: %v", err)
		case <-time.After(signalEcho + 100*time.Millisecond):
		}
	}
	localDo(t, c, `{"do":"serve","port":7,"mode":"request"}`, nil)
}

func TestAwaitDelivery_WaitsForSudo(t *testing.T) {
	t.Setenv("SUDO_UID", "1000")
	began := time.Now()
	awaitDelivery(t.Context())
	if took := time.Since(began); took < signalDelay {
		t.Errorf("awaitDelivery has returned after %v, want at least %v", took, signalDelay)
	}
}

func TestSignals_IgnoredNeedsParent(t *testing.T) {
	cmd := exec.Command("kith", "up", "-c", "a.json")
	cmd.Env = append(os.Environ(), "KITH_IGNORE_SIGNALS=1")
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != int(exit.Usage) || !strings.Contains(string(out), "needs --while-stdin") {
		t.Errorf("kith up: %v\n%s", err, out)
	}
}
