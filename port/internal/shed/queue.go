// Package shed decides which requests of a port start, wait or are rejected, so that an overloaded port answers
// as many in time as it can. It has no clock and no goroutine: callers pass the time since any fixed moment.
//
// Requests can pile up in two places. A [Queue] bounds the wait for a worker by time, as CoDel does: it absorbs
// any burst that can be served in time, but once a request has waited in vain, it allows only short waits. A
// limiter finds queues inside the handler, as for a pool of connections, and moves them into the Queue with an
// adaptive concurrency limit.
//
// All thresholds are fractions of the callers' timeouts, so there is nothing to configure, and nothing is rejected
// while all requests are answered well in time.
package shed

import (
	"math/bits"
	"time"

	"kith/internal/ring"
)

const (
	// shortWait is the part of its timeout that a request may wait during overload. Otherwise that part is left
	// for the way of the reply.
	shortWait = 10
	// minWait is allowed with any timeout, because a shorter wait is no sign of overload. It is CoDel's target.
	minWait = 5 * time.Millisecond
	// maxEpisode is the number of timeouts after which long waits are tried again. A fixed number of callers that
	// retry at once would otherwise be rejected forever after a single stall.
	maxEpisode = 20
	// keptEntries limits the memory of an empty lane, because a peer could fill one lane after the other.
	keptEntries = 1024
)

// A Queue holds waiting requests, and returns them in the order of their arrival as far as the limits allow. Its
// user bounds its length. The zero Queue is empty. It is not safe for concurrent use.
type Queue[T any] struct {
	lanes  []*lane[T] // one for each class in use
	length int
	pushed uint64
}

// A lane has the requests whose timeouts are within a factor of two. Lanes are judged separately, so that neither
// long polls nor a caller with impossible deadlines cause the rejection of other requests.
type lane[T any] struct {
	class      int // 0 for requests without a deadline
	waiting    ring.Queue[entry[T]]
	limiter    limiter
	began, end time.Duration // of the latest episode of short waits
}

type entry[T any] struct {
	value            T
	order            uint64
	arrived, timeout time.Duration
}

// A Ticket describes a request that has started. It is zero for one without a deadline.
type Ticket struct {
	started, deadline, timeout time.Duration
	running                    int // requests of its lane at its start, including itself
}

// classOf has its boundaries at powers of two milliseconds, which are just above popular timeouts.
func classOf(timeout time.Duration) int {
	if timeout == 0 {
		return 0
	}
	return 1 + bits.Len64(uint64(timeout.Milliseconds()))
}

func (q *Queue[T]) lane(timeout time.Duration) *lane[T] {
	class := classOf(timeout)
	for _, l := range q.lanes {
		if l.waiting.Len() == 0 && l.waiting.Cap() > keptEntries {
			l.waiting = ring.Queue[entry[T]]{}
		}
		if l.class == class {
			return l
		}
	}
	l := &lane[T]{class: class, limiter: limiter{timeout: timeout}}
	q.lanes = append(q.lanes, l)
	return l
}

// Len returns the number of waiting requests.
func (q *Queue[T]) Len() int { return q.length }

// Push adds a request. If timeout is 0, it has no deadline, and is neither limited nor rejected.
func (q *Queue[T]) Push(v T, now, timeout time.Duration) {
	l := q.lane(timeout)
	l.limiter.advance(now)
	l.waiting.Push(entry[T]{v, q.pushed, now, timeout})
	q.pushed++
	q.length++
}

// Ready reports whether Pop may be called.
func (q *Queue[T]) Ready() bool { return q.oldest(false) != nil }

// oldest returns the lane whose first request has waited longest, or nil.
func (q *Queue[T]) oldest(evenIfFull bool) (best *lane[T]) {
	for _, l := range q.lanes {
		if l.waiting.Len() == 0 || l.limiter.full() && !evenIfFull {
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
	}
	return e.value, l.limiter.start(now, e.arrived+e.timeout, e.timeout), true
}

// Remove removes the oldest request without starting it. The Queue must not be empty.
func (q *Queue[T]) Remove() T {
	q.length--
	return q.oldest(true).waiting.Pop().value
}

// Expire removes the requests that have waited too long, and passes them to reject. It must be called every few
// milliseconds while requests cannot start.
func (q *Queue[T]) Expire(now time.Duration, reject func(T)) {
	for _, l := range q.lanes {
		if l.class == 0 {
			continue
		}
		l.limiter.advance(now)
		for range l.waiting.Len() {
			if e := l.waiting.Pop(); l.sheds(&e, now) {
				q.length--
				reject(e.value)
			} else {
				l.waiting.Push(e)
			}
		}
	}
}

// sheds reports whether a request must be rejected, and records that.
func (l *lane[T]) sheds(e *entry[T], now time.Duration) bool {
	waited, short := now-e.arrived, e.timeout/shortWait
	switch {
	case waited <= max(short, minWait):
		return false
	case l.limiter.limit > 0:
		l.limiter.lastNeeded = now
		return true
	case now < l.end:
	case waited+l.limiter.detector.duration+short > e.timeout:
		l.began = now
	default:
		return false
	}
	l.end = min(now+e.timeout, l.began+maxEpisode*e.timeout)
	return true
}

// Done records that a request has finished. aborted means that its caller has cancelled it, or that its handler has
// declined it.
func (q *Queue[T]) Done(t Ticket, now time.Duration, aborted bool) {
	if t.timeout == 0 {
		return
	}
	own := q.lane(t.timeout)
	own.limiter.crowdedOut = false
	for _, l := range q.lanes {
		if l.class > own.class && l.limiter.congested(now) {
			own.limiter.crowdedOut = true
		}
	}
	own.limiter.done(t, now, aborted)
}

// TimedOut reports whether a request that ends with this much time left has missed its deadline. The cancellation
// of a caller that has timed out can arrive a little before it, because timeouts are rounded up and delays vary.
func TimedOut(left, timeout time.Duration, canceled bool) bool {
	return left <= 0 || canceled && left <= 2*time.Millisecond+timeout/16
}

// Overran reports whether a handler has continued after its deadline, unlike a long poll.
func Overran(left, timeout time.Duration) bool { return -left > timeout/8 }
