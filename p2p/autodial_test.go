package p2p_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/node"
	"kith/p2p"
	"kith/p2p/p2ptest"
)

func TestAddPeer(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		if err := new(p2p.Server).AddPeer(at(nw, "b")); !errors.Is(err, p2p.ErrNotRunning) {
			t.Errorf("AddPeer before Start = %v", err)
		}
		a := server(t, nw, "a", nil)
		if err := a.AddPeer(&node.Node{Hosts: []string{"b:1"}}); err == nil || err.Error() != "p2p: add peer: the node has no ID" {
			t.Errorf("AddPeer without an ID = %v", err)
		}
		if err := a.AddPeer(at(nw, "a")); !errors.Is(err, p2p.DiscSelf) {
			t.Errorf("AddPeer of ourselves = %v", err)
		}
		b := server(t, nw, "b", nil).Self()
		if err := a.AddPeer(&node.Node{ID: b.ID, Hosts: []string{"b:9"}}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if err := a.AddPeer(b); err != nil { // at its real address
			t.Fatal(err)
		}
		time.Sleep(6 * time.Second)
		if a.Peer(b.ID) == nil {
			t.Error("not connected after AddPeer with the right address")
		}
		if err := a.AddPeer(&node.Node{ID: b.ID, Hosts: append(b.Hosts, "b:9")}); err != nil {
			t.Fatal(err)
		}
		a.RemovePeer(b.ID)
		time.Sleep(time.Minute)
		if a.Peer(b.ID) != nil {
			t.Error("connected again after RemovePeer")
		}
	})
}

// silentAddress returns n with an address from which the host a gets no answer.
func silentAddress(t *testing.T, nw *p2ptest.Network, n *node.Node) *node.Node {
	server(t, nw, "old", nil)
	nw.Cut("a", "old")
	return &node.Node{ID: n.ID, Hosts: at(nw, "old").Hosts}
}

func addPeer(t *testing.T, s *p2p.Server, n *node.Node) {
	t.Helper()
	if err := s.AddPeer(n); err != nil {
		t.Fatal(err)
	}
}

func TestAddPeer_DialsNewAddressAtOnce(t *testing.T) {
	for name, before := range map[string]func(*testing.T, *p2p.Server, *node.Node){
		"just added": addPeer,
		"static": func(t *testing.T, a *p2p.Server, old *node.Node) {
			addPeer(t, a, old)
			time.Sleep(time.Second)
		},
		"removed": func(t *testing.T, a *p2p.Server, old *node.Node) {
			addPeer(t, a, old)
			time.Sleep(time.Second)
			a.RemovePeer(old.ID)
		},
		"Dial waits": func(t *testing.T, a *p2p.Server, old *node.Node) {
			var dialling sync.WaitGroup
			t.Cleanup(dialling.Wait)
			dialling.Go(func() {
				began := time.Now()
				if _, err := a.Dial(t.Context(), old); err != nil || time.Since(began) > 2*time.Second {
					t.Errorf("Dial of the old address = %v after %v, want the new session", err, time.Since(began))
				}
			})
			time.Sleep(time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, nw *p2ptest.Network) {
				a, b := server(t, nw, "a", nil), server(t, nw, "b", nil).Self()
				before(t, a, silentAddress(t, nw, b))
				addPeer(t, a, b)
				time.Sleep(time.Second)
				if a.Peer(b.ID) == nil {
					t.Error("not connected a second after AddPeer with the new address")
				}
			})
		})
	}
}

