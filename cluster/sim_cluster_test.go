package cluster_test

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/gossip"
	"kith/internal/netsim"
	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/mtls"
	"kith/node"
)

// A simCluster has complete nodes, with mutual TLS, on a netsim.Net and virtual time.
type simCluster struct {
	t         *testing.T
	net       *netsim.Net
	ca        *cert.CA
	configure func(n *cluster.Node, i int) // changes node i before each start; may be nil
	routers   []*netsim.Router             // node i is behind routers[i]; nil or missing: public
	quiet     bool                         // new nodes keep no eventLog, which grows with the square of the size
	all       []*simNode
}

// A simNode can be restarted. The embedded Node is its latest run.
type simNode struct {
	*cluster.Node
	cluster *simCluster
	i       int // determines the address
	name    string
	pair    *cert.Pair
	cert    *cert.Snapshot
	m       *netsim.Machine
	events  *eventLog // of the latest run
}

// withSimCluster runs f with n nodes that all know each other. The first is the seed of the others.
func withSimCluster(t *testing.T, rngSeed uint64, n int, configure func(n *cluster.Node, i int), f func(t *testing.T, c *simCluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		ca, err := cert.CreateCA(cert.CAOptions{Name: "test"})
		if err != nil {
			t.Fatal(err)
		}
		c := &simCluster{t: t, net: netsim.New(seeded.Scenario(t, rngSeed)), ca: ca, configure: configure}
		defer func() {
			for _, s := range c.all {
				s.Close()
			}
		}()
		for range n {
			c.add()
		}
		eventually(t, 5*time.Second, "all nodes know each other", c.complete)
		f(t, c)
	})
}

// useWAN sets latencies of 1 to 100 ms, and the packet loss.
func (c *simCluster) useWAN(loss float64, pattern netsim.LossPattern) {
	c.net.SetLossPattern(pattern)
	c.net.SetConditions(time.Millisecond, 99*time.Millisecond, loss)
}

// onWAN runs f without packet loss and with the loss of every fifth packet, on one
// size of cluster for each, or on many if KITH_LONG is set.
func onWAN(t *testing.T, f func(t *testing.T, c *simCluster, lossy bool)) {
	for _, loss := range []float64{0, 0.2} {
		sizes := []int{8}
		if loss > 0 {
			sizes = []int{4}
		}
		if long() {
			sizes = []int{2, 3, 5, 10, 30}
		}
		for _, n := range sizes {
			t.Run(fmt.Sprintf("n=%d/loss=%v", n, loss), func(t *testing.T) {
				withSimCluster(t, 1, n, nil, func(t *testing.T, c *simCluster) {
					c.useWAN(loss, netsim.EvenLosses)
					time.Sleep(20 * time.Second)
					f(t, c, loss > 0)
				})
			})
		}
	}
}

// long reports whether tests may take up to an hour.
func long() bool { return os.Getenv("KITH_LONG") != "" }

func limit(lossy bool, without, with time.Duration) time.Duration {
	if lossy {
		return with
	}
	return without
}

func (c *simCluster) add() *simNode {
	c.t.Helper()
	s := &simNode{cluster: c, i: len(c.all), name: fmt.Sprintf("n%d", len(c.all))}
	s.issue(s.name)
	c.all = append(c.all, s)
	s.restart()
	return s
}

// issue gives the next generation of the node a certificate for the key with this label.
func (s *simNode) issue(label string) {
	c := s.cluster
	c.t.Helper()
	pair, err := c.ca.Issue(cert.NodeOptions{Name: s.name, Key: seeded.Key(c.t, label)})
	if err != nil {
		c.t.Fatal(err)
	}
	key, err := cert.EncodeKey(pair.Key)
	if err != nil {
		c.t.Fatal(err)
	}
	s.pair = pair
	s.cert, err = cert.Material{CA: cert.EncodeCerts(c.ca.Cert), Cert: cert.EncodeCerts(pair.Cert), Key: key}.Load(time.Now())
	if err != nil {
		c.t.Fatal(err)
	}
}

func simAddr(i int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(i / 254), byte(i%254 + 1)}), 38080)
}

