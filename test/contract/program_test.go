//go:build unix

package contract

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"kith/cluster"
	"kith/gossip"
	"kith/internal/proctest"
	"kith/test/internal/fixture"
)

// patience is longer than any step on a slow machine.
const patience = 60 * time.Second

// A transcript collects what a driver prints.
type transcript struct {
	mu   sync.Mutex // protects the fields below
	text []byte
	read int // bytes that were taken
}

func (t *transcript) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text = append(t.text, b...)
	return len(b), nil
}

func (t *transcript) unread() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.text[t.read:])
}

func (t *transcript) skip(n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.read += n
}

// A member is a driver as the test sees it.
type member struct {
	name       string
	notes, log transcript
	process    *exec.Cmd     // nil for the peer
	sockets    string        // the directory for the socket of its node
	exited     chan struct{} // closed when the process and its node have ended
}

// A stage is a cluster of the peer and a program, which uses the interface under test.
type stage struct {
	*testing.T // of the current situation
	tools
	face          face
	dir           string
	driver        *driver // of the peer
	peer, program *member

	// These are set if the program has attached to a kith up.
	node       *member
	socket     string
	generation uint64 // of node
}

// tools are the files that all stages share.
type tools struct {
	root, kith, self, python, pythonPath string

	registered bool // as in the subject
}

func findTools(t *testing.T) tools {
	for _, tool := range []string{"node", "python3"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("SKIP %s: no tool", tool)
		}
	}
	self, err := os.Executable()
	check(t, err)
	python, err := exec.Command("python3", "-c", "import sys; print(sys.executable, end='')").Output() // a wrapper can be slow
	check(t, err)
	pythonPath, err := filepath.Abs("../../python/src")
	check(t, err)
	return tools{root: fixture.Programs(t), kith: proctest.Kith(t), self: self, python: string(python), pythonPath: pythonPath}
}

func (t tools) command(f face) (command, env []string) {
	switch f {
	case kithRun:
		return []string{t.kith, "run", "--turn", "2m", "../p2pnat.js"}, nil
	case nodeP2PNat:
		return []string{"node", "--require", "kith-p2p/register", "../p2pnat.js"}, []string{"HAS_CONTEXT=1"}
	case nodeAPI:
		if t.registered {
			return []string{"node", "--require", "kith-p2p/register", "../node.js"}, []string{"HAS_CONTEXT=1"}
		}
		return []string{"node", "../node.js"}, []string{"HAS_CONTEXT=1"}
	case python:
		return []string{t.python, "-B", "../driver.py"}, []string{"PYTHONPATH=" + t.pythonPath}
	}
	return []string{t.self, "driver"}, nil
}

func newStage(t *testing.T, tools tools, f face, attached bool) *stage {
	dir, err := os.MkdirTemp(tools.root, "")
	check(t, err)
	s := &stage{T: t, tools: tools, face: f, dir: dir, peer: &member{name: "peer"}}
	pki := filepath.Join(dir, "pki")
	fixture.Certificates(t, pki, "peer", "program", "other")
	n := &cluster.Node{
		CA: filepath.Join(pki, "ca.pem"), Cert: filepath.Join(pki, "peer.crt"), Key: filepath.Join(pki, "peer.key"),
		ListenAddr: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
	}
	s.driver, err = startDriver(n, "peer", func(text string) { fmt.Fprintln(&s.peer.notes, text) })
	check(t, err)
	t.Cleanup(func() {
		_ = n.Close() // some situations leave messages unconfirmed
		s.driver.tasks.Wait()
	})
	if attached {
		s.socket = filepath.Join(proctest.SocketDir(t), "node.sock")
		s.startNode("pki/program")
	}
	s.program = s.start("program", f)
	return s
}

// config returns the configuration of a node with a certificate such as pki/program.
func (s *stage) config(certificate string) []byte {
	return encode(map[string]any{
		"ca_cert_file": filepath.Join(filepath.Dir(certificate), "ca.pem"), "cert_file": certificate + ".crt", "key_file": certificate + ".key",
		"local_host": "127.0.0.1:0", "seed_host": s.driver.node.Addr().String(), "drain_timeout": patience.Milliseconds(),
	})
}

// launch starts a process that ends with the situation.
func (s *stage) launch(name string, command, env []string) *member {
	cmd := exec.Command(command[0], command[1:]...)
	m := &member{name: name, process: cmd, sockets: proctest.SocketDir(s), exited: make(chan struct{})}
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = s.dir, &m.notes, &m.log, patience
	cmd.Env = slices.Concat(os.Environ(), env, []string{"KITH_BINARY=" + s.kith, "XDG_RUNTIME_DIR=" + m.sockets, "TMPDIR=" + m.sockets})
	check(s.T, cmd.Start())
	go func() {
		defer close(m.exited)
		_ = cmd.Wait() // ProcessState has the result
	}()
	s.Cleanup(func() {
		_ = cmd.Process.Kill() // fails if it has exited
		<-m.exited
	})
	s.Cleanup(func() {
		if s.Failed() {
			s.Logf("the log of %s:\n%.3000s", name, m.log.unread())
		}
	})
	return m
}

