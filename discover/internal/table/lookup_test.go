package table

import (
	"encoding/binary"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"kith/internal/seeded"
	"kith/node"
)

// A testNetwork contains nodes that know each other.
type testNetwork struct {
	all     []Contact
	knows   map[node.ID][]Contact
	removed map[node.ID]bool
}

// newTestNetwork returns n nodes, each in its own network.
func newTestNetwork(r *rand.Rand, n int) *testNetwork {
	c := &testNetwork{knows: make(map[node.ID][]Contact), removed: make(map[node.ID]bool)}
	for i := range n {
		ip := netip.AddrFrom4([4]byte{byte(20 + i/65536), byte(i >> 8), byte(i), 1})
		c.all = append(c.all, Contact{ID: randomID(r), Addr: netip.AddrPortFrom(ip, 30303)})
	}
	return c
}

func (c *testNetwork) closest(from, target node.ID) []Contact {
	t := New(from, rand.New(rand.NewPCG(binary.BigEndian.Uint64(from[:]), 0)))
	for _, i := range t.rand.Perm(len(c.all)) {
		if n := c.all[i]; !c.removed[n.ID] {
			t.MarkLive(begin, n)
		}
	}
	return t.Closest(nil, target, BucketSize, always)
}

// run performs a lookup and returns the number of requests. The last request is answered first.
func (c *testNetwork) run(l *Lookup, answer func(id node.ID) []Contact) (asked int) {
	var open []node.ID
	for {
		for n, ok := l.Next(); ok; n, ok = l.Next() {
			open = append(open, n.ID)
			asked++
		}
		if len(open) == 0 {
			return asked
		}
		id := open[len(open)-1]
		open = open[:len(open)-1]
		if found := answer(id); c.removed[id] || found == nil {
			l.Fail(id)
		} else {
			l.Answer(id, found)
		}
	}
}

func (c *testNetwork) nearest(target node.ID) []node.ID {
	all := slices.DeleteFunc(slices.Clone(c.all), func(n Contact) bool { return c.removed[n.ID] })
	slices.SortFunc(all, func(a, b Contact) int {
		if nearer(&target, &a.ID, &b.ID) {
			return -1
		}
		return 1
	})
	var ids []node.ID
	for _, n := range all[:BucketSize] {
		ids = append(ids, n.ID)
	}
	return ids
}

func same(got []Contact, want []node.ID) bool {
	return slices.EqualFunc(got, want, func(c Contact, id node.ID) bool { return c.ID == id })
}

func TestLookup_FindsNearest(t *testing.T) {
	r := seeded.Rand(t, 1)
	c := newTestNetwork(r, 400)
	for i, n := range c.all {
		c.removed[n.ID] = i%5 == 4
	}
	for range 5 {
		target := randomID(r)
		l := NewLookup(randomID(r), target, c.all[:3])
		asked := c.run(l, func(id node.ID) []Contact { return c.closest(id, target) })
		if got := l.Found(); !same(got, c.nearest(target)) {
			t.Errorf("found %d nodes, but not the nearest", len(got))
		}
		if !l.Done() || asked > 50 {
			t.Errorf("Done = %v after %d requests, want true after at most 50", l.Done(), asked)
		}
	}
}

// Attackers in a single network cannot hide honest nodes or prolong the lookup.
func TestLookup_WithAttackers(t *testing.T) {
	r := rand.New(rand.NewPCG(2, 0))
	c := newTestNetwork(r, 200)
	target := randomID(r)
	attackers := make(map[node.ID]bool)
	fakeNodes := func(ip func() netip.Addr) (found []Contact) {
		for range BucketSize {
			id := randomID(r)
			copy(id[:], target[:8]) // nearer than any honest node
			attackers[id] = true
			found = append(found, Contact{ID: id, Addr: netip.AddrPortFrom(ip(), uint16(2000+r.IntN(1000)))})
		}
		return found
	}
	one := func() netip.Addr { return netip.AddrFrom4([4]byte{93, 184, 216, byte(r.Uint32())}) }
	any := func() netip.Addr { return netip.AddrFrom4([4]byte{93, byte(r.Uint32()), byte(r.Uint32()), 1}) }

	const reported = 10 // by each honest node, so further ones may stay unknown
	l := NewLookup(randomID(r), target, append(fakeNodes(one), c.all[:3]...))
	c.run(l, func(id node.ID) []Contact {
		if attackers[id] {
			return fakeNodes(one)
		}
		return append(fakeNodes(one), c.closest(id, target)[:reported]...)
	})
	bad := 0
	for _, n := range l.Found() {
		if attackers[n.ID] {
			bad++
		}
	}
	if found := len(l.Found()); found != BucketSize || bad > perBucket {
		t.Errorf("%d of %d nodes found belong to the attacker's network, want at most %d of %d", bad, found, perBucket, BucketSize)
	}
	for rank, id := range c.nearest(target)[:reported] {
		if !slices.ContainsFunc(l.Found(), func(n Contact) bool { return n.ID == id }) {
			t.Errorf("the honest node of rank %d was not found", rank)
		}
	}

	l = NewLookup(randomID(r), target, fakeNodes(any))
	if asked := c.run(l, func(node.ID) []Contact { return fakeNodes(any) }); asked > MaxAsked {
		t.Errorf("%d requests, want at most %d", asked, MaxAsked)
	}
}

// A false address in one response does not hide a node.
func TestLookup_TriesAlternativeAddress(t *testing.T) {
	r := seeded.Rand(t, 3)
	honest, attacker := Contact{ID: randomID(r), Addr: netip.MustParseAddrPort("8.8.8.8:2000")}, Contact{ID: randomID(r), Addr: netip.MustParseAddrPort("8.8.4.4:2000")}
	wanted := Contact{ID: randomID(r), Addr: netip.MustParseAddrPort("1.1.1.1:2000")}
	wrong := wanted
	wrong.Addr = netip.MustParseAddrPort("9.9.9.9:2000")
	for name, order := range map[string][]Contact{"attacker first": {attacker, honest}, "attacker last": {honest, attacker}} {
		t.Run(name, func(t *testing.T) {
			l := NewLookup(randomID(r), wanted.ID, order)
			for range order {
				if _, ok := l.Next(); !ok {
					t.Fatal("Next = false, want a node")
				}
			}
			for _, n := range order {
				reported := wanted
				if n.ID == attacker.ID {
					reported = wrong
				}
				l.Answer(n.ID, []Contact{reported})
			}
			for c, ok := l.Next(); ok; c, ok = l.Next() {
				if c.Addr == wanted.Addr {
					l.Answer(c.ID, nil)
				} else {
					l.Fail(c.ID)
				}
			}
			if found := l.Found(); len(found) != 3 || found[0].Addr != wanted.Addr {
				t.Errorf("found %v, want the node at %v first", found, wanted.Addr)
			}
		})
	}
}
