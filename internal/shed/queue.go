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

// A Queue holds waiting requests, and returns them in the order of their arrival as far as the limits allow. Its
// user bounds its length. The zero Queue is empty. It is not safe for concurrent use.
type Queue[T any] struct {
	// NoLimit turns the inferred limit off, so that only the queue rule applies.
	NoLimit bool

	lanes  []*lane[T] // one for each class in use
	length int
	pushed uint64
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
	q.pushed++
	q.length++
	q.lane(a.timeout+a.trip, a.quick).push(entry[T]{value: v, order: q.pushed, arrival: a})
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
func (q *Queue[T]) Ready() bool { return q.oldest(false) != nil }

// oldest returns the lane whose first request has waited longest, or nil.
func (q *Queue[T]) oldest(evenIfLimited bool) (best *lane[T]) {
	for _, l := range q.lanes {
		if l.waiting.Len() == 0 || (l.limited() && !evenIfLimited) {
			continue
		}
		if best == nil || l.waiting.First().order < best.waiting.First().order {
			best = l
		}
	}
	return best
}

// Pop removes the next request. If start is true, the caller runs it and then calls Done. Otherwise it rejects it.
func (q *Queue[T]) Pop(now time.Duration) (v T, t Ticket, start bool) {
	l := q.oldest(false)
	e := l.waiting.Pop()
	q.length--
	switch {
	case e.timeout == 0:
		return e.value, Ticket{}, true
	case l.sheds(&e, now):
		return e.value, Ticket{}, false
	case l.exempt(&e):
		return e.value, Ticket{arrival: e.arrival}, true
	}
	return e.value, l.limiter.start(now, e.arrival), true
}

// Remove removes one of the oldest requests without starting it. The Queue must not be empty.
func (q *Queue[T]) Remove() T {
	for _, l := range q.lanes {
		l.release(0, true)
	}
	q.length--
	return q.oldest(true).waiting.Pop().value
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

// crowdsOut reports whether a lane with longer timeouts has a limit. The queue that it allows inside the handler may
// be too long for l, whose requests then only waste the bottleneck. If l lost its limit for that, both together would
// answer 55 % of what is possible.
func (q *Queue[T]) crowdsOut(l *lane[T], now time.Duration) bool {
	for _, other := range q.lanes {
		other.limiter.expire(now)
		if other.class > l.class && other.quick == l.quick && other.limiter.active() {
			return true
		}
	}
	return false
}
