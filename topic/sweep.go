package topic

import (
	"container/heap"
	"maps"
	"time"

	"kith/internal/ring"
)

const (
	sweepEvery = time.Second
	// restAfter is when an unused stream of an open network closes its sendStreams, and a topic leaves Stats.
	restAfter = 10 * time.Minute
	// absentFor is how long a stream is kept for a member that may return.
	absentFor = 24 * time.Hour
)

// An agenda is a heap of the streams that sweep has to visit. A stream is in it only after a change or before a
// timeout: a visit to each of 50,000 idle streams every second took a large part of a core.
type agenda []*stream

func (a agenda) Len() int           { return len(a) }
func (a agenda) Less(i, j int) bool { return a[i].visit < a[j].visit }

func (a agenda) Swap(i, j int) {
	a[i], a[j] = a[j], a[i]
	a[i].place, a[j].place = i, j
}

func (a *agenda) Push(v any) {
	s := v.(*stream)
	s.place = len(*a)
	*a = append(*a, s)
}

func (a *agenda) Pop() any {
	last := len(*a) - 1
	s := (*a)[last]
	(*a)[last] = nil
	*a = (*a)[:last]
	s.visit = 0
	return s
}

// visitAfter makes the first sweep after a time visit a stream, unless an earlier one does.
func (m *machine) visitAfter(s *stream, at time.Duration) {
	switch {
	case s.visit == 0:
		s.visit = at
		heap.Push(&m.agenda, s)
	case at < s.visit:
		s.visit = at
		heap.Fix(&m.agenda, s.place)
	}
}

// touch makes the next sweep visit a stream that has changed.
func (m *machine) touch(s *stream) { m.visitAfter(s, max(m.sweptAt, 1)) }

func (m *machine) touchAll() {
	for _, s := range m.numbered {
		m.touch(s)
	}
}

// isPast reports whether a timeout of a stream has expired. If not, sweep visits the stream when it has.
func (m *machine) isPast(s *stream, at, now time.Duration) bool {
	if now <= at {
		m.visitAfter(s, at)
	}
	return now > at
}

func (m *machine) sweep(now time.Duration) {
	crowded := len(m.numbered) > crowdedAt
	if crowded && !m.crowded {
		m.touchAll()
	}
	m.crowded = crowded
	if !m.lacksRoom() {
		m.lackingSince = 0
	}
	m.sweptAt = now // what a visit touches waits for the next sweep
	m.peak = max(m.peak, len(m.numbered))
	for len(m.agenda) > 0 && m.agenda[0].visit < now {
		m.visit(heap.Pop(&m.agenda).(*stream), now)
	}
	if !m.open {
		m.sweepPeers(now)
		m.sweepCheckpoints(now)
	}
	m.sweepTopics(now)
	if len(m.numbered) < m.peak/4 {
		m.compact()
	}
}

func (m *machine) visit(s *stream, now time.Duration) {
	m.expire(s, now)
	switch {
	case m.open:
		if m.isPast(s, s.last+restAfter, now) {
			m.withdraw(s, now)
		}
		if s.isRead() && m.isObsoleteInOpen(s, now) {
			m.forget(s, now)
		}
	case s.own:
		s.probe()
		m.retireIfIdle(s, now)
	default:
		m.checkPublisher(s, now)
		if m.isObsolete(s, now) {
			m.forget(s, now)
		}
	}
}

// isObsoleteInOpen keeps positions as long as possible, because no node of an open network knows that all others
// have finished with a stream.
func (m *machine) isObsoleteInOpen(s *stream, now time.Duration) bool {
	switch {
	case s.own:
		return m.crowded && len(s.entries) == 0
	case s.next == 0:
		return m.isPast(s, s.last+penalty, now)
	}
	return m.crowded && m.isPast(s, s.last+2*maxSkew+time.Minute, now) // until then, a batch could be replayed
}

// isIdle reports whether the log of a stream in a cluster is no longer needed. A stuck reader keeps it only while
// that takes no room from the others.
func (m *machine) isIdle(s *stream, now time.Duration) bool {
	return m.isPast(s, s.last+retention, now) && (m.crowded || s.isRead())
}

// isObsolete reports whether the position in a stream of another member is no longer needed. If the publisher opens
// the stream again after that, it reports messages as lost that were delivered.
func (m *machine) isObsolete(s *stream, now time.Duration) bool {
	p := s.publisher
	switch {
	case len(s.recvStreams) > 0 || !m.isIdle(s, now):
		return false
	case m.crowded || p.superseded:
		return true
	case s.closedAt != 0: // a publisher that is closing repeats the end on a new session
		return m.isPast(s, s.closedAt+closeTimeout, now)
	case len(p.links) > 0: // on which it would have opened the stream, had it not closed it during an outage
		l := p.links[len(p.links)-1]
		return m.rules.MayPublish(l.id.member(), s.name) && m.isPast(s, l.since+retention, now)
	}
	return !p.alive && m.isPast(s, s.last+absentFor, now)
}

// compact releases the memory of maps, which never shrink by themselves.
func (m *machine) compact() {
	m.peak = len(m.numbered)
	m.agenda = append(agenda(nil), m.agenda...)
	compactMap(&m.numbered)
	compactMap(&m.streams)
	compactMap(&m.own)
	compactMap(&m.topics)
	compactMap(&m.roots)
	compactMap(&m.pending)
	for _, p := range m.peers {
		compactMap(&p.streams)
	}
	for _, l := range m.links {
		compactMap(&l.sendStreams)
		compactMap(&l.recvStreams)
		compactMap(&l.awaited)
	}
	for _, subs := range m.subs.values {
		for _, sub := range subs {
			compactMap(&sub.cursors)
		}
	}
}

func compactMap[K comparable, V any](m *map[K]V) { *m = maps.Collect(maps.All(*m)) }

// trim releases the memory that a burst has left in an empty queue.
func trim[T any](q *ring.Queue[T]) {
	if q.Len() == 0 && q.Cap() > 256 {
		*q = ring.Queue[T]{}
	}
}