func TestAddPeer_LeavesRunningDial(t *testing.T) {
	for name, test := range map[string]struct {
		hosts []string
		dials uint64
	}{"same address": {[]string{"b:1"}, 1}, "no address": {nil, 1}, "silent address": {[]string{"old:1"}, 2}} {
		bubble(t, func(t *testing.T, nw *p2ptest.Network) {
			nw.SetDelay(time.Second, 0)
			a, b := server(t, nw, "a", nil), server(t, nw, "b", nil).Self()
			silentAddress(t, nw, b)
			time.AfterFunc(time.Second, func() { addPeer(t, a, &node.Node{ID: b.ID, Hosts: test.hosts}) })
			if _, err := a.Dial(t.Context(), &node.Node{ID: b.ID, Hosts: []string{"b:1"}}); err != nil || a.Stats().Dials != test.dials {
				t.Errorf("%s: Dial = %v after %d dials, want a session after %d", name, err, a.Stats().Dials, test.dials)
			}
		})
	}
}

// This must neither end the existing session nor start a second dial.
func TestAddPeer_OtherHostsWhileConnected(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		a, b := server(t, nw, "a", fill), server(t, nw, "b", fill)
		if err := a.AddPeer(b.Self()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		p := a.Peer(b.Self().ID)
		n := b.Self()
		n.Hosts = append(n.Hosts, "b:2")
		for range 3 {
			if err := a.AddPeer(n); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		if a.Peer(b.Self().ID) != p || a.Stats().Dials != 1 {
			t.Errorf("the peer is %v after %d dials, want the same peer after 1", a.Peer(b.Self().ID), a.Stats().Dials)
		}
		p.Disconnect(nil)
		time.Sleep(time.Minute)
		if a.Peer(b.Self().ID) == nil || a.Stats().Dials != 2 {
			t.Errorf("after Disconnect the peer is %v after %d dials, want a new peer after 2", a.Peer(b.Self().ID), a.Stats().Dials)
		}
	})
}

func TestAddPeer_RedialsUntilRemovePeer(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		a := server(t, nw, "a", nil)
		if err := a.AddPeer(at(nw, "b")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second) // b is not running yet
		b := server(t, nw, "b", nil)
		time.Sleep(time.Minute)
		if a.Peer(b.Self().ID) == nil {
			t.Fatal("not connected a minute after b has started")
		}
		b.Peers()[0].Disconnect(nil)
		time.Sleep(time.Minute)
		if a.Peer(b.Self().ID) == nil {
			t.Fatal("not connected a minute after b has disconnected")
		}
		a.RemovePeer(b.Self().ID)
		time.Sleep(time.Minute)
		if a.Peer(b.Self().ID) != nil {
			t.Error("still connected after RemovePeer")
		}
	})
}

func TestAddPeer_RedialsAfterEverySession(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		a := server(t, nw, "a", fill)
		b := server(t, nw, "b", fill)
		if err := a.AddPeer(b.Self()); err != nil {
			t.Fatal(err)
		}
		for i := range 20 {
			time.Sleep(40 * time.Second)
			p := a.Peer(b.Self().ID)
			if p == nil {
				t.Fatalf("not connected after %d sessions", i)
			}
			switch i % 3 {
			case 0:
				p.Disconnect(nil)
			case 1:
				b.Peers()[0].Disconnect(p2p.DiscQuitting)
			case 2:
				nw.Cut("a", "b")
				time.Sleep(10 * time.Minute)
				nw.Heal()
			}
		}
		synctest.Wait()
	})
}

func TestAddPeer_BacksOffAfterShortSessions(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		a := server(t, nw, "a", nil)
		server(t, nw, "b", func(s *p2p.Server) {
			quits := wait()
			quits.Run = func(*p2p.Peer, p2p.MsgReadWriter) error { return nil }
			s.Protocols = []p2p.Protocol{quits}
		})
		if err := a.AddPeer(at(nw, "b")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Minute)
		if n := a.Stats().Dials; n < 100 || n > 140 {
			t.Errorf("%d dials in ten minutes, want one every five seconds", n)
		}
		before := a.Stats().Dials
		a.Retry(at(nw, "b").ID)
		synctest.Wait()
		if n := a.Stats().Dials; n != before+1 {
			t.Errorf("%d dials right after Retry, want 1", n-before)
		}
	})
}

