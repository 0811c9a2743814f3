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
		x.Machine.touch(x.Machine.self.rec)
	}
	if list, _, whole := x.Machine.Delta(s.Time(x), next); !whole || len(list) != 5 {
		t.Errorf("a late reader gets %d members and whole = %v, want all 5", len(list), whole)
	}
}
