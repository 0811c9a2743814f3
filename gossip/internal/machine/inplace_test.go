package machine

import (
	"slices"
	"testing"
	"time"

	"kith/gossip/internal/wire"
)

// A replica is a process of the member web, as one of its observers sees it. Times are in seconds.
type replica struct {
	address            string
	status             wire.Status
	added, heard, left int
}

func (p replica) row(m *Machine) *row {
	at := func(seconds int) time.Duration { return m.self.added + time.Duration(seconds)*time.Second }
	return &row{
		rec:   &wire.Record{Generation: m.self.rec.Generation + uint64(1000*p.added), Addresses: []string{p.address}},
		chain: &wire.Chain{Name: "web", Sequence: 1}, status: p.status, added: at(p.added), heard: at(p.heard), at: at(p.left),
	}
}

func TestPairNamesakes_Replicas(t *testing.T) {
	const alive, dead, left = wire.Alive, wire.Dead, wire.Left
	for name, c := range map[string]struct {
		family  []replica
		now     int
		missed  []int // indices
		pending bool
	}{
		"a dies, b dies, and a returns": {
			[]replica{{"a", dead, 1, 500, 505}, {"b", dead, 2, 510, 515}, {"a", alive, 520, 521, 0}}, 521, []int{1}, false,
		},
		"b dies, and a restarts before its verdict": {
			[]replica{{"a", alive, 1, 510, 0}, {"b", dead, 2, 500, 505}, {"a", alive, 511, 512, 0}}, 512, []int{1}, true,
		},
		"b returns with the address of a replica that this node does not hear": {
			[]replica{{"a", alive, 1, 1, 0}, {"b", dead, 2, 500, 505}, {"a", alive, 511, 600, 0}}, 600, nil, false,
		},
		"b returns with the address of a replica that this node hears": {
			[]replica{{"a", alive, 1, 512, 0}, {"b", dead, 2, 500, 505}, {"a", alive, 511, 512, 0}}, 512, nil, false,
		},
		"b returns with the address of a replica that has left before": {
			[]replica{{"a", left, 1, 100, 100}, {"b", dead, 2, 500, 505}, {"a", alive, 510, 511, 0}}, 511, nil, false,
		},
		"b is cut off, and a restarts cleanly": {
			[]replica{{"a", left, 1, 501, 501}, {"b", dead, 2, 500, 505}, {"a", alive, 502, 505, 0}}, 505, []int{1}, false,
		},
		"two with equal addresses die, and the older is replaced": {
			[]replica{{"a", dead, 1, 500, 506}, {"a", dead, 2, 500, 505}, {"a", alive, 510, 511, 0}}, 511, []int{1}, false,
		},
		"two with equal addresses die, and the newer is replaced": {
			[]replica{{"a", dead, 1, 500, 505}, {"a", dead, 2, 500, 506}, {"a", alive, 510, 511, 0}}, 511, []int{0}, false,
		},
		"two with equal addresses die, and one of them twice": {
			[]replica{{"a", dead, 1, 500, 505}, {"a", dead, 2, 510, 515}, {"a", dead, 520, 521, 526}, {"a", alive, 530, 531, 0}},
			531,
			[]int{0},
			false,
		},
		"b dies, and a crashes again and again": {
			[]replica{
				{"a", dead, 1, 510, 530},
				{"b", dead, 2, 500, 505},
				{"a", dead, 511, 512, 520},
				{"a", dead, 513, 514, 525},
				{"a", alive, 515, 530, 0},
			}, 530, []int{1}, false,
		},
	} {
		s, _, _ := clusterWithObservers(t)
		m := s.Nodes[0].Machine
		var family []*row
		for _, p := range c.family {
			family = append(family, p.row(m))
		}
		m.placed = false
		m.pairNamesakes(m.self.added+time.Duration(c.now)*time.Second, slices.Clone(family))
		var missed []int
		for i, r := range family {
			if r.status == wire.Dead && !r.excused && !m.hasRestartedInPlace(r, family) {
				missed = append(missed, i)
			}
		}
		if !slices.Equal(missed, c.missed) || m.placed != c.pending {
			t.Errorf("%s: missed %v, pending %t; want %v, %t", name, missed, m.placed, c.missed, c.pending)
		}
	}
}