func TestStaticNodes_DeadOnesDoNotDelayOthers(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		var static []*node.Node
		for i := range 200 {
			static = append(static, at(nw, fmt.Sprintf("dead%d", i)))
			nw.Crash(fmt.Sprintf("dead%d", i))
		}
		b := server(t, nw, "b", fill)
		a := server(t, nw, "a", func(s *p2p.Server) {
			s.Policy, s.MaxPeers, s.MaxPendingPeers, s.StaticNodes = p2p.Fill, 5, 2, append(static, b.Self())
		})
		time.Sleep(time.Second)
		if a.Peer(b.Self().ID) == nil {
			t.Error("the live node is not connected after a second")
		}
		nw.Kill("b")
		time.Sleep(time.Minute)
		b = server(t, nw, "b", fill)
		time.Sleep(31 * time.Second)
		if a.Peer(b.Self().ID) == nil {
			t.Error("the live node is not connected half a minute after its restart")
		}
	})
}

// This also works without epochs, which RLPx does not carry.
func TestAddPeer_OnBothSides(t *testing.T) {
	for seed := range uint64(30) {
		synctest.Test(t, func(t *testing.T) {
			nw := &p2ptest.Network{Seed: seeded.Seed(t, seed), Delay: 5 * time.Millisecond, Jitter: 20 * time.Millisecond}
			defer nw.Close()
			a, b := server(t, nw, "a", fill), server(t, nw, "b", fill)
			defer a.Close()
			defer b.Close()
			for _, s := range [][2]*p2p.Server{{a, b}, {b, a}} {
				if err := s[0].AddPeer(s[1].Self()); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(5 * time.Second)
			if len(a.Peers()) != 1 || len(b.Peers()) != 1 {
				t.Fatalf("seed %d: %d and %d peers, want one session", seed, len(a.Peers()), len(b.Peers()))
			}
			p := a.Peers()[0]
			time.Sleep(5 * time.Minute)
			if err := p.Err(); err != nil || p.Inbound() == b.Peers()[0].Inbound() {
				t.Errorf("seed %d: the session has ended: %v", seed, err)
			}
			if n := a.Stats().Connected; n > 2 {
				t.Errorf("seed %d: %d sessions, want at most 2", seed, n)
			}
		})
	}
}

func TestRemovePeer_EndsADial(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		nw.SetDelay(time.Second, 0)
		a, b := server(t, nw, "a", nil), server(t, nw, "b", nil)
		time.AfterFunc(5*time.Second, func() { a.RemovePeer(b.Self().ID) }) // after our hello was sent
		if _, err := a.Dial(t.Context(), at(nw, "b")); !errors.Is(err, p2p.DiscRequested) {
			t.Errorf("Dial = %v, want DiscRequested", err)
		}
	})
}

func TestRemovePeer_AtAnyStage(t *testing.T) {
	for _, after := range []time.Duration{500 * time.Millisecond, 2500 * time.Millisecond, 4500 * time.Millisecond, 5500 * time.Millisecond} {
		bubble(t, func(t *testing.T, nw *p2ptest.Network) {
			nw.SetDelay(time.Second, 0)
			a, b := server(t, nw, "a", nil), server(t, nw, "b", nil)
			if err := a.AddPeer(at(nw, "b")); err != nil {
				t.Fatal(err)
			}
			time.Sleep(after)
			a.RemovePeer(b.Self().ID)
			time.Sleep(20 * time.Second)
			if n := len(a.Peers()) + len(b.Peers()); n != 0 {
				t.Errorf("RemovePeer after %v: %d peers are left", after, n)
			}
		})
	}
}

