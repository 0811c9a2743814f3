package mesh

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"kith/internal/seeded"
	"kith/node"
)

// After any joins and departures, the lists that the relay sends make each member choose the next one.
func TestRendezvous_ClosesRing(t *testing.T) {
	rng := seeded.Rand(t, 1)
	room, relay, now := swarmOf("room"), node.ID{255}, time.Now()
	var r rendezvous
	members := make(map[node.ID]*topology)
	for range 300 {
		now = now.Add(lastPause)
		if id := (node.ID{byte(1 + rng.IntN(60))}); members[id] == nil {
			top := newTopology(id, 10, 3)
			top.swarms[room] = &swarm{relays: []node.ID{relay}, listed: make(map[node.ID][]node.ID)}
			members[id] = &top
			r.set(id, netip.AddrFrom4([4]byte{192, 0, 2, id[0]}), []swarmID{room, room}, nil)
		} else {
			delete(members, id)
			r.remove(id)
			for _, top := range members {
				top.lost(id, now)
			}
		}
		ring := r.rings[room]
		for i, m := range ring {
			top := members[m.id]
			for _, list := range r.takeLists(m.id) {
				top.setMembers(room, relay, list.members)
			}
			top.plan(now, nil, 0)
			if got, want := top.swarms[room].next, ring[(i+1)%len(ring)].id; got != want && len(ring) > 1 {
				t.Fatalf("member %d has chosen %d, want %d", m.id[0], got[0], want[0])
			}
		}
	}
	for id := range members {
		r.remove(id)
	}
	if len(r.members)+len(r.rings) > 0 {
		t.Errorf("the relay keeps %+v without members", r)
	}
}

func TestRendezvous_ManyKeysCountOnce(t *testing.T) {
	var r rendezvous
	for i := range byte(100) {
		from := netip.AddrFrom4([4]byte{192, 0, 2, i})
		if i < 64 {
			from = netip.AddrFrom16([16]byte{0x20, 0x01, 0x0d, 0xb8, 15: i})
		}
		r.set(node.ID{i}, from, []swarmID{{1}}, nil)
	}
	first := r.takeLists(node.ID{99})[0].members[:maxChosen]
	if theirs := slices.DeleteFunc(first, func(id node.ID) bool { return id[0] >= 64 }); len(theirs) > 1 {
		t.Errorf("%d of the first members are in one /64, want at most 1", len(theirs))
	}
}
