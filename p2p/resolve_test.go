package p2p_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"kith/internal/optional"
	"kith/node"
	"kith/p2p"
	"kith/p2p/p2ptest"
)

// A directory resolves one node, and searches without end for all others.
type directory struct {
	fakeDiscovery
	known *node.Node
	asked atomic.Int32
}

type partialDirectory struct {
	directory
	optional.Partial
}

func (d *directory) Resolve(ctx context.Context, id node.ID) (*node.Node, error) {
	d.asked.Add(1)
	if d.known != nil && d.known.ID == id {
		return d.known, nil
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

func discovering(all ...p2p.Discovery) func(*p2p.Server) {
	return func(s *p2p.Server) { s.Discovery = all }
}

func TestResolve_MovedNode(t *testing.T) {
	for _, old := range []string{"closed", "silent", "reused"} {
		for _, static := range []bool{false, true} {
			bubble(t, func(t *testing.T, nw *p2ptest.Network) {
				b := server(t, nw, "b", nil).Self()
				server(t, nw, "reused", nil)
				stale := &node.Node{ID: b.ID, Hosts: at(nw, old).Hosts}
				a := server(t, nw, "a", discovering(&directory{known: stale}, &directory{known: b}))
				nw.Cut("a", "silent")
				if static {
					a.AddPeer(stale)
				} else {
					go a.Dial(t.Context(), stale)
				}
				time.Sleep(1200 * time.Millisecond)
				if a.Peer(b.ID) == nil {
					t.Errorf("no session if the old address is %s (static: %v)", old, static)
				}
			})
		}
	}
}

func TestResolve_OnlyIfItCanHelp(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		d := &directory{nodes: make(chan *node.Node)}
		a := server(t, nw, "a", func(s *p2p.Server) { s.Policy, s.Discovery = p2p.Fill, []p2p.Discovery{d} })
		a.AddPeer(server(t, nw, "accepts", nil).Self())
		a.AddPeer(server(t, nw, "rejects", func(s *p2p.Server) { s.Protocols[0].Name = "other" }).Self())
		d.nodes <- at(nw, "found")
		time.Sleep(time.Minute)
		if n := d.asked.Load(); n != 0 {
			t.Errorf("%d calls of Resolve, want none", n)
		}
		began := time.Now()
		_, err := a.Dial(t.Context(), at(nw, "down"))
		if err == nil || errors.Is(err, context.DeadlineExceeded) || time.Since(began) > 6*time.Second {
			t.Errorf("Dial = %v after %v, want the error of the address after 5s", err, time.Since(began))
		}
	})
}

func TestResolve_Partial(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		b := server(t, nw, "b", nil).Self()
		slow := new(partialDirectory)
		a := server(t, nw, "a", discovering(slow, &partialDirectory{known: b}))
		if _, err := a.Dial(t.Context(), &node.Node{ID: b.ID}); err != nil {
			t.Errorf("Dial beside a slow resolver = %v", err)
		}
		if _, err := a.Dial(t.Context(), &node.Node{ID: node.ID{1}}); !errors.Is(err, p2p.ErrNoAddress) {
			t.Errorf("Dial of an unknown node = %v, want ErrNoAddress", err)
		}
		member, began := server(t, nw, "member", discovering(new(fakeDiscovery), slow)), time.Now()
		if _, err := member.Dial(t.Context(), &node.Node{ID: b.ID}); err == nil || time.Since(began) > 0 {
			t.Errorf("Dial in a cluster = %v after %v, want an error at once", err, time.Since(began))
		}
	})
}
