package cluster_test

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kith/cluster"
	"kith/gossip"
	"kith/internal/loopback"
	"kith/mtls"
	"kith/node"
	"kith/p2p"
	"kith/p2p/p2ptest"
)

// Nodes may start before their seed, and may be among their own seeds.
func TestJoin_SeedStartsLast(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		b, c := start(t, inMemory(net, "b", "a", "b")), start(t, inMemory(net, "c", "a"))
		time.Sleep(5 * time.Minute)
		if alive(b) != 1 || b.Joined() {
			t.Error("b has joined a cluster without a seed")
		}
		a := start(t, inMemory(net, "a", "a"))
		for _, n := range []*cluster.Node{a, b, c} {
			took := eventually(t, 7*time.Second, "all three nodes are members", func() bool { return alive(n) == 3 && n.Joined() })
			t.Logf("after %v", took)
		}
	})
}

// A seed that restarts without a state file knows no other member, but they find it.
func TestJoin_SeedRestarts(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		a, b, c := startThree(t, net, nil)
		time.Sleep(10 * time.Second)
		net.Kill("a")
		a.Close()
		time.Sleep(5 * time.Minute)
		a = start(t, inMemory(net, "a"))
		for _, n := range []*cluster.Node{a, b, c} {
			took := eventually(t, 10*time.Second, "all three nodes are members", func() bool { return alive(n) == 3 })
			t.Logf("after %v", took)
		}
	})
}

// A node that is among its own seeds notices this without a warning.
func TestJoin_OwnAddressAmongSeeds(t *testing.T) {
	var log strings.Builder
	configure := func(n *cluster.Node, _ int) {
		n.Seeds = []string{simAddr(0).String(), simAddr(1).String(), simAddr(2).String()}
		n.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		n.Transport.(*mtls.Transport).Logger = n.Logger
	}
	withSimCluster(t, 1, 3, configure, func(t *testing.T, c *simCluster) {
		log.Reset() // without the warnings of the first nodes that the others did not answer
		s := c.all[1]
		s.Close()
		s.restart()
		eventually(t, 2*time.Second, "all nodes know each other", c.complete)
		time.Sleep(time.Minute)
		if log.Len() > 0 { // read before all nodes are closed at the same time
			t.Errorf("warnings:\n%s", log.String())
		}
	})
}

func TestJoin_SeedMustHaveIDOrName(t *testing.T) {
	dir := testCerts(t)
	a := start(t, onSockets(dir, "a", "127.0.0.1"))
	addr := "127.0.0.1:" + portOf(a)
	withID := func(id node.ID) string { return (&node.Node{ID: id, Hosts: []string{addr}}).String() }
	for _, test := range []struct {
		name  string
		seed  string
		named string
		want  string // in the log; empty if the node joins
	}{
		{"any node", addr, "", ""},
		{"right id", withID(a.ID().ID), "", ""},
		{"right name", addr, "a", ""},
		{"wrong id", withID(node.ID{7}), "", "cannot join through seed"},
		{"wrong name", addr, "z", "cannot join through seed"},
	} {
		t.Run(test.name, func(t *testing.T) {
			log := new(logBuffer)
			n := onSockets(dir, "b", "127.0.0.1", test.seed)
			n.SeedName, n.Logger = test.named, log.logger()
			start(t, n)
			if test.want == "" {
				eventually(t, socketTimeout, "b joins", func() bool { return n.Joined() && alive(n) >= 2 })
			} else {
				eventually(t, socketTimeout, "b logs why it cannot join", func() bool { return log.has(test.want) })
				if n.Joined() || alive(n) != 1 {
					t.Error("b has joined")
				}
				t.Log(log)
			}
			n.Close()
		})
	}
}

// Nodes without seeds form a cluster through finders. Wrong results do no harm.
func TestJoin_Finders(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		var found []*node.Node
		for _, name := range []string{"a", "b", "c"} {
			found = append(found, &node.Node{ID: p2ptest.ID(name), Hosts: []string{name + ":38080"}})
		}
		found = append(found,
			&node.Node{ID: p2ptest.ID("x"), Hosts: []string{"b:38080"}}, // another node answers
			&node.Node{ID: p2ptest.ID("y"), Hosts: []string{"y:1"}})     // no node answers
		finders := make(map[string]*finder)
		var all []*cluster.Node
		for _, name := range []string{"a", "b", "c"} {
			finders[name] = &finder{nodes: found}
			n := inMemory(net, name)
			n.Finders = []p2p.Discovery{finders[name]}
			all = append(all, start(t, n))
		}
		for _, n := range all {
			eventually(t, 5*time.Second, "all three nodes are members", func() bool { return alive(n) == 3 })
		}
		time.Sleep(time.Minute)
		for _, n := range all {
			if len(n.Members()) != 3 {
				t.Errorf("%d members, want 3", len(n.Members()))
			}
		}
		all[0].Close()
		<-finders["a"].closed
	})
}

// A finder yields the same nodes every second, like a Discovery that listens to announcements.
type finder struct {
	nodes  []*node.Node
	closed chan struct{}
}

