package machine

import (
	"cmp"
	"slices"
	"time"

	"kith/gossip/internal/wire"
)

// An observer receives and acknowledges the heartbeats of its subjects: 1.7 GB a month, however rarely it sends its
// own. So a subject spares an observer with a longer interval, and sends it heartbeats only about that often. Both
// compute this from their tables, like the rings.

// stride returns n if the observer o gets every nth heartbeat of r. Only the slowest minority of the observers is
// spared, so that the others can reach a verdict in the time that the interval of r promises.
func (m *Machine) stride(r, o *row) int {
	n := wantedStride(r.rec, o.rec)
	if n == 1 {
		return 1
	}
	observers := m.observersOf(r)
	slices.SortStableFunc(observers, func(a, b *row) int {
		return cmp.Compare(wantedStride(r.rec, b.rec), wantedStride(r.rec, a.rec))
	})
	if minority := observers[:(len(observers)-1)/2]; slices.Contains(minority, o) {
		return n
	}
	return 1
}

// wantedStride returns how many heartbeats of the subject fit into the interval of the observer. It is 1 unless both
// announce wire.ReachPaces.
func wantedStride(subject, observer *wire.Record) int {
	if subject.Reach&observer.Reach&wire.ReachPaces == 0 || subject.Heartbeat == 0 {
		return 1
	}
	return max(1, int(observer.Heartbeat/subject.Heartbeat))
}

// meanInterval returns the mean interval as if this node received every heartbeat. Operators would otherwise take
// the omitted ones for lost.
func (s *subject) meanInterval() time.Duration {
	return s.win.Mean(&s.rhythm) / time.Duration(s.stride)
}

// votedSinceHeard reports whether the latest news of r is a vote against it.
func (m *Machine) votedSinceHeard(r *row) bool {
	b := m.votes[r.short()]
	return b != nil && b.last > r.heard
}

// updateStride restarts the window of s if it now sends its heartbeats to this node at another interval.
func (m *Machine) updateStride(now time.Duration, s *subject) {
	if s.stride != m.stride(s.row, m.self) {
		fresh := m.newSubject(now, s.row)
		s.stride, s.rhythm, s.win = fresh.stride, fresh.rhythm, fresh.win
	}
}
