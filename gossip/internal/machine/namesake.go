package machine

import (
	"cmp"
	"maps"
	"slices"
	"sort"
	"time"

	"kith/gossip/internal/wire"
)

// A member that restarts with a new key has a new id, so its old row stays dead. That row is excused by a namesake: a
// member with the same certified name that has started after the dead one was last heard. Each namesake excuses one
// row, so a replica that stays dead is still reported beside those that share its name.

// clockSlack is how far the clock of a namesake may be behind that of this node.
const clockSlack = time.Minute

// slowestVerdict is in units of the silence at which an observer is sure, about 8 s by default. If many members fail
// together, the last verdict comes 30 s after the first. Congestion adds up to 40 s.
const slowestVerdict = 10

func (r *row) replaced() bool { return r.excused && !r.ephemeral() }

// family returns the name under which namesakes are found, or "" if r has none. A row from a Mark has only its
// announced name, which is shortened.
func (r *row) family() string {
	switch {
	case r.chain == nil:
		return r.rec.Name
	case r.guest() || r.ephemeral():
		return ""
	}
	return r.chain.Name[:min(len(r.chain.Name), wire.MaxName)]
}

// excuseReplaced runs in each round. It visits all members only after a change, and only while one is missed.
func (m *Machine) excuseReplaced(now time.Duration) {
	if !m.placed {
		return
	}
	m.placed = false
	families := make(map[string][]*row)
	for _, r := range m.dead {
		if name := r.family(); name != "" && !r.excused && now-r.at <= rememberFor {
			families[name] = nil
		}
	}
	if len(families) == 0 {
		return
	}
	for _, r := range slices.Concat(m.living, m.dead, m.faded, m.left) {
		if family, ok := families[r.family()]; ok {
			families[r.family()] = append(family, r)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(families)) {
		m.pairNamesakes(now, families[name])
	}
}

// pairNamesakes gives each departed member, the latest first, the first namesake that has started since. Members that
// have left take part, so that the orderly restart of one replica does not excuse another.
func (m *Machine) pairNamesakes(now time.Duration, family []*row) {
	departed := slices.DeleteFunc(slices.Clone(family), func(r *row) bool { return r.status == wire.Alive || r.excused })
	slices.SortStableFunc(departed, func(a, b *row) int { return cmp.Compare(b.at, a.at) })
	slices.SortStableFunc(family, func(a, b *row) int { return cmp.Compare(a.rec.Generation, b.rec.Generation) })
	free := slices.DeleteFunc(slices.Clone(family), func(r *row) bool { return r.hasExcused || r.chain == nil })
	markSharedPlaces(family)
	departed, free = m.pairInPlace(departed, free)
	living := byPlace(slices.DeleteFunc(slices.Clone(family), func(r *row) bool { return r.status != wire.Alive }))
	for _, r := range departed {
		i := m.firstSuccessor(r, free)
		for i >= 0 && m.awaitsVerdictInPlace(now, free[i], living[free[i].addresses()]) {
			m.placed = true // the next round checks again
			free = slices.Delete(free, i, i+1)
			i = m.firstSuccessor(r, free)
		}
		switch {
		case i >= 0:
			free = m.pair(r, free, i)
		case r.status == wire.Dead && m.hasRestartedInPlace(r, living[r.addresses()]):
			// Its successor may have excused an earlier process, whose own was unknown then, or came from a Mark.
			m.excuse(r)
		}
	}
}

// pair makes free[i] the successor of r, and returns the other rows.
func (m *Machine) pair(r *row, free []*row, i int) []*row {
	if r.status == wire.Dead {
		free[i].hasExcused = true
		m.excuse(r)
	}
	return slices.Delete(free, i, i+1)
}

func (m *Machine) excuse(r *row) {
	r.excused = true
	m.vacancies = append(m.vacancies, &vacancy{row: r})
	m.touch(r)
}

// firstSuccessor returns the index of the first row that can have replaced r, or -1. The rows are sorted by generation.
func (m *Machine) firstSuccessor(r *row, rows []*row) int {
	heard := m.lastHeard(r)
	first := sort.Search(len(rows), func(i int) bool {
		return rows[i].rec.Generation > r.rec.Generation && m.claimsStartAfter(rows[i], heard)
	})
	for i, next := range rows[first:] {
		if m.startedAfter(next, heard) && (r.chain == nil || r.chain.Name == next.chain.Name) {
			return first + i
		}
	}
	return -1
}

// lastHeard returns when a departed member was still running. Only its observers know that exactly. The others
// choose an early time, because the observers report a death that these excuse by mistake.
func (m *Machine) lastHeard(r *row) time.Duration {
	if r.status == wire.Left {
		return r.at
	}
	return max(r.heard, r.at-m.longestSilence(r))
}

// longestSilence returns how long the verdict on a member that has failed may take.
func (m *Machine) longestSilence(r *row) time.Duration {
	silence := slowestVerdict * m.cfg.Threshold * float64(max(r.rec.Heartbeat, m.cfg.Heartbeat))
	return time.Duration(min(silence, float64(rememberFor)))
}

// startedAfter relies on when this node has learned of a member, which needs no common clock. The generation, a time
// in milliseconds, exposes an old member of which it has learned late: at its own start, or after a partition.
func (m *Machine) startedAfter(r *row, t time.Duration) bool {
	return r.added >= t && m.claimsStartAfter(r, t)
}

// claimsStartAfter reports whether the generation of r fits a start after t.
func (m *Machine) claimsStartAfter(r *row, t time.Duration) bool {
	sinceOwnStart := (float64(r.rec.Generation) - float64(m.self.rec.Generation)) * float64(time.Millisecond)
	return sinceOwnStart >= float64(t-m.self.added-clockSlack)
}
