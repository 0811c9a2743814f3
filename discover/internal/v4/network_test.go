package v4_test

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"

	"kith/crypto"
	"kith/discover/internal/overlay"
	"kith/discover/internal/table"
	"kith/discover/internal/v4"
	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/node"
)

// size returns the number of simulated nodes. With KITH_LONG=1 it is 1000, which takes minutes.
func size() int {
	if os.Getenv("KITH_LONG") != "" {
		return 1000
	}
	return 40
}

// grow adds nodes until there are n. Each knows one of the first three.
func (w *world) grow(n int) {
	boot := []*host{w.join()}
	for len(boot) < 3 {
		boot = append(boot, w.join(boot[0]))
	}
	for len(w.nodes) < n {
		w.join(boot[w.Rand.IntN(3)])
		w.Run(50 * time.Millisecond)
	}
}

// churn replaces nodes so that they stay for this time on average.
func (w *world) churn(d, stay time.Duration) {
	for end := w.Now.Add(d); w.Now.Before(end); {
		w.Run(stay / time.Duration(len(w.nodes)))
		i := 3 + w.Rand.IntN(len(w.nodes)-3) // the boot nodes stay
		w.nodes[i].Remove()
		w.nodes = slices.Delete(w.nodes, i, i+1)
		w.join(w.nodes[w.Rand.IntN(3)])
	}
}

// A health contains shares between 0 and 1.
type health struct {
	live   float64 // of the nodes that tables contain as live: still running
	full   float64 // of the nodes that the tables have space for: present in them
	near   float64 // of the 16 nodes nearest to a random target: found by a lookup
	solved float64 // of the nodes that were looked up by ID: found
}

func (h health) String() string {
	return fmt.Sprintf("live %.3f, full %.3f, near %.3f, solved %.3f", h.live, h.full, h.near, h.solved)
}

func (w *world) health() (h health) {
	there := make(map[node.ID]bool)
	for _, n := range w.nodes {
		there[n.self.ID] = true
	}
	held, right, could := 0, 0, 0
	for _, n := range w.nodes {
		places := make(map[int]int)
		for _, other := range w.nodes {
			if d := table.Distance(n.self.ID, other.self.ID); d > 0 && places[d] < table.BucketSize {
				places[d]++
				could++
			}
		}
		for _, s := range n.Table.All() {
			if s.Live && !s.Spare {
				held++
				if there[s.ID] {
					right++
				}
			}
		}
	}
	h.live, h.full = float64(right)/float64(held), float64(right)/float64(could)
	h.near, h.solved = w.lookups(len(w.nodes) / 2)
	return h
}

func (w *world) lookups(n int) (near, solved float64) {
	found, got := 0, 0
	for range n {
		h, other := w.nodes[w.Rand.IntN(len(w.nodes))], w.nodes[w.Rand.IntN(len(w.nodes))]
		target := overlay.RandomTarget(w.Rand)
		nearest := w.nearest(target.ID, table.BucketSize+1)
		nearest = slices.DeleteFunc(nearest, func(id node.ID) bool { return id == h.self.ID })[:table.BucketSize]
		h.Do(func(now time.Time) {
			h.Lookup(now, target, nil, func(_ time.Time, all []table.Contact) {
				for _, c := range all {
					if slices.Contains(nearest, c.ID) {
						found++
					}
				}
			})
			if h == other {
				got++
				return
			}
			h.Resolve(now, overlay.TargetNear(other.self.ID), func(_ time.Time, c table.Contact, ok bool) {
				if ok && c.ID == other.self.ID {
					got++
				}
			})
		})
		w.Run(200 * time.Millisecond)
	}
	w.Run(20 * time.Second)
	return float64(found) / float64(n*table.BucketSize), float64(got) / float64(n)
}

func TestNetwork_LossAndChurn(t *testing.T) {
	tier.Slow(t)
	seeded.Vary(t)
	for _, c := range []struct {
		name string
		loss float64
		stay time.Duration // 0: forever
		want health
	}{
		{"no loss", 0, 0, health{1, 0.85, 0.99, 1}},
		{"a fifth is lost", 0.2, 0, health{1, 0.8, 0.85, 0.8}},
		{"nodes stay for an hour", 0.02, time.Hour, health{0.85, 0.8, 0.95, 0.95}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 7)
			w.Loss = c.loss
			w.grow(size())
			if c.stay != 0 {
				w.churn(10*time.Minute, c.stay)
			}
			w.Run(time.Minute)
			h := w.health()
			if h.live < c.want.live || h.full < c.want.full || h.near < c.want.near || h.solved < c.want.solved {
				t.Errorf("%v, want at least %v", h, c.want)
			}
			t.Logf("%v, %d packets for each node", h, w.Packets/len(w.nodes))
		})
	}
}

