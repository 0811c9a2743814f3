package p2p_test

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"kith/crypto"
	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/node"
	"kith/p2p"
	"kith/p2p/p2ptest"
)

func TestDiscovery_FillsSlots(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		f := &fakeDiscovery{nodes: make(chan *node.Node)}
		a := server(t, nw, "a", func(s *p2p.Server) {
			s.Policy, s.MaxPeers, s.DialRatio, s.Discovery = p2p.Fill, 6, 2, []p2p.Discovery{f}
		})
		for i := range 4 {
			server(t, nw, fmt.Sprintf("n%d", i), nil)
		}
		for _, name := range []string{"n0", "n0", "n1", "n1", "n2"} {
			f.nodes <- at(nw, name)
		}
		time.Sleep(time.Second)
		if n := len(a.Peers()); n != 3 {
			t.Errorf("%d peers, want 3", n)
		}
		select {
		case f.nodes <- at(nw, "n3"):
			t.Error("a node was taken from the Discovery with no free slot for it")
		case <-time.After(time.Second):
		}
		a.Peers()[0].Disconnect(nil)
		f.nodes <- at(nw, "n3")
		time.Sleep(time.Second)
		if n := len(a.Peers()); n != 3 {
			t.Errorf("%d peers after one was replaced, want 3", n)
		}
	})
}

// With Policy OnDemand a Discovery is only asked for the addresses of nodes.
func TestDiscovery_NotUsedOnDemand(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		f := &fakeDiscovery{nodes: make(chan *node.Node)}
		server(t, nw, "a", func(s *p2p.Server) { s.Discovery = []p2p.Discovery{f} })
		select {
		case f.nodes <- at(nw, "b"):
			t.Error("the server took a node from the Discovery")
		case <-time.After(time.Minute):
		}
	})
}

func TestDialCandidates_AreDialled(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		server(t, nw, "b", fill)
		ended := make(chan struct{})
		proto := wait()
		proto.DialCandidates = func(ctx context.Context) iter.Seq[*node.Node] {
			return func(yield func(*node.Node) bool) {
				defer close(ended)
				if yield(at(nw, "b")) {
					<-ctx.Done()
				}
			}
		}
		a := server(t, nw, "a", func(s *p2p.Server) { s.Policy, s.Protocols = p2p.Fill, []p2p.Protocol{proto} })
		time.Sleep(time.Second)
		if a.Peer(at(nw, "b").ID) == nil {
			t.Error("the candidate was not dialled")
		}
		a.Close()
		<-ended
	})
}

func TestDialCandidates_NeedNoRecord(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		server(t, nw, "b", fill)
		b := at(nw, "b")
		b.Scheme = node.V4
		proto := wait()
		proto.Accepts = func(*node.Record) bool { return false }
		proto.DialCandidates = func(ctx context.Context) iter.Seq[*node.Node] {
			return discoveryFunc(func(context.Context) *node.Node { return b }).Nodes(ctx)
		}
		a := server(t, nw, "a", func(s *p2p.Server) { s.Policy, s.Protocols = p2p.Fill, []p2p.Protocol{proto} })
		time.Sleep(time.Second)
		if a.Peer(b.ID) == nil {
			t.Error("the candidate was not dialled")
		}
	})
}

func TestDialCandidates_OnlyTheirOwnAccepts(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		server(t, nw, "b", fill)
		b := at(nw, "b")
		b.Record = recordOf(t, "x")
		mine, other := wait(), wait()
		mine.DialCandidates = func(ctx context.Context) iter.Seq[*node.Node] {
			return discoveryFunc(func(context.Context) *node.Node { return b }).Nodes(ctx)
		}
		other.Name, other.Accepts = "other", func(*node.Record) bool { return false }
		a := server(t, nw, "a", func(s *p2p.Server) { s.Policy, s.Protocols = p2p.Fill, []p2p.Protocol{mine, other} })
		time.Sleep(time.Second)
		if a.Peer(b.ID) == nil {
			t.Error("the candidate was not dialled")
		}
	})
}