// restart starts a new generation of the node. The last one must have stopped, or must be killed.
func (s *simNode) restart() {
	c := s.cluster
	c.t.Helper()
	if s.m = c.net.Boot(simAddr(s.i).Addr()); s.i < len(c.routers) {
		s.m.PlaceBehind(c.routers[s.i])
	}
	s.Node = &cluster.Node{
		Transport: &mtls.Transport{Credentials: s.cert, Network: s.m, Logger: discard()},
		Signer:    s.pair.Key, Name: s.name, ListenAddr: simAddr(s.i).String(), Logger: discard(),
	}
	if s.i > 0 {
		s.Seeds = []string{simAddr(0).String()}
	}
	if c.configure != nil {
		c.configure(s.Node, s.i)
	}
	if tier.ProcessKeys(c.t) != "" {
		s.ProcessKeys, s.Signer = cert.ProcessKeysUse, nil
	}
	if err := s.Start(); err != nil {
		c.t.Fatal(err)
	}
	if c.quiet {
		return
	}
	events, log := s.Events(c.t.Context()), new(eventLog)
	s.events = log
	go func() {
		for e := range events {
			log.add(e)
		}
	}()
}

func (c *simCluster) complete() bool {
	return !slices.ContainsFunc(c.all, func(s *simNode) bool { return alive(s.Node) != len(c.all) })
}

// noneDead reports whether every node lists all nodes as alive or suspect. Votes from the time of a
// partition expire only later.
func (c *simCluster) noneDead() bool {
	return !slices.ContainsFunc(c.all, func(s *simNode) bool {
		members := s.Members()
		return len(members) != len(c.all) || slices.ContainsFunc(members, func(m gossip.Member) bool {
			return m.State != gossip.Alive && m.State != gossip.Suspect
		})
	})
}

// settled is like eventually, but done must also stay true for 20 s.
func (c *simCluster) settled(limit time.Duration, what string, done func() bool) (took time.Duration) {
	c.t.Helper()
	for began := time.Now(); time.Since(began) < 20*time.Second; time.Sleep(10 * time.Millisecond) {
		if !done() {
			took = time.Since(began)
		}
	}
	if took > limit {
		c.t.Errorf("%s: after %v, want at most %v", what, took, limit)
	}
	return took
}

func (s *simNode) isSeenAs(want gossip.State) func() bool {
	id := s.ID().ID
	return func() bool {
		return !slices.ContainsFunc(s.cluster.all, func(o *simNode) bool {
			m, ok := o.Member(id)
			return o != s && (!ok || m.State != want)
		})
	}
}

// isKnown reports whether all nodes see the latest generation alive.
func (s *simNode) isKnown() bool {
	return !slices.ContainsFunc(s.cluster.all, func(o *simNode) bool {
		m, _ := o.Member(s.ID().ID)
		return m.Generation != s.ID().Generation || m.State != gossip.Alive
	})
}

// wantNoFalseDeaths fails the test if a node has seen any but the given nodes die.
func (c *simCluster) wantNoFalseDeaths(dead ...*simNode) {
	c.t.Helper()
	for _, s := range c.all {
		if slices.Contains(dead, s) {
			continue
		}
		for _, e := range s.events.all() {
			if e.Kind == gossip.Died && !slices.ContainsFunc(dead, func(d *simNode) bool { return d.name == e.Name }) {
				c.t.Errorf("%s: %s", s.name, e)
			}
		}
	}
}

// An eventLog collects the events of a node. It has a mutex because the race detector does not know
// that virtual time orders reads and writes.
type eventLog struct {
	mu     sync.Mutex
	events []gossip.Event
}

func (l *eventLog) add(e gossip.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.events = append(l.events, e)
}

func (l *eventLog) all() []gossip.Event {
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.events)
}

// lifecycle returns the kinds of a member's events, without suspicions and changes.
func lifecycle(events []gossip.Event, id node.ID) (kinds []gossip.EventKind) {
	for _, e := range events {
		if e.ID == id && e.Kind != gossip.Suspected && e.Kind != gossip.Cleared && e.Kind != gossip.Changed {
			kinds = append(kinds, e.Kind)
		}
	}
	return kinds
}
