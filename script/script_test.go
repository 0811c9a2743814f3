package script_test

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"kith/cluster"
	"kith/gossip"
	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/p2p/p2ptest"
	"kith/script"
)

func TestMain(m *testing.M) {
	tier.RaiseParallelism()
	goleak.VerifyTestMain(m)
}

func discardLog() *slog.Logger { return slog.New(slog.DiscardHandler) }

// timeout is longer than any operation on a slow machine.
const timeout = 5 * time.Minute

func eventually(t testing.TB, what string, ok func() bool) {
	t.Helper()
	for limit := time.Now().Add(timeout); !ok(); time.Sleep(time.Millisecond) {
		if time.Now().After(limit) {
			t.Fatalf("timed out: %s", what)
		}
	}
}

// inVirtualTime runs f in virtual time, which does not pass while a goroutine runs, so the result
// does not depend on the speed of the machine.
func inVirtualTime(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Second) }) // esbuild's last goroutine exits after a short sleep
		f(t)
	})
}

// withLatency is inVirtualTime with a network latency of 1 to 5 ms.
func withLatency(t *testing.T, f func(t *testing.T, net *p2ptest.Network)) {
	t.Helper()
	inVirtualTime(t, func(t *testing.T) {
		net := &p2ptest.Network{Seed: seeded.Scenario(t, 1), Delay: time.Millisecond, Jitter: 4 * time.Millisecond}
		t.Cleanup(func() { net.Close() })
		f(t, net)
	})
}

// unlimitedTurn disables the time limit. Virtual time does not pass while a script runs, but other
// goroutines' timers can advance it in between.
func unlimitedTurn(p *script.Program) { p.Limits.Turn = time.Hour }

func withArgs(args ...string) func(*script.Program) {
	return func(p *script.Program) {
		unlimitedTurn(p)
		p.Args = args
	}
}

// files creates a directory with files, given as alternating names and contents.
func files(t *testing.T, all ...string) string {
	t.Helper()
	dir := t.TempDir()
	for i := 0; i < len(all); i += 2 {
		write(t, filepath.Join(dir, all[i]), []byte(all[i+1]))
	}
	return dir
}

func write(t testing.TB, path string, data []byte) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

const preamble = `
const { P2PNat, P2PClientNat, p2pConfigDefault } = require("native/js_p2p.js");
const { openPid } = require("p2p_pid.js");
const start = () => P2PNat.startP2P(` + goodConfig + `);
`

// goodConfig is valid, because runProgram replaces the certificates.
const goodConfig = `JSON.stringify({...p2pConfigDefault, ca_cert_file: "ca", cert_file: "crt", key_file: "key"})`

// An output records what a program writes.
type output struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (r *output) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.buf.Write(p)
}

func (r *output) String() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.buf.String()
}

// A testProgram is a running script.Program.
type testProgram struct {
	t        testing.TB
	program  *script.Program
	out, err output
	nodes    chan *cluster.Node
	node     *cluster.Node // the first one; set by waitStarted
	cancel   context.CancelCauseFunc
	done     chan struct{} // closed when Run has returned
	code     int
	runErr   error
	opened   chan script.Port
}