func TestStaticNodes_SlotsAreReserved(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		a := server(t, nw, "a", func(s *p2p.Server) {
			s.Policy, s.MaxPeers, s.StaticNodes = p2p.Fill, 3, []*node.Node{at(nw, "static")}
		})
		for i, want := range []error{nil, nil, p2p.DiscTooManyPeers} {
			_, err := server(t, nw, fmt.Sprintf("s%d", i), fill).Dial(t.Context(), at(nw, "a"))
			if !errors.Is(err, want) || (err == nil) != (want == nil) {
				t.Errorf("Dial of node %d = %v, want %v", i, err, want)
			}
			if err != nil && !strings.Contains(err.Error(), "too many peers: 2 of 3, 1 reserved for static nodes (max_sessions") {
				t.Errorf("Dial of node %d = %v", i, err)
			}
		}
		s := server(t, nw, "static", fill)
		time.Sleep(time.Minute)
		p := a.Peer(s.Self().ID)
		if p == nil || !p.Static() || p.Inbound() || p.Trusted() {
			t.Fatalf("the static node is %v, want a static peer that a has dialled", p)
		}
		a.RemovePeer(s.Self().ID)
		if _, err := server(t, nw, "s9", fill).Dial(t.Context(), at(nw, "a")); err != nil {
			t.Errorf("Dial after RemovePeer = %v, want a free slot", err)
		}
	})
}

func TestStaticNodes_LeaveOneSlot(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		server(t, nw, "a", func(s *p2p.Server) {
			s.Policy, s.MaxPeers = p2p.Fill, 2
			for i := range 5 {
				s.StaticNodes = append(s.StaticNodes, at(nw, fmt.Sprintf("gone%d", i)))
			}
		})
		if _, err := server(t, nw, "b", fill).Dial(t.Context(), at(nw, "a")); err != nil {
			t.Error(err)
		}
	})
}

func TestStaticNodes_DoNotCountForDialRatio(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		f := &fakeDiscovery{nodes: make(chan *node.Node)}
		var static []*node.Node
		for i := range 4 {
			static = append(static, server(t, nw, fmt.Sprintf("s%d", i), fill).Self())
		}
		a := server(t, nw, "a", func(s *p2p.Server) { // one slot for found nodes
			s.Policy, s.MaxPeers, s.DialRatio, s.Discovery, s.StaticNodes = p2p.Fill, 6, 6, []p2p.Discovery{f}, static
		})
		time.Sleep(time.Second)
		if n := len(a.Peers()); n != 4 {
			t.Fatalf("%d static peers, want 4", n)
		}
		server(t, nw, "found", fill)
		f.nodes <- at(nw, "found")
		time.Sleep(time.Second)
		if n := len(a.Peers()); n != 5 {
			t.Errorf("%d peers, want 5 with the found one", n)
		}
	})
}

func TestBootstrapNodes_DialledWhileThereAreFewPeers(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		var boots []*node.Node
		for i := range 6 {
			boots = append(boots, at(nw, fmt.Sprintf("boot%d", i)))
		}
		for i := range 5 { // the last one is not running
			server(t, nw, fmt.Sprintf("boot%d", i), fill)
		}
		a := server(t, nw, "a", func(s *p2p.Server) { s.Policy, s.BootstrapNodes, s.MaxPeers = p2p.Fill, boots, 30 })
		time.Sleep(2 * time.Minute)
		if n := len(a.Peers()); n < 3 || n > 5 {
			t.Errorf("%d peers, want 3 to 5", n)
		}
		before := a.Stats().Dials
		time.Sleep(10 * time.Minute)
		if n := a.Stats().Dials; n != before {
			t.Errorf("%d more boot nodes were dialled with %d peers", n-before, len(a.Peers()))
		}
		for _, p := range a.Peers() {
			p.Disconnect(nil)
		}
		time.Sleep(2 * time.Minute)
		if n := len(a.Peers()); n < 3 {
			t.Errorf("%d peers two minutes after all have disconnected, want at least 3", n)
		}
	})
}