// start returns when the peer knows the ports of a new driver. Its arguments are its name, and the configuration of its
// node or the path of a socket to attach to.
func (s *stage) start(name string, f face) *member {
	command, env := s.command(f)
	m := s.launch(name, append(command, name, cmp.Or(s.socket, string(s.config("pki/"+name)))), env)
	s.expectNotes(m, "ready")
	s.await(m, "the peer knows its ports", func() bool {
		return slices.ContainsFunc(s.driver.node.Members(), func(other gossip.Member) bool {
			return other.Name == name && other.State == gossip.Alive && len(other.Ports) == int(streamPort)
		})
	})
	return m
}

// await fails at once if m has exited.
func (s *stage) await(m *member, what string, done func() bool) {
	s.Helper()
	var isDone bool
	proctest.Poll(patience, func() bool {
		isLast := m.hasExited()
		isDone = done()
		return isDone || isLast
	})
	if !isDone {
		s.Fatalf("%s: waited in vain until %s; its further notes are %.200q", m.name, what, m.notes.unread())
	}
}

func (m *member) hasExited() bool {
	select {
	case <-m.exited:
		return true
	default:
		return false
	}
}

func (s *stage) takeNotes(m *member, count int) []string {
	s.Helper()
	s.await(m, fmt.Sprintf("it has %d notes", count), func() bool { return strings.Count(m.notes.unread(), "\n") >= count })
	lines := strings.SplitN(m.notes.unread(), "\n", count+1)[:count]
	m.notes.skip(len(strings.Join(lines, "")) + count)
	return lines
}

func (s *stage) expectNotes(m *member, want ...string) {
	s.Helper()
	for i, got := range s.takeNotes(m, len(want)) {
		if got != want[i] {
			s.Fatalf("%s: note %d of %d is %q, want %q", m.name, i+1, len(want), got, want[i])
		}
	}
}

// expectLog waits until the program has logged all these texts since the previous call.
func (s *stage) expectLog(texts ...string) {
	s.Helper()
	log := &s.program.log
	s.await(s.program, fmt.Sprintf("it has logged %q", texts), func() bool {
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(log.unread(), text) })
	})
	log.skip(len(log.unread()))
}

func (s *stage) exitCode(m *member) int {
	s.Helper()
	s.await(m, "it has exited", m.hasExited)
	return m.process.ProcessState.ExitCode()
}

// withDefaults fills in the usual values.
func (o order) withDefaults(peer string) order {
	o.Peer, o.Count, o.Timeout = cmp.Or(o.Peer, peer), cmp.Or(o.Count, 1), cmp.Or(o.Timeout, int(patience.Milliseconds()))
	return o
}

// fromPeer makes the peer call the program.
func (s *stage) fromPeer(o order) result {
	r, _ := s.driver.obey(context.Background(), o.withDefaults("program")) // the result has the error
	return r
}

// fromProgram makes the program call the peer.
func (s *stage) fromProgram(o order) result { return s.tell(s.program, o) }

// tell gives an order to a driver. If that gets no reply, the code of the result is "no reply".
func (s *stage) tell(m *member, o order) (r result) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	defer cancel()
	reply, err := s.driver.call(ctx, order{Do: "request", Peer: m.name, Port: ordersPort, Data: string(encode(o.withDefaults("peer")))})
	if err == nil {
		err = json.Unmarshal(reply, &r)
	}
	if err != nil {
		return result{Code: "no reply", Message: err.Error()}
	}
	if m == s.program && s.face&p2pnat != 0 {
		r.Code = cmp.Or(socketCodes[r.Code], r.Code)
	}
	return r
}

// socketCodes translates the codes of P2PNat.
var socketCodes = map[string]string{
	"ERR_TIMEOUT": "ETIMEDOUT", "ERR_BUSY": "EBUSY", "ERR_NO_PORT": "ENOPORT", "ERR_WRONG_MODE": "EMODE", "ERR_HANDLER_FAILED": "EHANDLER",
	"ERR_UNKNOWN_MEMBER": "ENOMEMBER", "ERR_TOO_LARGE": "EMSGSIZE", "ERR_PORT_IN_USE": "EADDRINUSE", "ERR_INVALID_ARG_VALUE": "EINVAL",
}

// expect compares all fields but the message. The handler's message is compared only if want has one, and NotRun not for a
// mistake, which nobody should repeat.
func (s *stage) expect(got, want result) {
	s.Helper()
	want.Message = got.Message
	want.HandlerMessage = cmp.Or(want.HandlerMessage, got.HandlerMessage)
	if want.Code == "EINVAL" {
		want.NotRun = got.NotRun
	}
	if got != want {
		s.Errorf("got  %v\nwant %v", got, want)
	}
}

func (s *stage) succeed(got result) {
	s.Helper()
	s.expect(got, result{})
}

// inBackground returns a function that waits for the result of call.
func inBackground(call func(order) result, o order) func() result {
	done := make(chan result, 1)
	go func() { done <- call(o) }()
	return func() result { return <-done }
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