// runProgram runs a program in the background, on an in-memory network; nil means a new one.
// configure may change the Program.
func runProgram(t testing.TB, net *p2ptest.Network, name, file string, configure func(p *script.Program)) *testProgram {
	t.Helper()
	if net == nil {
		net = new(p2ptest.Network)
		t.Cleanup(func() { net.Close() })
	}
	r := &testProgram{t: t, nodes: make(chan *cluster.Node, 8), opened: make(chan script.Port, 64), done: make(chan struct{})}
	r.program = &script.Program{File: file, Stdout: &r.out, Stderr: &r.err, Logger: discardLog()}
	r.program.Prepare = func(n *cluster.Node, _ *cluster.Config) error {
		n.Transport, n.Signer, n.Name, n.ListenAddr = net.Transport(name), p2ptest.Key(name), name, name+":38080"
		n.CA, n.Cert, n.Key = "", "", ""
		if name != "a" {
			n.Seeds = []string{"a:38080"}
		}
		return nil
	}
	r.program.Started = func(n *cluster.Node, _ *cluster.Config) { r.nodes <- n }
	r.program.Opened = func(_ *cluster.Node, p script.Port) { r.opened <- p }
	if configure != nil {
		configure(r.program)
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	r.cancel = cancel
	go func() {
		r.code, r.runErr = r.program.Run(ctx)
		close(r.done)
	}()
	t.Cleanup(func() {
		r.interrupt()
		<-r.done
		if t.Failed() {
			t.Logf("%s: stdout:\n%s\nstderr:\n%s", name, &r.out, &r.err)
		}
	})
	return r
}

// interrupt has the same effect as Ctrl-C.
func (r *testProgram) interrupt() { r.cancel(nil) }

// waitStarted waits for the first node and this number of open ports.
func (r *testProgram) waitStarted(ports int) *cluster.Node {
	r.t.Helper()
	limit := time.After(timeout)
	select {
	case r.node = <-r.nodes:
	case <-r.done:
		r.t.Fatalf("the program has ended with %d, %v; stderr:\n%s", r.code, r.runErr, &r.err)
	case <-limit:
		r.t.Fatalf("no node has started; stderr:\n%s", &r.err)
	}
	for range ports {
		select {
		case <-r.opened:
		case <-limit:
			r.t.Fatalf("a port was not opened; stderr:\n%s", &r.err)
		}
	}
	return r.node
}

func (r *testProgram) wait() (code int, err error) {
	r.t.Helper()
	select {
	case <-r.done:
		return r.code, r.runErr
	case <-time.After(timeout):
		r.t.Fatalf("the program has not ended; stdout:\n%s\nstderr:\n%s", &r.out, &r.err)
		return 0, nil
	}
}

func (r *testProgram) expect(code int, stdout string) {
	r.t.Helper()
	if got, err := r.wait(); got != code || err != nil {
		r.t.Errorf("Run = %d, %v, want %d, nil", got, err, code)
	}
	if got := r.out.String(); got != stdout {
		r.t.Errorf("stdout = %q,\nwant     %q", got, stdout)
	}
}

func (r *testProgram) waitStdout(text string) {
	r.t.Helper()
	eventually(r.t, "stdout does not contain "+text, func() bool { return strings.Contains(r.out.String(), text) })
}

func (r *testProgram) waitStderr(text string) {
	r.t.Helper()
	eventually(r.t, "stderr does not contain "+text, func() bool { return strings.Contains(r.err.String(), text) })
}

// withPeer starts a Go node and a program that serves port 1 with the function handle in handler,
// and then executes more.
func withPeer(t *testing.T, handler, more string, configure func(*script.Program)) (*testProgram, *cluster.Node) {
	t.Helper()
	net := new(p2ptest.Network)
	t.Cleanup(func() { net.Close() })
	dir := files(t, "handler.js", handler, "main.js", preamble+`start().then(async (p2p) => { await p2p.start_port(1, "n", 2, openPid(1, "./handler.js", "handle")); `+more+` })`)
	r := runProgram(t, net, "a", dir+"/main.js", configure)
	return r, startPeer(t, net, r.waitStarted(1))
}

func startPeer(t *testing.T, net *p2ptest.Network, a *cluster.Node) *cluster.Node {
	t.Helper()
	b := &cluster.Node{Transport: net.Transport("b"), Signer: p2ptest.Key("b"), Name: "b", ListenAddr: "b:38080", Seeds: []string{"a:38080"}, Logger: discardLog()}
	if err := b.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { b.Close() })
	waitKnown(t, b, a)
	return b
}

func waitKnown(t *testing.T, n, other *cluster.Node) {
	t.Helper()
	eventually(t, "a node does not know the other one", func() bool {
		_, ok := n.Member(other.ID().ID)
		return ok
	})
}

func waitLeft(t *testing.T, n, other *cluster.Node) {
	t.Helper()
	eventually(t, "a node has not left the cluster", func() bool {
		m, ok := n.Member(other.ID().ID)
		return !ok || m.State == gossip.Left
	})
}

func request(t *testing.T, n, other *cluster.Node, number uint16, data string, limit time.Duration) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	c, err := n.Connect(ctx, other.ID(), number)
	if err != nil {
		t.Fatalf("Connect(%d): %v", number, err)
	}
	defer c.Close()
	ctx, cancel = context.WithTimeout(ctx, limit)
	defer cancel()
	reply, err := c.Request(ctx, []byte(data))
	return string(reply), err
}

func waitRunning(t *testing.T, n *cluster.Node, number uint16) {
	t.Helper()
	eventually(t, "no call is being handled", func() bool {
		for _, p := range n.Ports() {
			if p.Number == number {
				return p.Stats.Running > 0
			}
		}
		return false
	})
}

// containsAny reports whether err contains one of several texts, separated by "|".
func containsAny(err error, texts string) bool {
	if err == nil {
		return false
	}
	for text := range strings.SplitSeq(texts, "|") {
		if strings.Contains(err.Error(), text) {
			return true
		}
	}
	return false
}
