package shed

import (
	"math/bits"
	"time"

	"kith/internal/ring"
)

// Tick is the interval at which to call [Queue.Expire].
const Tick = 10 * time.Millisecond

// keptEntries limits the memory of an empty lane, because a peer could fill one lane after the other.
const keptEntries = 1024

// A Queue holds waiting requests, and returns them as far as the limits allow. Requests with similar timeouts share
// a lane and keep their order. Lanes take turns, because the backlog of a batch job can exceed the timeout of others.
//
// Its user bounds its length. The zero Queue is empty. It is not safe for concurrent use.
type Queue[T any] struct {
	// NoLimit turns the inferred limit off, so that only the queue rule applies.
	NoLimit bool

	lanes  []*lane[T] // one for each class in use
	length int
	turns  uint64
}

// classOf returns the class of the lane for a timeout. The boundaries are powers of two milliseconds,
// which are just above popular timeouts.
func classOf(timeout time.Duration) int {
	if timeout == 0 {
		return 0
	}
	return 1 + bits.Len64(uint64(timeout.Milliseconds()))
}

func (q *Queue[T]) lane(timeout time.Duration, quick bool) *lane[T] {
	class := classOf(timeout)
	for _, l := range q.lanes {
		if l.waiting.Len() == 0 && l.waiting.Cap() > keptEntries {
			l.waiting = ring.Queue[entry[T]]{}
		}
		if l.class == class && l.quick == quick {
			return l
		}
	}
	l := &lane[T]{class: class, quick: quick}
	q.lanes = append(q.lanes, l)
	return l
}

// Len returns the number of waiting requests.
func (q *Queue[T]) Len() int { return q.length }

// Push adds a request. If timeout is 0, it has no deadline, and is neither limited nor rejected. trip is the part of
// the timeout that the network needs.
func (q *Queue[T]) Push(v T, now, timeout, trip time.Duration) {
	q.push(v, newArrival(now, timeout, trip, false))
}

// PushQuick is Push for a request that is known not to wait where others do. Such requests have lanes of their own,
// so that they neither prevent a limit for the others nor suffer from it.
func (q *Queue[T]) PushQuick(v T, now, timeout, trip time.Duration) {
	q.push(v, newArrival(now, timeout, trip, true))
}

func (q *Queue[T]) push(v T, a arrival) {
	q.length++
	q.lane(a.timeout+a.trip, a.quick).push(entry[T]{value: v, arrival: a})
}

// TryStart starts a request with a deadline that needs no worker, so that only the limit of its lane can delay it.
// If the result is true, the caller runs it and then calls Done. Otherwise it calls Push or PushQuick.
func (q *Queue[T]) TryStart(now, timeout, trip time.Duration, quick bool) (Ticket, bool) {
	l := q.lane(timeout, quick)
	l.limiter.expire(now)
	othersFirst := l.limiter.active() && l.waiting.Len() > 0
	if othersFirst || l.limiter.full() {
		return Ticket{}, false
	}
	return l.limiter.start(now, newArrival(now, timeout, trip, quick)), true
}

// Ready reports whether Pop may be called.
func (q *Queue[T]) Ready() bool { return q.next() != nil }

// A share decides when a lane has its turn.
type share struct {
	running  int    // requests between Pop and Done
	lastTurn uint64 // Queue.turns at the start of the latest
}

// precedes prefers the lane that occupies fewer places. If lanes only alternated, a batch whose requests take ten
// times as long would occupy ten of eleven places.
func (s share) precedes(other share) bool {
	if s.running != other.running {
		return s.running < other.running
	}
	return s.lastTurn < other.lastTurn
}

// next returns the lane whose turn it is, or nil.
func (q *Queue[T]) next() (best *lane[T]) {
	for _, l := range q.lanes {
		if l.waiting.Len() == 0 || l.limited() {
			continue
		}
		if best == nil || l.share.precedes(best.share) {
			best = l
		}
	}
	return best
}

// Pop removes the next request. If start is true, the caller runs it and then calls Done, or else calls Skip.
// Otherwise it rejects it.
func (q *Queue[T]) Pop(now time.Duration) (v T, t Ticket, start bool) {
	l := q.next()
	e := l.waiting.Pop()
	q.length--
	switch {
	case e.timeout == 0:
	case l.sheds(&e, now):
		return e.value, Ticket{}, false
	case l.exempt(&e):
		t.arrival = e.arrival
	default:
		t = l.limiter.start(now, e.arrival)
	}
	q.turns++
	l.share.lastTurn = q.turns
	l.share.running++
	t.share = &l.share
	return e.value, t, true
}

// Skip is Done for a result of Pop whose caller has already given up. Its lane keeps the turn.
func (q *Queue[T]) Skip(t Ticket, now time.Duration) {
	t.share.lastTurn = 0
	q.Done(t, now, Aborted)
}

// Remove removes one of the oldest requests without starting it. The Queue must not be empty.
func (q *Queue[T]) Remove() T {
	var oldest *lane[T]
	for _, l := range q.lanes {
		l.release(0, true)
		if l.waiting.Len() == 0 {
			continue
		}
		if oldest == nil || l.waiting.First().arrived < oldest.waiting.First().arrived {
			oldest = l
		}
	}
	q.length--
	return oldest.waiting.Pop().value
}

// DeleteFunc removes the requests for which gone returns true, except those that a trial holds.
func (q *Queue[T]) DeleteFunc(gone func(T) bool) {
	for _, l := range q.lanes {
		for range l.waiting.Len() {
			e := l.waiting.Pop()
			if gone(e.value) {
				q.length--
			} else {
				l.waiting.Push(e)
			}
		}
	}
}

// Expire removes the requests that have waited too long, and passes them to reject. It must be called at every
// [Tick] while requests with a deadline cannot start.
func (q *Queue[T]) Expire(now time.Duration, reject func(T)) {
	for _, l := range q.lanes {
		if l.class == 0 {
			continue
		}
		l.limiter.expire(now)
		l.release(now, !l.limiter.trial)
		for range l.waiting.Len() {
			e := l.waiting.Pop()
			if l.sheds(&e, now) {
				q.length--
				reject(e.value)
			} else {
				l.waiting.Push(e)
			}
		}
	}
}

// Done records that a request has finished.
func (q *Queue[T]) Done(t Ticket, now time.Duration, o Outcome) {
	if t.share != nil {
		t.share.running--
	}
	if t.running == 0 {
		return
	}
	l := q.lane(t.timeout+t.trip, t.quick)
	l.done(t, now, o)
	timedOut := l.limiter.done(t, now, o)
	if timedOut && !q.NoLimit {
		l.limiter.onTimeout(now, t.overran(now), q.crowdsOut(l, now))
	}
	if l.limiter.active() && q.crowdsOut(l, now) {
		l.limiter.renew(now)
	}
}

// crowdsOut reports whether a lane with longer timeouts has a limit, or more running requests. Its queue inside the
// handler may be too long for l, whose requests then only waste the bottleneck. If l lost its limit for that, both
// together would answer 55 % of what is possible.
func (q *Queue[T]) crowdsOut(l *lane[T], now time.Duration) bool {
	for _, other := range q.lanes {
		other.limiter.expire(now)
		if other.class > l.class && other.quick == l.quick && (other.limiter.active() || other.limiter.running > l.limiter.running) {
			return true
		}
	}
	return false
}