func TestBootstrapNodes_RetryInterval(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		a := server(t, nw, "a", func(s *p2p.Server) {
			s.Policy, s.BootstrapNodes = p2p.Fill, []*node.Node{at(nw, "gone"), at(nw, "gone2")}
		})
		time.Sleep(10 * time.Minute)
		if n := a.Stats().Dials; n < 2*12 || n > 2*17 {
			t.Errorf("%d dials of two nodes in ten minutes, want 12 to 17 of each", n)
		}
	})
}

func TestAutodial_ResolvesNamesEveryTime(t *testing.T) {
	for name, edit := range map[string]func(*p2p.Server, *node.Node){
		"static": func(s *p2p.Server, n *node.Node) { s.StaticNodes = []*node.Node{n} },
		"boot":   func(s *p2p.Server, n *node.Node) { s.BootstrapNodes = []*node.Node{n} },
	} {
		bubble(t, func(t *testing.T, nw *p2ptest.Network) {
			named := &node.Node{ID: at(nw, "10.0.0.1").ID, Hosts: []string{"boot.example:1"}}
			a := server(t, nw, "a", func(s *p2p.Server) { s.Policy = p2p.Fill; edit(s, named) })
			time.Sleep(time.Minute) // the name does not exist yet
			nw.Alias("boot.example", "10.0.0.9")
			time.Sleep(time.Minute) // at this address there is no node
			nw.Alias("boot.example", "10.0.0.1")
			first := server(t, nw, "10.0.0.1", fill)
			time.Sleep(time.Minute)
			if a.Peer(first.Self().ID) == nil {
				t.Errorf("%s: not connected a minute after the name was set", name)
			}
		})
	}
}

// The delay between dials doubles, and is longer if the node has given a reason.
func TestAutodial_BackOffOfFoundNodes(t *testing.T) {
	tier.Slow(t)
	full := func(s *p2p.Server) { s.MaxPeers = 1 }
	other := wait()
	other.Name = "other"
	for name, tt := range map[string]struct {
		edit  func(*p2p.Server) // nil: the node is not running
		alone bool              // without other peers the delay stays short, because our network may be down
		waits []time.Duration   // at the least
	}{
		"gone":    {nil, false, []time.Duration{40 * time.Second, 80 * time.Second, 160 * time.Second, 200 * time.Second}},
		"no peer": {nil, true, []time.Duration{40 * time.Second, 40 * time.Second, 40 * time.Second, 40 * time.Second}},
		"full":    {full, true, []time.Duration{2 * time.Minute, 4 * time.Minute, 8 * time.Minute}},
		"useless": {func(s *p2p.Server) { s.Protocols = []p2p.Protocol{other} }, true, []time.Duration{80 * time.Minute, 160 * time.Minute}},
	} {
		bubble(t, func(t *testing.T, nw *p2ptest.Network) {
			one, two := &fakeDiscovery{nodes: make(chan *node.Node)}, &fakeDiscovery{nodes: make(chan *node.Node)}
			a := server(t, nw, "a", func(s *p2p.Server) {
				s.Policy, s.Discovery = p2p.Fill, []p2p.Discovery{one, two}
			})
			b := at(nw, "b")
			if tt.edit != nil {
				server(t, nw, "b", tt.edit)
				server(t, nw, "c", nil).AddPeer(b) // takes the only slot
			}
			if !tt.alone {
				a.AddPeer(server(t, nw, "d", fill).Self())
			}
			time.Sleep(time.Second)
			last := time.Now()
			for i := -1; i < len(tt.waits); {
				before := a.Stats().Dials
				one.nodes <- b
				two.nodes <- b
				time.Sleep(8 * time.Second) // a dial of a dead node takes 7s
				n := a.Stats().Dials - before
				if n > 1 {
					t.Fatalf("%s: %d dials at the same time", name, n)
				}
				if n == 0 {
					continue
				}
				took := time.Since(last)
				if i >= 0 && (took < tt.waits[i] || took > 2*tt.waits[i]) {
					t.Errorf("%s: dial %d after %v, want %v and not much more", name, i+1, took, tt.waits[i])
				}
				last = time.Now()
				i++
			}
		})
	}
}

