package v5_test

import (
	"net/netip"
	"testing"
	"time"

	"kith/crypto"
	"kith/discover/internal/overlay"
	"kith/discover/internal/sim"
	"kith/discover/internal/table"
	"kith/discover/internal/v5"
	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/node"
)

type network struct {
	*sim.Network
	t     testing.TB
	keys  *sim.Keys
	nodes []*member
}

type member struct {
	*v5.Machine
	*sim.Node
	contact table.Contact
	key     *crypto.PrivateKey
}

func (c *network) join(boot ...*member) *member {
	c.t.Helper()
	n := len(c.nodes)
	key, err := crypto.ParseKey(append(make([]byte, 30), byte(n>>8)+1, byte(n)))
	if err != nil {
		c.t.Fatal(err)
	}
	at := netip.AddrPortFrom(netip.AddrFrom4([4]byte{byte(20 + n%100), byte(n), byte(n >> 8), 1}), 30303)
	r := new(node.Record)
	r.SetSeq(1)
	for k, v := range map[string]any{"ip": at.Addr(), "udp": at.Port()} {
		if err := r.Set(k, v); err != nil {
			c.t.Fatal(err)
		}
	}
	if err := r.Sign(key); err != nil {
		c.t.Fatal(err)
	}
	self, err := node.FromRecord(r)
	if err != nil {
		c.t.Fatal(err)
	}
	loop := &overlay.Loop{Self: self}
	m := &member{Machine: v5.New(overlay.New(loop, seeded.Rand(c.t, uint64(n))), key)}
	m.Decode, m.key = c.keys.Decode, key
	m.contact, _ = table.FromRecord(r, func(netip.AddrPort) bool { return true })
	var known []table.Contact
	for _, b := range boot {
		known = append(known, table.Contact{ID: b.contact.ID, Key: b.contact.Key, Addr: b.contact.Addr}) // an enode URL contains no record
	}
	m.Bootstrap(c.Now, known)
	m.Node = c.Add(at, loop)
	c.nodes = append(c.nodes, m)
	return m
}

func (c *network) lookup(from *member, target node.ID) (found []table.Contact) {
	from.Do(func(now time.Time) {
		from.Lookup(now, &overlay.Target{ID: target}, nil, func(_ time.Time, all []table.Contact) { found = all })
	})
	c.Run(5 * time.Second)
	return found
}

// All nodes know only one at the start. Then each looks up another. Requests are sent only once, so
// with losses many lookups fail.
func TestNetwork(t *testing.T) {
	tier.Integration(t)
	const size, lookups = 30, 15
	for name, c := range map[string]struct {
		loss  float64
		least int // lookups that find their target
	}{"no loss": {0, lookups}, "a fifth lost": {0.2, lookups / 4}} {
		t.Run(name, func(t *testing.T) {
			w := &network{Network: sim.New(seeded.Seed(t, 1)), t: t, keys: sim.NewKeys()}
			w.Loss = c.loss
			boot := w.join()
			for range size - 1 {
				w.join(boot)
				w.Run(100 * time.Millisecond)
			}
			w.Run(2 * time.Minute)
			all := 0
			for _, m := range w.nodes {
				_, live := m.Table.Len()
				all += live
				if m.Count.Broken > 0 {
					t.Errorf("Count = %+v, want no broken packets", m.Count)
				}
			}
			if all /= size; all < size/2 {
				t.Errorf("a node knows %d others on average, want %d", all, size/2)
			}
			found := 0
			for i, m := range w.nodes[:lookups] {
				target := w.nodes[(i+size/2)%size].contact.ID
				if all := w.lookup(m, target); len(all) > 0 && all[0].ID == target {
					found++
				}
			}
			t.Logf("%d others known on average, %d of %d found; %d packets, %d bytes", all, found, lookups, w.Packets, w.Bytes)
			if found < c.least {
				t.Errorf("%d of %d lookups found their target, want %d", found, lookups, c.least)
			}
		})
	}
}

// Other nodes join and leave for 12 hours. The state of the remaining nodes does not grow, and they
// still know each other.
func TestNetwork_HalfADay(t *testing.T) {
	tier.Integration(t)
	const size = 8
	w := &network{Network: sim.New(seeded.Seed(t, 1)), t: t, keys: sim.NewKeys()}
	boot := w.join()
	for range size - 1 {
		w.join(boot)
	}
	for range 12 {
		guest := w.join(boot)
		w.Run(30 * time.Minute)
		guest.Remove()
		w.nodes = w.nodes[:size]
		w.Run(30 * time.Minute)
	}
	for _, m := range w.nodes {
		if nodes, live := m.Table.Len(); nodes != live || live != size-1 {
			t.Errorf("a table has %d nodes, %d of them live, want %d", nodes, live, size-1)
		}
		if kept := m.Kept(); kept > 2*size {
			t.Errorf("Kept() = %d, want less", kept)
		}
	}
}

// The others request the new record and return it to third nodes.
func TestNetwork_NewRecordSpreads(t *testing.T) {
	w := &network{Network: sim.New(seeded.Seed(t, 1)), t: t, keys: sim.NewKeys()}
	boot := w.join()
	for range 4 {
		w.join(boot)
	}
	w.Run(time.Minute)
	changed := w.nodes[2]
	r := changed.contact.Record.Clone()
	r.SetSeq(2)
	if err := r.Set("zoo", "open"); err != nil {
		t.Fatal(err)
	}
	if err := r.Sign(changed.key); err != nil {
		t.Fatal(err)
	}
	changed.Machine.Loop.Self.Record = r
	w.Run(20 * time.Minute)
	for _, m := range w.nodes {
		if c, ok := m.Table.Get(changed.contact.ID); m != changed && (!ok || !c.Record.Equal(r)) {
			t.Errorf("a table has the record %v after 20 minutes, want %v", c.Record, r)
		}
	}
}