func TestFilter_PreventsDials(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		f := &fakeDiscovery{nodes: make(chan *node.Node)}
		a := server(t, nw, "a", func(s *p2p.Server) {
			s.Policy, s.Discovery = p2p.Fill, []p2p.Discovery{f}
			s.Filter = func(n *node.Node) bool { return n.ID == at(nw, "ours").ID }
		})
		server(t, nw, "ours", fill)
		server(t, nw, "other", fill)
		f.nodes <- nil
		f.nodes <- &node.Node{ID: at(nw, "ours").ID, Hosts: []string{"ours:0"}} // has no TCP port
		for _, name := range []string{"other", "ours", "other"} {
			f.nodes <- at(nw, name)
		}
		time.Sleep(time.Second)
		if n := a.Stats().Dials; n != 1 || a.Peer(at(nw, "ours").ID) == nil {
			t.Errorf("%d dials, peers %v; want one dial, of ours", n, a.Peers())
		}
	})
}

func TestAccepts_PreventsDials(t *testing.T) {
	of := func(network string) func(*node.Record) bool {
		return func(r *node.Record) bool {
			var is string
			return r.Get("net", &is) == nil && is == network
		}
	}
	for _, tt := range []struct {
		name    string
		accepts []func(*node.Record) bool // of each protocol
		record  string                    // the node's network; "-": no record
		want    bool
	}{
		{"no Accepts", []func(*node.Record) bool{nil, nil}, "", true},
		{"our network", []func(*node.Record) bool{of("main")}, "main", true},
		{"another network", []func(*node.Record) bool{of("main")}, "test", false},
		{"no network", []func(*node.Record) bool{of("main")}, "", false},
		{"no record", []func(*node.Record) bool{of("main")}, "-", false},
		{"no record, no Accepts", []func(*node.Record) bool{nil}, "-", true},
		{"one of two accepts", []func(*node.Record) bool{of("main"), of("test")}, "test", true},
		{"a protocol without Accepts does not count", []func(*node.Record) bool{nil, of("main")}, "test", false},
	} {
		bubble(t, func(t *testing.T, nw *p2ptest.Network) {
			f := &fakeDiscovery{nodes: make(chan *node.Node)}
			var protos []p2p.Protocol
			for i, accepts := range tt.accepts {
				p := wait()
				p.Name, p.Accepts = fmt.Sprintf("p%d", i), accepts
				protos = append(protos, p)
			}
			a := server(t, nw, "a", func(s *p2p.Server) {
				s.Policy, s.Protocols, s.Discovery = p2p.Fill, protos, []p2p.Discovery{f}
			})
			server(t, nw, "b", func(s *p2p.Server) { s.Protocols = protos })
			b := at(nw, "b")
			b.Scheme = node.V4
			if tt.record != "-" {
				b.Record = recordOf(t, tt.record)
			}
			f.nodes <- b
			time.Sleep(time.Second)
			want := p2p.Stats{Filtered: 1}
			if tt.want {
				want = p2p.Stats{Peers: 1, Connected: 1, Dials: 1}
			}
			if got := a.Stats(); got != want {
				t.Errorf("%s: %+v, want %+v", tt.name, got, want)
			}
		})
	}
}