func TestAutodial_StuckDialDoesNotDelayOthers(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		s := &stuckTransport{nw.Transport("a"), make(chan struct{}, 2), make(chan struct{})}
		s.stuck <- struct{}{}
		s.stuck <- struct{}{}
		b, c := server(t, nw, "b", fill).Self(), server(t, nw, "c", fill).Self()
		f := discoveryFunc(func(context.Context) *node.Node { return c })
		a := server(t, nw, "a", func(srv *p2p.Server) {
			srv.Transport, srv.Policy, srv.StaticNodes, srv.Discovery = s, p2p.Fill, []*node.Node{b}, []p2p.Discovery{f}
		})
		time.Sleep(19 * time.Second)
		if n := len(a.Peers()); n != 0 {
			t.Fatalf("%d peers, want none while the dials are stuck", n)
		}
		time.Sleep(3 * time.Minute)
		if a.Peer(b.ID) == nil || a.Peer(c.ID) == nil {
			t.Errorf("the peers are %v, want b and c", a.Peers())
		}
		close(s.over)
	})
}

// A stuckTransport ignores the end of ctx in its first dials.
type stuckTransport struct {
	p2p.Transport
	stuck chan struct{} // one value for each dial that gets stuck
	over  chan struct{}
}

func (s *stuckTransport) Dial(ctx context.Context, n *node.Node) (p2p.Session, error) {
	select {
	case <-s.stuck:
		<-s.over
		return nil, context.Canceled
	default:
		return s.Transport.Dial(ctx, n)
	}
}

func TestNoDial(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		f := &fakeDiscovery{nodes: make(chan *node.Node)}
		a := server(t, nw, "a", func(s *p2p.Server) {
			s.Policy, s.NoDial, s.Discovery, s.BootstrapNodes = p2p.Fill, true, []p2p.Discovery{f}, []*node.Node{at(nw, "b")}
		})
		b := server(t, nw, "b", fill)
		select {
		case f.nodes <- at(nw, "b"):
			t.Error("the server took a node from the Discovery")
		case <-time.After(time.Minute):
		}
		if _, err := a.Dial(t.Context(), at(nw, "b")); !errors.Is(err, p2p.ErrNoDial) {
			t.Errorf("Dial = %v, want ErrNoDial", err)
		}
		if err := a.AddPeer(at(nw, "b")); !errors.Is(err, p2p.ErrNoDial) {
			t.Errorf("AddPeer = %v, want ErrNoDial", err)
		}
		if n := a.Stats().Dials; n != 0 {
			t.Errorf("%d dials, want none", n)
		}
		if _, err := b.Dial(t.Context(), at(nw, "a")); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		l, err := a.Dial(t.Context(), at(nw, "b"))
		if err != nil {
			t.Fatalf("Dial of an inbound peer = %v, want to share its session", err)
		}
		l.Release()
	})
}

