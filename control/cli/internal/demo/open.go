package demo

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"sync"

	"kith/control/cli/internal/output"
)

// startOpenNetwork connects two nodes that know nothing but a key and an address.
func (r *run) startOpenNetwork(ctx context.Context) error {
	r.title("An open network: two processes, no certificates, RLPx over TCP")
	x, y := &r.open[0], &r.open[1]
	listening, err := r.runOpenNode(ctx, x, "x", "listening")
	if err != nil {
		return err
	}
	r.print("  x  process %d serves MyProtocol/1; its key and address are\n%s", x.pid(), listening.Enode)
	answer, err := r.runOpenNode(ctx, y, "y", "answered", "--greet", "--peer", listening.Enode)
	if err != nil {
		return err
	}
	var peer report
	connected := func(context.Context) (ok bool, err error) { peer, ok = x.reports.latest("connected"); return ok, nil }
	if err := r.await(ctx, "to connect", connected); err != nil {
		return err
	}
	r.print("  y  process %d dials it", y.pid())
	r.print("  x sees: %s", r.paint(fmt.Sprintf("peer connected %q from %s", peer.Name, peer.Address), output.Good))
	r.print("  y -> x   [\"foo\"], answer: [%q] after %.2fms", answer.Answer, answer.Took)
	r.print("Try kith devp2p ping with this enode in another terminal.")
	return nil
}

// runOpenNode starts a node and waits for its first report of a kind.
func (r *run) runOpenNode(ctx context.Context, n *openNode, name, kind string, flags ...string) (report, error) {
	n.name, n.out = name, &n.reports
	args := []string{
		"-o", "json", "devp2p", "listen", "--addr", "127.0.0.1:0", "--foobar", "--name", name, "--while-stdin",
	}
	if err := n.run(r.Program, append(args, flags...)...); err != nil {
		return report{}, fmt.Errorf("demo: start %s: %w", name, err)
	}
	var first report
	err := r.await(ctx, "to connect in the open network", func(context.Context) (ok bool, err error) {
		if failed, ok := n.reports.latest("unreachable"); ok {
			return false, fmt.Errorf("demo: %s cannot reach x: %s", name, failed.Why)
		}
		first, ok = n.reports.latest(kind)
		return ok, nil
	})
	return first, err
}

// An openNode is a process that runs kith devp2p listen.
type openNode struct {
	process
	reports reports
}

type report struct {
	Kind    string  `json:"kind"`
	Enode   string  `json:"enode"`
	Name    string  `json:"name"`
	Address string  `json:"address"`
	Answer  string  `json:"answer"`
	Took    float64 `json:"took_ms"`
	Why     string  `json:"why"`
}

// reports keeps the latest report of each kind. It is safe for concurrent use.
type reports struct {
	mu     sync.Mutex // protects the fields below
	buffer []byte     // an incomplete line
	byKind map[string]report
}

// Write receives the process's output.
func (r *reports) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.buffer = append(r.buffer, p...)
	for {
		line, rest, complete := bytes.Cut(r.buffer, []byte("\n"))
		if !complete {
			return len(p), nil
		}
		var one report
		if err := json.Unmarshal(line, &one); err != nil {
			return 0, fmt.Errorf("demo: unexpected output %q: %w", line, err)
		}
		if r.byKind == nil {
			r.byKind = make(map[string]report)
		}
		r.byKind[one.Kind] = one
		r.buffer = rest
	}
}

func (r *reports) latest(kind string) (report, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	one, ok := r.byKind[kind]
	return one, ok
}