func recordOf(t *testing.T, network string) *node.Record {
	key, err := crypto.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	r := new(node.Record)
	if network != "" {
		if err := r.Set("net", network); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.Sign(key); err != nil {
		t.Fatal(err)
	}
	return r
}

// One source always has a dead node, the other rarely a live one.
func TestDiscovery_FastSourceDoesNotStarveSlowOne(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		dead, good := 0, 0
		fast := discoveryFunc(func(context.Context) *node.Node {
			dead++
			name := fmt.Sprintf("dead%d", dead)
			defer nw.Crash(name)
			return at(nw, name)
		})
		slow := discoveryFunc(func(ctx context.Context) *node.Node {
			select {
			case <-time.After(20 * time.Second):
			case <-ctx.Done():
			}
			good++
			return at(nw, fmt.Sprintf("good%d", good))
		})
		for i := range 5 {
			server(t, nw, fmt.Sprintf("good%d", i+1), fill)
		}
		a := server(t, nw, "a", func(s *p2p.Server) {
			s.Policy, s.MaxPeers, s.DialRatio, s.Discovery = p2p.Fill, 10, 2, []p2p.Discovery{fast, slow}
		})
		time.Sleep(5*20*time.Second + 20*time.Second)
		if n := len(a.Peers()); n != 5 {
			t.Errorf("%d peers, want all 5 of the slow source", n)
		}
		a.Close()
		if dead < 30 {
			t.Errorf("the fast source was asked for %d nodes, want at least 30", dead)
		}
	})
}

// Such a source must keep neither a processor nor the network busy.
func TestDiscovery_UselessSourceIsSlowedDown(t *testing.T) {
	for name, yields := range map[string]func(i int) string{
		"self":    func(int) string { return "a" },
		"unknown": func(i int) string { return fmt.Sprintf("b%d", i) },
	} {
		bubble(t, func(t *testing.T, nw *p2ptest.Network) {
			given := 0
			a := server(t, nw, "a", func(s *p2p.Server) {
				s.Policy, s.Discovery = p2p.Fill, []p2p.Discovery{discoveryFunc(func(context.Context) *node.Node { given++; return at(nw, yields(given)) })}
			})
			time.Sleep(time.Minute)
			a.Close()
			if given < 500 || given > 700 {
				t.Errorf("%s: %d nodes were taken in a minute, want about 650", name, given)
			}
		})
	}
}

func TestNetwork_FillsAllSlots(t *testing.T) {
	const n = 100
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		servers := startNetwork(t, nw, n)
		time.Sleep(10 * time.Minute)
		dialled, reached, dials := slots(servers)
		if dialled != 3*n || reached != n {
			t.Errorf("%d slots are used and %d nodes connected, want %d and %d", dialled, reached, 3*n, n)
		}
		if dials > 12*n {
			t.Errorf("%d dials, want at most %d", dials, 12*n)
		}
		time.Sleep(time.Hour)
		if _, _, more := slots(servers); more != dials {
			t.Errorf("%d more dials though all slots are used", more-dials)
		}
	})
}

func TestNetwork_RecoversFromAnOutage(t *testing.T) {
	tier.Slow(t)
	const n = 12
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		servers := startNetwork(t, nw, n)
		time.Sleep(10 * time.Minute)
		var alone [][]string
		for i := range n {
			alone = append(alone, []string{fmt.Sprintf("n%d", i)})
		}
		nw.Partition(alone...)
		time.Sleep(30 * time.Minute)
		if dialled, _, _ := slots(servers); dialled != 0 {
			t.Fatalf("%d peers during the outage", dialled)
		}
		nw.Heal()
		time.Sleep(2 * time.Minute)
		if dialled, reached, _ := slots(servers); dialled < 3*n*3/4 || reached != n {
			t.Errorf("two minutes after the outage %d slots are used and %d nodes connected, want most of %d and %d", dialled, reached, 3*n, n)
		}
	})
}

// The servers' Discovery yields random nodes in groups of sixteen, half of them dead.
func startNetwork(t *testing.T, nw *p2ptest.Network, n int) []*p2p.Server {
	var all []*node.Node
	for i := range n {
		gone := fmt.Sprintf("gone%d", i)
		all = append(all, at(nw, fmt.Sprintf("n%d", i)), at(nw, gone))
		nw.Crash(gone)
	}
	servers := make([]*p2p.Server, n)
	for i := range servers {
		rng := seeded.Rand(t, uint64(i))
		given := 0
		f := discoveryFunc(func(ctx context.Context) *node.Node {
			if given++; given%16 == 0 {
				select {
				case <-time.After(2 * time.Second):
				case <-ctx.Done():
				}
			}
			return all[rng.IntN(len(all))]
		})
		servers[i] = server(t, nw, fmt.Sprintf("n%d", i), func(s *p2p.Server) {
			s.Policy, s.MaxPeers, s.Discovery = p2p.Fill, 10, []p2p.Discovery{f}
		})
	}
	return servers
}