func TestAutodial_LogsTheSearchForPeers(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		var log bytes.Buffer
		logger := slog.New(slog.NewTextHandler(&log, nil))
		f := &fakeDiscovery{nodes: make(chan *node.Node)}
		var servers []*p2p.Server
		for _, s := range []struct {
			name string
			edit func(*p2p.Server)
		}{
			{"a", func(s *p2p.Server) { s.Policy, s.Discovery = p2p.Fill, []p2p.Discovery{f} }},
			{"no discovery", fill},
			{"a cluster", func(s *p2p.Server) { s.Discovery = []p2p.Discovery{f} }},
		} {
			servers = append(servers, server(t, nw, strings.ReplaceAll(s.name, " ", ""), func(srv *p2p.Server) {
				s.edit(srv)
				srv.Logger = logger.With("who", s.name)
			}))
		}
		f.nodes <- at(nw, "nobody")
		time.Sleep(11 * time.Second)
		b := server(t, nw, "b", fill).Self()
		for range 3 { // a connected node is not dialled again
			f.nodes <- b
			time.Sleep(time.Second)
		}
		time.Sleep(10 * time.Second)
		for i := range 2 {
			f.nodes <- server(t, nw, fmt.Sprintf("b%d", i), fill).Self()
		}
		time.Sleep(time.Minute)
		for _, s := range servers {
			s.Close()
		}
		var lines []string
		for line := range strings.Lines(log.String()) {
			_, line, _ = strings.Cut(line, " ")
			line, why, _ := strings.Cut(line, " err=")
			if !strings.Contains(why, "dial "+at(nw, "nobody").Short()) {
				t.Errorf("the reason is %q, want the failed dial", why)
			}
			lines = append(lines, line)
		}
		want := []string{
			"level=INFO msg=\"looking for peers\" who=a peers=0 tried=1 filtered=0 static=0",
			"level=INFO msg=\"looking for peers\" who=a peers=1 tried=1 filtered=0 static=0",
		}
		if fmt.Sprint(lines) != fmt.Sprint(want) {
			t.Errorf("the log contains\n%s\nwant\n%s", lines, want)
		}
	})
}

// Nodes that do not know their own address print an enode URL with 0.0.0.0 or [::].
func TestAddPeer_WarnsOfAddressesForListening(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		var log logBuffer
		a := server(t, nw, "a", func(s *p2p.Server) { s.Logger = log.logger(slog.LevelWarn) })
		n := at(nw, "b")
		if err := a.AddPeer(n); err != nil || log.String() != "" {
			t.Errorf("AddPeer of a usual address = %v, and logs %q", err, log.String())
		}
		n = &node.Node{ID: node.ID{7}, Hosts: []string{"[::]:30303"}}
		if err := a.AddPeer(n); err != nil || !strings.Contains(log.String(), "addr=[::]:30303") {
			t.Errorf("AddPeer(%v) = %v, and logs %q; want a warning", n, err, log.String())
		}
	})
}

func TestAutodial_LogsWhyThereIsNoPeer(t *testing.T) {
	finding := func(s *p2p.Server, n *node.Node) {
		s.Discovery = []p2p.Discovery{discoveryFunc(func(context.Context) *node.Node { return n })}
	}
	for name, test := range map[string]struct {
		edit  func(s *p2p.Server, full *node.Node)
		want  string
		lines int
	}{
		"static": {func(s *p2p.Server, n *node.Node) { s.StaticNodes = []*node.Node{n} }, "too many peers", 1},
		"boot":   {func(s *p2p.Server, n *node.Node) { s.BootstrapNodes = []*node.Node{n} }, "too many peers", 1},
		"found":  {finding, "too many peers", 5},
		"none":   {func(s *p2p.Server, _ *node.Node) { finding(s, nil) }, "no node was found", 5},
		"filtered": {func(s *p2p.Server, n *node.Node) {
			finding(s, n)
			s.Filter = func(*node.Node) bool { return false }
		}, "Filter or Accepts", 5},
	} {
		bubble(t, func(t *testing.T, nw *p2ptest.Network) {
			var log logBuffer
			full := server(t, nw, "full", func(s *p2p.Server) { s.Admit = func(node.ID) error { return p2p.DiscTooManyPeers } })
			server(t, nw, "a", func(s *p2p.Server) {
				s.Policy, s.Logger = p2p.Fill, log.logger(slog.LevelInfo)
				test.edit(s, full.Self())
			})
			time.Sleep(55 * time.Second)
			if strings.Count(log.String(), test.want) != test.lines {
				t.Errorf("%s: want %q %d times in the log:\n%s", name, test.want, test.lines, &log)
			}
		})
	}
}
