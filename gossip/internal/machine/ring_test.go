package machine

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"kith/gossip/internal/wire"
	"kith/internal/seeded"
)

// before returns the other living members on a ring, starting with the closest one before r.
func (m *Machine) before(k int, r *row) []*row {
	living := slices.Clone(m.living)
	slices.SortFunc(living, func(a, b *row) int { return cmp.Compare(ringKey(k, b.short()), ringKey(k, a.short())) })
	at := slices.Index(living, r)
	return append(living[at+1:], living[:at]...)
}

func sorted(rows []*row) []*row {
	return slices.Compact(slices.SortedFunc(slices.Values(rows), func(a, b *row) int { return cmp.Compare(a.short(), b.short()) }))
}

// On each of five rings, the closest living member before a node observes it, and the three before
// it may vote. In small clusters all do.
func TestObserversOf(t *testing.T) {
	for _, n := range []int{2, 6, 7, 8, 9, 50} {
		s := newCluster(t, n+3)
		m := s.Nodes[1].Machine
		for i := n; i < n+3; i++ {
			r := s.row(1, i)
			m.set(r, r.rec, r.inc, wire.Dead, nil, s.Now)
		}
		for i := range n {
			r := s.row(1, i)
			var observers, voters []*row
			for k := range 5 {
				all := m.before(k, r)
				voters = append(voters, all[:min(3, n-1)]...)
				if i := slices.IndexFunc(all, func(o *row) bool { return !slices.Contains(observers, o) }); i >= 0 {
					observers = append(observers, all[i])
				}
			}
			voters = append(voters, observers...)
			if n <= 8 {
				voters = m.before(0, r)
			}
			got := m.observersOf(r)
			if !slices.Equal(sorted(got), sorted(observers)) || len(got) != len(sorted(got)) {
				t.Errorf("n=%d: n%d is observed by %v, want %v", n, i, indices(s, got), indices(s, sorted(observers)))
			}
			for _, o := range m.living {
				if o != r && m.mayObserve(o, r) != slices.Contains(voters, o) {
					t.Errorf("n=%d: %s may vote on n%d: %v", n, o.rec.Name, i, m.mayObserve(o, r))
				}
			}
		}
	}
}

// A member that has died or left may have voted just before, so it may vote where it would if it were alive.
func TestMayObserve_DepartedMembers(t *testing.T) {
	s := newCluster(t, 50)
	m := s.Nodes[0].Machine
	for i := 1; i < 50; i++ {
		voter, want := s.row(0, i), map[*row]bool{}
		for _, r := range m.living {
			for k := range K {
				want[r] = want[r] || slices.Contains(m.before(k, r)[:slack+1], voter)
			}
		}
		m.set(voter, voter.rec, voter.inc, wire.Left, nil, s.Now)
		for _, r := range m.living {
			if got := m.mayObserve(voter, r); got != want[r] {
				t.Errorf("n%d has left, and may vote on %s: %v, want %v", i, r.rec.Name, got, want[r])
			}
		}
		m.set(voter, voter.rec, voter.inc, wire.Alive, nil, s.Now)
	}
}

// Departed members are remembered for a day. If walks passed them, each join would cost more than the one before.
func TestWalk_VisitsOnlyTheLiving(t *testing.T) {
	s := newCluster(t, 12)
	m := s.Nodes[0].Machine
	for i, changes := range [][]wire.Status{{wire.Left}, {wire.Dead}, {wire.Dead, wire.Alive}, {wire.Dead, wire.Alive, wire.Left}} {
		for _, status := range changes {
			r := s.row(0, 1+i)
			m.set(r, r.rec, r.inc, status, nil, s.Now)
		}
	}
	for _, from := range m.rows {
		for k := range K {
			want := slices.DeleteFunc(slices.Clone(m.living), func(o *row) bool { return o == from })
			slices.SortFunc(want, func(a, b *row) int { return cmp.Compare(distance(k, from, a), distance(k, from, b)) })
			for _, step := range []int{1, -1} {
				var got []*row
				m.walk(k, from, step, func(o *row) bool {
					got = append(got, o)
					return true
				})
				if !slices.Equal(got, want) {
					t.Errorf("walk(%d, %s, %d) visits %v, want %v", k, from.rec.Name, step, indices(s, got), indices(s, want))
				}
				slices.Reverse(want)
			}
		}
	}
}

func TestRingKey_IsReversible(t *testing.T) {
	for k := range K {
		for _, short := range []uint64{0, 1, 1 << 63, 0x0123456789abcdef} {
			if got := shortAt(k, ringKey(k, short)); got != short {
				t.Errorf("the key of %x on ring %d belongs to %x", short, k, got)
			}
		}
	}
}

// Each member has five observers, or all others, even if the same node comes before it on several
// rings. One vote is never enough.
func TestObserversOf_SmallClusters(t *testing.T) {
	seeded.Vary(t)
	for n := 2; n <= 12; n++ {
		for seed := range uint64(30) {
			s := newSim(t, seed, n, fastConfig())
			s.BootAll()
			m := s.Nodes[0].Machine
			for j := range n {
				if got := len(m.observersOf(s.row(0, j))); got != min(K, n-1) {
					t.Fatalf("n=%d, seed %d: n%d has %d observers, want %d", n, seed, j, got, min(K, n-1))
				}
			}
		}
	}
}

func TestObserversOf_OneNeverVotes(t *testing.T) {
	seeded.Vary(t)
	for seed := range uint64(12) {
		const j = 3
		s := newSim(t, seed, 7+int(seed%6), fastConfig())
		s.BootAll()
		s.Run(20 * time.Second)
		silent := s.Nodes[0].Machine.observersOf(s.row(0, j))[0]
		s.ByID[silent.rec.ID].Machine.cfg.Threshold = 1e9
		s.Crash(j, seed%2 == 0)
		s.within(20*time.Second, "the death is known to the others", func() bool {
			dead, of := s.heldDead(j)
			return dead >= of-1
		})
	}
}
