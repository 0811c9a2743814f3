package machine

import (
	"math"
	"slices"
	"time"

	"kith/gossip/internal/wire"
)

// K is the number of rings, and so of observers of each member. With up to K+1 members, all observe
// each other.
const K = 5

// Rings order the living members by K different hashes of their short ids, so every node computes the same orders
// from its table. The others are left out, because a day of short jobs leaves thousands for each living member.
type rings struct {
	order    [K][]uint64 // for each ring, the sorted positions of the members, from which shortAt recovers their ids
	unsorted []uint64    // short ids of rows not yet in order
}

var salts = [K]uint64{mix(1), mix(2), mix(3), mix(4), mix(5)}

// ringKey returns the position of a member on ring k.
func ringKey(k int, short uint64) uint64 { return mix(short ^ salts[k]) }

func shortAt(k int, key uint64) uint64 { return unmix(key) ^ salts[k] }

// distance returns how far it is forward on ring k from a to b.
func distance(k int, a, b *row) uint64 { return ringKey(k, b.short()) - ringKey(k, a.short()) }

// isLink reports whether r counts on the rings.
func (r *row) isLink() bool { return r.status == wire.Alive && !r.bypassed }

// observersOf returns the members that observe r and vote on it: on each ring the closest living
// member before r that is not in the list yet. So there are always K of them, or all other members.
func (m *Machine) observersOf(r *row) []*row { return m.appendObservers(make([]*row, 0, K), r) }

func (m *Machine) appendObservers(buf []*row, r *row) []*row {
	buf = buf[:0]
	for k := range K {
		m.walk(k, r, -1, func(o *row) bool {
			if !o.isLink() || slices.Contains(buf, o) {
				return true
			}
			buf = append(buf, o)
			return false
		})
	}
	return buf
}

// findSubjects returns the members that this node observes. On each ring they are among the next K
// living members.
func (m *Machine) findSubjects() (list []*row) {
	for k := range K {
		living := 0
		m.walk(k, m.self, 1, func(o *row) bool {
			if o.isLink() {
				living++
				if !slices.Contains(list, o) && slices.Contains(m.observersOf(o), m.self) {
					list = append(list, o)
				}
			}
			return living < K
		})
	}
	return list
}

// mayObserve reports whether voter is an observer of r, or was one a moment ago, and has valid
// certificates. Then its vote counts in a received verdict; to reach a verdict itself, a node
// counts only its current observersOf.
func (m *Machine) mayObserve(voter, r *row) bool {
	if voter.lapsed || m.lacksChain(voter) {
		return false
	}
	if len(m.living) <= K+1+slack {
		return voter != r
	}
	if m.eligible.of != r || m.eligible.version != m.version {
		m.fillEligible(r)
	}
	for k, farthest := range m.eligible.farthest {
		if voter != r && distance(k, voter, r) <= farthest {
			return true
		}
	}
	return slices.Contains(m.eligible.observers, voter)
}

// slack is how many recent deaths or joins, known to a voter already, a table may lack on each ring
// without rejecting valid votes.
const slack = 2

// eligibleVoters caches which members may observe one member, because a verdict asks for each
// voter.
type eligibleVoters struct {
	of        *row
	version   uint64 // table.version
	observers []*row
	farthest  [K]uint64 // the distance up to which others may vote too, whether they are alive or not
}

func (m *Machine) fillEligible(r *row) {
	m.eligible = eligibleVoters{of: r, version: m.version, observers: m.appendObservers(m.eligible.observers, r)}
	for k := range K {
		m.eligible.farthest[k] = math.MaxUint64
		living := 0
		m.walk(k, r, -1, func(o *row) bool {
			if o.isLink() {
				living++
			}
			if living > slack {
				m.eligible.farthest[k] = distance(k, o, r)
			}
			return living <= slack
		})
	}
}

// refresh updates the observers and subjects if the set of living members has changed.
func (m *Machine) refresh(now time.Duration) {
	if !m.dirty {
		return
	}
	m.dirty = false
	m.observers = m.appendObservers(m.observers, m.self)
	before := m.subjects
	m.subjects = make([]*subject, 0, K)
	for _, s := range before {
		s.row.subject = nil
	}
	for _, r := range m.withAdopted(append(m.findSubjects(), bypassedAmong(before)...)) {
		r.subject = m.subjectFor(now, r, before)
		m.subjects = append(m.subjects, r.subject)
	}
}

// subjectFor returns the subject for r: the existing one or a new one.
func (m *Machine) subjectFor(now time.Duration, r *row, present []*subject) *subject {
	for _, s := range present {
		if s.row == r {
			return s
		}
	}
	return m.newSubject(now, r)
}

// walk visits the other living members on ring k, starting next to r, until visit returns false. step is 1
// or -1. r need not be alive.
func (m *Machine) walk(k int, r *row, step int, visit func(*row) (more bool)) {
	m.rings.sortNew()
	order := m.rings.order[k]
	at, onRing := m.rings.find(k, r.short())
	others := len(order)
	switch {
	case onRing:
		others--
	case step > 0:
		at-- // find has returned the member after r
	}
	for range others {
		at = (at + step + len(order)) % len(order)
		if !visit(m.rows[shortAt(k, order[at])]) {
			return
		}
	}
}

func (g *rings) add(r *row) { g.unsorted = append(g.unsorted, r.short()) }

// remove does not call sortNew, because a table with many departed members would be sorted for each of them.
func (g *rings) remove(r *row) {
	if i := slices.Index(g.unsorted, r.short()); i >= 0 {
		g.unsorted = slices.Delete(g.unsorted, i, i+1)
		return
	}
	for k, order := range g.order {
		at, _ := g.find(k, r.short())
		g.order[k] = slices.Delete(order, at, at+1)
	}
}

// maxInserted is the number of new rows up to which a ring is not sorted again.
const maxInserted = 8

// sortNew inserts a few new rows one by one, and sorts everything for many.
func (g *rings) sortNew() {
	if len(g.unsorted) == 0 {
		return
	}
	few := len(g.unsorted) <= maxInserted
	for k := range g.order {
		g.order[k] = slices.Grow(g.order[k], len(g.unsorted))
		for _, short := range g.unsorted {
			if few {
				at, _ := g.find(k, short)
				g.order[k] = slices.Insert(g.order[k], at, ringKey(k, short))
			} else {
				g.order[k] = append(g.order[k], ringKey(k, short))
			}
		}
		if !few {
			slices.Sort(g.order[k])
		}
	}
	g.unsorted = nil
}

func (g *rings) find(k int, short uint64) (at int, found bool) {
	return slices.BinarySearch(g.order[k], ringKey(k, short))
}