// attackers are nodes that return only each other.
type attackers struct {
	w       *world
	members []*fakeNode
	ids     map[node.ID]bool
}

// attackers returns a group of n members at the addresses that where returns.
func (w *world) attackers(n int, where func(i int) netip.AddrPort) *attackers {
	g := &attackers{w: w, ids: make(map[node.ID]bool)}
	for i := range n {
		c, key := w.contact(where(i))
		s := &fakeNode{w: w, self: c, key: w.keys.Of(key.Public())}
		w.Add(c.Addr, nil).Receive = func(from netip.AddrPort, b []byte) { g.answer(s, from, b) }
		g.members, g.ids[c.ID] = append(g.members, s), true
	}
	return g
}

// answer responds like an honest node, but returns only members of the group.
func (g *attackers) answer(s *fakeNode, from netip.AddrPort, b []byte) {
	p, err := v4.Open(b)
	if err != nil {
		return
	}
	switch p.Kind {
	case v4.PingKind:
		s.send(s.self.Addr, from, &v4.Pong{Ping: p.Hash, Expiry: s.expiry()})
	case v4.FindNodeKind:
		var q v4.FindNode
		if q.Decode(p.Data) != nil {
			return
		}
		g.sendOwnMembers(s, from, q.Target)
	}
}

func (g *attackers) sendOwnMembers(s *fakeNode, to netip.AddrPort, key [64]byte) {
	var all []table.Contact
	for _, m := range g.members {
		all = append(all, m.self)
	}
	target := crypto.Keccak256(key[:])
	all = table.Sort(all, target)
	for range 2 {
		m := &v4.Neighbors{Expiry: s.expiry()}
		for range min(8, len(all)) {
			m.Nodes = append(m.Nodes, v4.Neighbor{IP: all[0].Addr.Addr(), UDP: all[0].Addr.Port(), Key: all[0].Key.Bytes()})
			all = all[1:]
		}
		s.send(s.self.Addr, to, m)
	}
}

func (g *attackers) pingRepeatedly(h *host, d time.Duration) {
	for end := g.w.Now.Add(d); g.w.Now.Before(end); g.w.Run(30 * time.Second) {
		for _, s := range g.members {
			s.send(s.self.Addr, h.self.Addr, &v4.Ping{Expiry: s.expiry()})
		}
	}
}

// share returns the share of attackers among the nodes that random walks find, and among those that
// the node returns to others.
func (g *attackers) share(h *host) (walked, shared float64) {
	bad, all, badShared, allShared := 0, 0, 0, 0
	for range 15 {
		target := overlay.RandomTarget(g.w.Rand).ID
		for _, c := range h.Table.Closest(nil, target, table.BucketSize, func(*table.Contact) bool { return true }) {
			allShared++
			if g.ids[c.ID] {
				badShared++
			}
		}
		h.Do(func(now time.Time) {
			h.Walk(now, func(c table.Contact) {
				all++
				if g.ids[c.ID] {
					bad++
				}
			}, func() {})
		})
		g.w.Run(10 * time.Second)
	}
	return float64(bad) / float64(all), float64(badShared) / float64(allShared)
}

// With any number of keys in a single network, an attacker gets only a small share of the table,
// and with many networks hardly more than his share of all nodes.
func TestNetwork_EclipseAttack(t *testing.T) {
	tier.Slow(t)
	seeded.Vary(t)
	n := size()
	for _, c := range []struct {
		name           string
		members        int
		where          func(w *world, i int) netip.AddrPort
		walked, shared float64 // at most
	}{
		{"a /24 of ten keys for each honest one", 10 * n, func(_ *world, i int) netip.AddrPort {
			return netip.AddrPortFrom(netip.AddrFrom4([4]byte{93, 184, 216, byte(i)}), uint16(2000+i))
		}, 0.2, 0.2},
		{"a tenth of all nodes", n / 10, func(w *world, _ int) netip.AddrPort { return w.randomAddr() }, 0.2, 0.3},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 8)
			g := w.attackers(c.members, func(i int) netip.AddrPort { return c.where(w, i) })
			w.grow(n)
			victim := w.join(w.nodes[0])
			g.pingRepeatedly(victim, 5*time.Minute)
			walked, shared := g.share(victim)
			if walked > c.walked || shared > c.shared {
				t.Errorf("attackers are %.2f of the nodes found and %.2f of those returned to others, want at most %.2f and %.2f", walked, shared, c.walked, c.shared)
			}
			t.Logf("attackers are %.3f of the nodes found and %.3f of those returned to others", walked, shared)
		})
	}
}
