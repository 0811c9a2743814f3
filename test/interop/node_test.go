package interop

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/p2p/enode"

	"kith/interop/puppet"
)

// maxWait is the timeout of each step on a very busy machine.
const maxWait = 5 * time.Minute

// A process runs one or more nodes, and keeps their events until a test waits for them.
type process struct {
	t    *testing.T
	kind kind
	cmd  *exec.Cmd
	in   io.WriteCloser
	urls []string // of the nodes
	ids  []string

	mu      sync.Mutex // protects the fields below
	events  []puppet.Event
	ended   bool
	changed chan struct{} // closed and replaced when there are new events
}

func start(t *testing.T, k kind, count int, args ...string) *process {
	t.Helper()
	if count > 1 {
		args = append(args, "-n", fmt.Sprint(count))
	}
	if k == js {
		for i, a := range args {
			args[i] = strings.Replace(a, "-", "--", 1)
		}
	}
	p := &process{t: t, kind: k, cmd: k.command(t, "node", args...), changed: make(chan struct{})}
	p.cmd.Stderr = os.Stderr
	var err error
	if p.in, err = p.cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	read := make(chan struct{})
	go func() { defer close(read); p.listen(out) }()
	t.Cleanup(func() {
		p.in.Close()
		kill := time.AfterFunc(maxWait, func() { t.Errorf("%s does not exit", k); p.cmd.Process.Kill() })
		<-read
		if err := p.cmd.Wait(); err != nil {
			t.Errorf("%s: %v", k, err)
		}
		kill.Stop()
	})
	p.urls, p.ids = make([]string, count), make([]string, count)
	for range count {
		e := p.await("listening", puppet.Event{Event: puppet.Listens, Node: -1})
		p.urls[e.Node], p.ids[e.Node] = e.Enode, idOf(t, e.Enode)
	}
	return p
}

func idOf(t *testing.T, url string) string {
	t.Helper()
	n, err := enode.ParseV4(url)
	if err != nil {
		t.Fatalf("%s: %v", url, err)
	}
	return n.ID().String()
}

func (p *process) listen(out io.Reader) {
	for lines := bufio.NewScanner(out); lines.Scan(); {
		var e puppet.Event
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			p.t.Errorf("%s printed %.200q: %v", p.kind, lines.Text(), err)
			continue
		}
		p.mu.Lock()
		p.events = append(p.events, e)
		close(p.changed)
		p.changed = make(chan struct{})
		p.mu.Unlock()
	}
	p.mu.Lock()
	p.ended = true
	close(p.changed)
	p.changed = make(chan struct{})
	p.mu.Unlock()
}

func (p *process) order(o puppet.Order) {
	p.t.Helper()
	b, err := json.Marshal(o)
	if err == nil {
		_, err = p.in.Write(append(b, '\n'))
	}
	if err != nil {
		p.t.Fatalf("order to %s: %v", p.kind, err)
	}
}

// await removes and returns the first event that matches all non-empty fields of want. Node -1
// matches all nodes.
func (p *process) await(what string, want puppet.Event) puppet.Event {
	p.t.Helper()
	return p.awaitFunc(what, func(e puppet.Event) bool { return matches(e, want) })
}

func (p *process) awaitFunc(what string, match func(puppet.Event) bool) puppet.Event {
	p.t.Helper()
	deadline := time.After(maxWait)
	for {
		p.mu.Lock()
		for i, e := range p.events {
			if match(e) {
				p.events = append(p.events[:i], p.events[i+1:]...)
				p.mu.Unlock()
				return e
			}
		}
		changed, ended, left := p.changed, p.ended, p.events
		p.mu.Unlock()
		if ended {
			p.t.Fatalf("%s exited before %s; other events: %+v", p.kind, what, left)
		}
		select {
		case <-changed:
		case <-deadline:
			p.t.Fatalf("no %s from %s; other events: %.2000s", what, p.kind, fmt.Sprintf("%+v", left))
		}
	}
}

// has reports whether an event of this type is waiting.
func (p *process) has(event string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.events, func(e puppet.Event) bool { return e.Event == event })
}

// matches ignores the reason, because none of its values is free to mean "any".
func matches(e, want puppet.Event) bool {
	return e.Event == want.Event &&
		(want.Node < 0 || e.Node == want.Node) &&
		(want.Peer == "" || e.Peer == want.Peer) &&
		(want.Proto == "" || e.Proto == want.Proto) &&
		(want.Text == "" || e.Text == want.Text) &&
		(want.Sum == "" || e.Sum == want.Sum)
}