func (f *finder) Start(*node.Local) error { f.closed = make(chan struct{}); return nil }

func (f *finder) Close() error { close(f.closed); return nil }

func (f *finder) Nodes(ctx context.Context) iter.Seq[*node.Node] {
	return func(yield func(*node.Node) bool) {
		for ctx.Err() == nil {
			for _, n := range f.nodes {
				if !yield(n) {
					return
				}
			}
			select {
			case <-time.After(time.Second):
			case <-ctx.Done():
			}
		}
	}
}

// With a state file, restarted nodes find the cluster even if their seed has failed or all restart
// at once.
func TestJoin_WithStateFile(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		dir := t.TempDir()
		setFile := func(n *cluster.Node) { n.StateFile = filepath.Join(dir, n.Name) }
		restart := func(name string) *cluster.Node {
			n := inMemory(net, name, "a")
			setFile(n)
			return start(t, n)
		}
		a, b, c := startThree(t, net, setFile)
		time.Sleep(3 * time.Second)
		file, err := os.ReadFile(filepath.Join(dir, "c"))
		if err != nil {
			t.Fatal(err)
		}
		a.Close()
		c.Close()
		if err := os.WriteFile(filepath.Join(dir, "c"), file, 0o600); err != nil { // as after a crash
			t.Fatal(err)
		}
		c2 := restart("c")
		took := eventually(t, 10*time.Second, "b and c find each other", func() bool { return alive(c2) == 2 && state(b, c2) == gossip.Alive })
		t.Logf("one restart: after %v", took)
		if c2.ID().Generation <= c.ID().Generation {
			t.Errorf("generation = %d, want more than %d", c2.ID().Generation, c.ID().Generation)
		}

		b.Close()
		c2.Close()
		b2, c3 := restart("b"), restart("c")
		took = eventually(t, 10*time.Second, "b and c find each other after both have restarted", func() bool { return alive(b2) == 2 && alive(c3) == 2 })
		t.Logf("two restarts: after %v", took)
	})
}

// JoinErr names the seed and what prevents the node from joining, until it has joined.
func TestJoinErr_NamesTheCause(t *testing.T) {
	dir, other := testCerts(t), testCerts(t)
	a := start(t, onSockets(dir, "a", "127.0.0.1"))
	seed := a.Addr().String()
	if _, err := dir.Revoke("b"); err != nil {
		t.Fatal(err)
	}
	strict := onSockets(dir, "c", "127.0.0.1")
	strict.CRL = filepath.Join(t.TempDir(), "crl.pem") // only this node has the list
	if err := os.Rename(dir.CRLPath(), strict.CRL); err != nil {
		t.Fatal(err)
	}
	start(t, strict)
	bothCAs := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(bothCAs, slices.Concat(readFile(t, dir.CAPath()), readFile(t, other.CAPath())), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		name   string
		node   *cluster.Node
		change func(n *cluster.Node)
		seed   string
		cause  gossip.JoinCause
		remote bool
		text   string
	}{
		{"no answer", onSockets(dir, "b", "127.0.0.1"), nil, loopback.Refusing(t), gossip.NoAnswer, false, "no answer: "},
		{"other authority", onSockets(other, "b", "127.0.0.1"), nil, seed, gossip.OtherAuthority, false, "certificate of a signed by unknown authority"},
		{"other authority, found by the seed", onSockets(other, "c", "127.0.0.1"), func(n *cluster.Node) { n.CA = bothCAs }, seed, gossip.OtherAuthority, true, "the seed rejects this node: "},
		{"revoked", onSockets(dir, "b", "127.0.0.1"), nil, strict.Addr().String(), gossip.Revoked, true, "revoked"},
		{"other version", onSockets(dir, "b", "127.0.0.1"), func(n *cluster.Node) { n.Version = [3]uint16{1} }, seed, gossip.OtherVersion, true, "version 0.1.0"},
		{"other name", onSockets(dir, "b", "127.0.0.1"), func(n *cluster.Node) { n.SeedName = "z" }, seed, gossip.OtherNode, false, "z"},
	} {
		t.Run(test.name, func(t *testing.T) {
			n := test.node
			n.Seeds = []string{test.seed}
			if test.change != nil {
				test.change(n)
			}
			if err := n.JoinErr(); err != cluster.ErrNotStarted {
				t.Errorf("before Start: %v, want ErrNotStarted", err)
			}
			start(t, n)
			var err *gossip.JoinError
			for range n.Watch(t.Context()) { // yields again when JoinErr changes
				if errors.As(n.JoinErr(), &err) && err.Err != nil {
					break
				}
			}
			if err.Seed != test.seed || err.Cause != test.cause || err.Remote != test.remote || !strings.Contains(err.Error(), test.text) {
				t.Errorf("JoinErr = %+v: %v; want seed %s, cause %s, remote = %v, %q", err, err, test.seed, test.cause, test.remote, test.text)
			}
			t.Log(err)
		})
	}
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return data
}
