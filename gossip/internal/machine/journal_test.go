package machine

import (
	"maps"
	"testing"
	"time"

	"kith/gossip/internal/event"
	"kith/gossip/internal/wire"
	"kith/node"
)

func TestDelta_FollowsMembers(t *testing.T) {
	type entry struct {
		record *wire.Record
		state  event.State
	}
	apply := func(to map[node.ID]entry, list []Member) map[node.ID]entry {
		for _, v := range list {
			to[v.Record.ID] = entry{v.Record, v.State}
		}
		maps.DeleteFunc(to, func(_ node.ID, e entry) bool { return e.state == event.Unknown })
		return to
	}
	s := newCluster(t, 6)
	x := s.Nodes[0]
	list, next, _ := x.Machine.Delta(s.Time(x), 0)
	known := apply(map[node.ID]entry{}, list)
	s.Crash(1, false)
	changes := 0
	for range 200 {
		s.Run(time.Second / 2)
		list, next, _ = x.Machine.Delta(s.Time(x), next)
		changes += len(list)
		if want := apply(map[node.ID]entry{}, x.Machine.Members(s.Time(x))); !maps.Equal(apply(known, list), want) {
			t.Fatalf("at %v the deltas give %v, want %v", s.Now, known, want)
		}
	}
	if changes > 4 || len(known) != 5 {
		t.Errorf("%d changes leave %d members, want at most 4 (suspect twice, dead, unlisted) and 5", changes, len(known))
	}
	if v, ok := x.Machine.LastKnown(s.Time(x), s.Nodes[1].ID); !ok || v.State != event.Dead {
		t.Errorf("LastKnown = %v, %v, want dead", v.State, ok)
	}

	for range journalSize + 1 {
		x.Machine.touch(x.Machine.self)
	}
	if list, _, whole := x.Machine.Delta(s.Time(x), next); !whole || len(list) != 5 {
		t.Errorf("a late reader gets %d members and whole = %v, want all 5", len(list), whole)
	}
}

func TestDelta_FormerGuestKeepsItsCertifiedName(t *testing.T) {
	for _, expelled := range []bool{false, true} {
		s := newCluster(t, 4)
		x := s.Nodes[0]
		m := x.Machine
		r := m.rows[wire.Short(s.Nodes[1].ID)]
		chain, err := wire.NewChain(r.rec.ID, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		_, next, _ := m.Delta(s.Time(x), 0)
		m.set(r, r.rec, r.inc, wire.Left, nil, s.Time(x))
		chain.Guest, chain.GuestName = true, "visitor"
		m.setChain(r, chain)
		later := s.Time(x) + m.cfg.Grace + time.Second
		if expelled {
			m.expel(later, r, true)
		} else {
			m.collect(later)
		}
		list, _, _ := m.Delta(later, next)
		if len(list) != 1 {
			t.Fatalf("Delta has %d members, want 1", len(list))
		}
		if v := list[0]; v.State != event.Unknown || !v.Guest || v.Record.Name != "visitor" {
			t.Errorf("expelled = %v: %q is %v with Guest = %v, want the unknown guest visitor", expelled, v.Record.Name, v.State, v.Guest)
		}
	}
}
