// Package connections shows how programs use the connections between members: HTTP, databases, ssh
// and copies of files. Each test is an example that runs, with the real servers where they are small.
//
//	go test -v ./...
package connections

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/internal/proctest"
)

func TestMain(m *testing.M) { os.Exit(proctest.Run(m)) }

// timeout is long, because the examples must also run on a busy machine.
const timeout = 5 * time.Minute

// A lab is a cluster on this machine. Its members are nodes in Go and processes of the command.
type lab struct {
	t    *testing.T
	pki  cert.Dir
	seed string // address of the first member

	ctx    context.Context // cancelled when a process of the lab exits
	cancel context.CancelCauseFunc
}

func newLab(t *testing.T) *lab {
	l := &lab{t: t, pki: cert.Dir{Path: t.TempDir()}}
	l.ctx, l.cancel = context.WithCancelCause(t.Context())
	if _, err := l.pki.CreateCA(cert.CAOptions{}); err != nil {
		t.Fatal(err)
	}
	return l
}

func (l *lab) path(name string) string { return filepath.Join(l.pki.Path, name) }

func (l *lab) issue(name string) {
	l.t.Helper()
	if _, err := l.pki.Issue(cert.NodeOptions{Name: name}); err != nil {
		l.t.Fatal(err)
	}
}

// node starts a member in this process.
func (l *lab) node(name string) *cluster.Node {
	l.t.Helper()
	l.issue(name)
	n := &cluster.Node{
		CA: l.path("ca.pem"), Cert: l.path(name + ".crt"), Key: l.path(name + ".key"),
		ListenAddr: "127.0.0.1:0",
	}
	if l.seed != "" {
		n.Seeds = []string{l.seed}
	}
	if err := n.Start(); err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(func() { n.Close() })
	if l.seed == "" {
		l.seed = n.Addr().String()
	}
	return n
}

// up starts a member with the command and returns its process.
func (l *lab) up(name string) *exec.Cmd {
	l.t.Helper()
	l.issue(name)
	config, err := json.Marshal(map[string]string{
		"ca_cert_file": l.path("ca.pem"), "cert_file": l.path(name + ".crt"), "key_file": l.path(name + ".key"),
		"local_host": "127.0.0.1:0", "seed_host": l.seed,
	})
	if err != nil {
		l.t.Fatal(err)
	}
	if err := os.WriteFile(l.path(name+".json"), config, 0o600); err != nil {
		l.t.Fatal(err)
	}
	cmd := l.run("ready", "up", "-c", l.path(name+".json"), "--admin", l.socket(name))
	if l.seed == "" {
		out, err := exec.Command(proctest.Kith(l.t), "--node", l.socket(name), "status", "-o", "json").Output()
		if err != nil {
			l.t.Fatal(err)
		}
		var status struct{ Listening string }
		if err := json.Unmarshal(out, &status); err != nil {
			l.t.Fatal(err)
		}
		l.seed = status.Listening
	}
	return cmd
}

func (l *lab) socket(name string) string { return l.path(name + ".sock") }

// run starts a command of kith that runs until the end of the test, and returns when it prints a line with
// this text.
func (l *lab) run(text string, args ...string) *exec.Cmd {
	l.t.Helper()
	cmd := exec.Command(proctest.Kith(l.t), args...)
	output := l.start(cmd)
	if err := l.await(func() bool { return strings.Contains(output(), text) }); err != nil {
		l.t.Fatalf("wait for %v: %v", cmd.Args, err)
	}
	return cmd
}

// start starts a process that must run until the end of the test. It returns a function that reads its output.
func (l *lab) start(cmd *exec.Cmd) (output func() string) {
	l.t.Helper()
	file, err := os.CreateTemp(l.pki.Path, "output")
	if err != nil {
		l.t.Fatal(err)
	}
	defer file.Close()
	output = func() string {
		text, err := os.ReadFile(file.Name())
		if err != nil {
			l.t.Error(err)
		}
		return string(text)
	}
	cmd.Stdout, cmd.Stderr = file, file
	if err := cmd.Start(); err != nil {
		l.t.Fatal(err)
	}
	var waiting sync.WaitGroup
	waiting.Go(func() {
		_ = cmd.Wait() // ProcessState has the result
		l.cancel(fmt.Errorf("%v has exited (%v):\n%s", cmd.Args, cmd.ProcessState, output()))
	})
	l.t.Cleanup(func() {
		_ = cmd.Process.Signal(os.Interrupt) // it may have exited
		waiting.Wait()
		if l.t.Failed() {
			l.t.Logf("%v (%v):\n%s", cmd.Args, cmd.ProcessState, output())
		}
	})
	return output
}

// await waits until ready returns true. It fails at once if a process of the lab has exited.
func (l *lab) await(ready func() bool) error {
	if !proctest.Poll(timeout, func() bool { return l.ctx.Err() != nil || ready() }) {
		return fmt.Errorf("not ready within %v", timeout)
	}
	return context.Cause(l.ctx)
}

func TestLab_ReportsExitedProcess(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	l.start(exec.Command(proctest.Kith(t), "up", "-c", "missing.json"))
	if err := l.await(func() bool { return false }); !strings.Contains(fmt.Sprint(err), "open missing.json") {
		t.Errorf("await = %v, want the output of the process", err)
	}
}

// expose offers a TCP service of this machine on a port of a member that up has started.
func (l *lab) expose(name string, number int, address net.Addr) {
	l.t.Helper()
	l.run("Ctrl-C stops it", "--node", l.socket(name), "expose", fmt.Sprint(number), address.String())
}

func (l *lab) context() context.Context {
	ctx, cancel := context.WithTimeout(l.ctx, timeout)
	l.t.Cleanup(cancel)
	return ctx
}
