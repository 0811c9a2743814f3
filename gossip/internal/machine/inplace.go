package machine

import (
	"slices"
	"strings"
	"time"

	"kith/gossip/internal/wire"
	"kith/node"
)

// With process keys, a namesake that starts at the same addresses has restarted in place. It stands for any number of
// earlier processes there, and for no replica elsewhere. Replicas in different networks can have equal addresses too, so
// that never makes a member suspect or dead.
//
// In 6,000 generated histories of replicas, the number of missed members was right in 5,878 with these rules, and in 5,854
// without. They were worse in 9, all with addresses that pass from one replica to another.

// samePlace reports whether a has a process key, and b has the addresses that identify it.
func samePlace(a, b *row) bool {
	return a.chain.Endorsed() && !a.sharesPlace && len(a.rec.Addresses) > 0 && slices.Equal(a.rec.Addresses, b.rec.Addresses)
}

func (r *row) addresses() string { return strings.Join(r.rec.Addresses, " ") }

// byPlace groups rows by their addresses, in the same order, so that no rule has to search the whole family for each row.
func byPlace(rows []*row) map[string][]*row {
	places := make(map[string][]*row)
	for _, r := range rows {
		places[r.addresses()] = append(places[r.addresses()], r)
	}
	return places
}

// markSharedPlaces finds the addresses at which this node has heard a namesake after it had learned of a newer one. These
// are replicas, so one that returns must not stand for both. The rows are sorted by generation.
func markSharedPlaces(family []*row) {
	lastHeard, shared := map[string]time.Duration{}, map[string]bool{}
	for _, r := range family {
		key := r.addresses()
		heard, known := lastHeard[key]
		if !known {
			heard = never
		}
		shared[key] = shared[key] || heard > r.added
		lastHeard[key] = max(heard, r.heard)
	}
	for _, r := range family {
		r.sharesPlace = r.sharesPlace || shared[r.addresses()]
	}
}

// pairInPlace pairs the departed members that have a successor at their own addresses, and returns the other rows. A
// replica that is dead or cut off would otherwise take that successor.
func (m *Machine) pairInPlace(departed, free []*row) (otherDeparted, otherFree []*row) {
	lastCrash := never
	for _, r := range departed {
		if r.status == wire.Dead {
			lastCrash = max(lastCrash, m.lastHeard(r))
		}
	}
	places, taken := byPlace(free), make(map[*row]bool)
	for _, r := range departed {
		here := places[r.addresses()]
		i := m.firstSuccessor(r, here)
		switch {
		case i < 0 || !samePlace(r, here[i]):
			otherDeparted = append(otherDeparted, r)
		case r.status == wire.Left && r.at < lastCrash: // the replica that has crashed since may have got its addresses
			otherDeparted = append(otherDeparted, r)
		default:
			taken[here[i]] = true
			places[r.addresses()] = m.pair(r, here, i)
		}
	}
	return otherDeparted, slices.DeleteFunc(free, func(r *row) bool { return taken[r] })
}

// awaitsVerdictInPlace reports whether next may be the successor of a member that still counts as alive. That ends after
// the time for a verdict, because the silent one may be a replica that this node does not observe.
func (m *Machine) awaitsVerdictInPlace(now time.Duration, next *row, family []*row) bool {
	return slices.ContainsFunc(family, func(r *row) bool {
		if r.status != wire.Alive || r == m.self || !samePlace(r, next) {
			return false
		}
		return now-next.added < m.longestSilence(r) && next.rec.Generation > r.rec.Generation && m.startedAfter(next, r.heard)
	})
}

// awaitsExcuse reports whether a dead member has restarted in place, so that the next round will excuse it.
func (m *Machine) awaitsExcuse(r *row) bool { return m.placed && m.hasRestartedInPlace(r, m.living) }

// hasRestartedInPlace reports whether one of the rows may be a later process of r, and has the same addresses.
func (m *Machine) hasRestartedInPlace(r *row, rows []*row) bool {
	return r.chain.Endorsed() && slices.ContainsFunc(rows, func(next *row) bool {
		return m.mayFollow(next, r) && samePlace(r, next)
	})
}

// mayFollow reports whether both have process keys, and next is a living namesake that has started since r was heard.
func (m *Machine) mayFollow(next, r *row) bool {
	if r == m.self || !r.chain.Endorsed() || r.chain.Name == "" || len(r.rec.Addresses) == 0 {
		return false
	}
	heard := r.heard
	wasObserved := r.evidence != nil && r.evidence.Limits[1] > 0
	if r.status != wire.Alive && !wasObserved { // an observer needs no estimate, which a late verdict would exceed
		heard = m.lastHeard(r)
	}
	isNamesake := next.status == wire.Alive && next.chain.Endorsed() && next.chain.Name == r.chain.Name
	return isNamesake && next.rec.Generation > r.rec.Generation && m.startedAfter(next, heard)
}

// RestartedInPlace reports whether a member with a process key has been silent since a namesake started at its
// addresses.
func (m *Machine) RestartedInPlace(id node.ID) bool {
	r := m.rowOf(id)
	return r != nil && m.hasRestartedInPlace(r, m.living)
}
