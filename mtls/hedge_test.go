package mtls

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kith/node"
)

// A busyNetwork accepts TCP connections at once, and never answers. It records when handshakes begin.
type busyNetwork struct {
	Network // nil: no other methods are called
	start   time.Time
	readers sync.WaitGroup

	mu    sync.Mutex
	began []time.Duration
}

func (n *busyNetwork) DialContext(context.Context, string, string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	n.readers.Go(func() {
		if _, err := theirs.Read(make([]byte, 1)); err == nil {
			n.mu.Lock()
			n.began = append(n.began, time.Since(n.start))
			n.mu.Unlock()
			io.Copy(io.Discard, theirs)
		}
	})
	return ours, nil
}

func TestHedge_HandshakesWithABusyNodeTakeTurns(t *testing.T) {
	const ms = time.Millisecond
	for _, tt := range []struct {
		name             string
		nodes, addresses int
		relayed          bool
		want             []time.Duration
	}{
		{"different nodes", 4, 1, false, []time.Duration{0, 0, 0, 0}},
		{"a second address", 1, 2, false, []time.Duration{0, 1250 * ms}},
		{"a relay", 1, 1, true, []time.Duration{0, 1250 * ms}},
		{"two hedges for all", 3, 4, true, []time.Duration{0, 0, 0, 1250 * ms, 1250 * ms}},
	} {
		synctest.Test(t, func(t *testing.T) {
			network := &busyNetwork{start: time.Now()}
			a := newWorld(t).transport("a")
			a.Network, a.NoQUIC = network, true
			ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
			defer cancel()
			var dials sync.WaitGroup
			for i := range tt.nodes {
				n := &node.Node{ID: node.ID{1, byte(i)}}
				for k := range tt.addresses {
					n.Hosts = append(n.Hosts, fmt.Sprintf("10.0.%d.%d:1", i, k+1))
				}
				dials.Go(func() { a.Dial(ctx, n) })
				if tt.relayed {
					dials.Go(func() {
						time.Sleep(250 * ms)
						conn, _ := network.DialContext(ctx, "", "")
						a.Client(ctx, conn, n.ID)
					})
				}
			}
			time.Sleep(3 * time.Second)
			network.mu.Lock()
			if !slices.Equal(network.began, tt.want) {
				t.Errorf("%s: handshakes have begun after %v, want %v", tt.name, network.began, tt.want)
			}
			network.mu.Unlock()
			dials.Wait()
			network.readers.Wait()
			if len(a.turns) > 0 || len(a.hedges) > 0 {
				t.Errorf("%s: %d turns and %d hedges are left", tt.name, len(a.turns), len(a.hedges))
			}
		})
	}
}