// reached counts the servers connected to the first one, directly or through others.
func slots(servers []*p2p.Server) (dialled, reached int, dials uint64) {
	byID := make(map[node.ID]*p2p.Server)
	for _, s := range servers {
		byID[s.Self().ID] = s
		dials += s.Stats().Dials
		for _, p := range s.Peers() {
			if !p.Inbound() {
				dialled++
			}
		}
	}
	todo := servers[:1]
	delete(byID, todo[0].Self().ID)
	for ; len(todo) > 0; reached++ {
		s := todo[0]
		todo = todo[1:]
		for _, p := range s.Peers() {
			if next := byID[p.ID()]; next != nil {
				todo = append(todo[:len(todo):len(todo)], next)
				delete(byID, p.ID())
			}
		}
	}
	return dialled, reached, dials
}

// A searcher counts the calls of Search.
type searcher struct {
	fakeDiscovery
	searches atomic.Int32
}

func (s *searcher) Search() { s.searches.Add(1) }

func TestSearcher_SearchesAfterTheLossOfAPeer(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		d := new(searcher)
		a := server(t, nw, "a", func(s *p2p.Server) { s.Policy, s.Discovery = p2p.Fill, []p2p.Discovery{d} })
		connect := func(name string) *p2p.Server {
			s := server(t, nw, name, fill)
			if _, err := s.Dial(t.Context(), a.Self()); err != nil {
				t.Fatal(err)
			}
			return s
		}
		lose := func(what string, s *p2p.Server, want int32) {
			s.Close()
			time.Sleep(time.Second)
			if got := d.searches.Swap(0); got != want {
				t.Errorf("%d calls of Search after the loss of %s, want %d", got, what, want)
			}
		}
		old := connect("old")
		time.Sleep(time.Minute)
		last := connect("last")
		lose("a new peer", connect("new"), 0)
		lose("an old peer", old, 1)
		lose("the last peer", last, 1)
	})
}

func TestStart_WarnsIfTheNetworkMaySplit(t *testing.T) {
	for _, tt := range []struct {
		name string
		edit func(*p2p.Server)
		want string // the end of the warning; empty: none
	}{
		{"5 peers", func(s *p2p.Server) { s.MaxPeers = 5 }, "limit=5 minimum=6"},
		{"6 peers", func(s *p2p.Server) { s.MaxPeers = 6 }, ""},
		{"few dials", func(s *p2p.Server) { s.DialRatio = 30 }, "limit=50 minimum=60"},
		{"no discovery", func(s *p2p.Server) { s.MaxPeers, s.Discovery = 1, nil }, ""},
		{"no dials", func(s *p2p.Server) { s.MaxPeers, s.NoDial = 1, true }, ""},
		{"a static node", func(s *p2p.Server) { s.MaxPeers, s.StaticNodes = 4, []*node.Node{{ID: p2ptest.ID("b")}} }, ""},
	} {
		bubble(t, func(t *testing.T, nw *p2ptest.Network) {
			var log logBuffer
			server(t, nw, "a", func(s *p2p.Server) {
				s.Policy, s.Discovery, s.Logger = p2p.Fill, []p2p.Discovery{new(fakeDiscovery)}, log.logger(slog.LevelWarn)
				tt.edit(s)
			})
			if got := log.String(); strings.Contains(got, "the network may split") != (tt.want != "") || !strings.Contains(got, tt.want) {
				t.Errorf("%s: the log is %q, want a warning with %q", tt.name, got, tt.want)
			}
		})
	}
}
