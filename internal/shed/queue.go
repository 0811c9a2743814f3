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
	held       ring.Queue[entry[T]] // by a trial
	limiter    limiter
	began, end time.Duration // of the latest episode of short waits
}

type entry[T any] struct {
	value   T
	order   uint64
	wasHeld bool
	arrival
}

type arrival struct {
	arrived       time.Duration
	timeout, trip time.Duration // their sum is the caller's timeout
}

// A Ticket describes a request that has started. Its timeout is 0 if the request is not measured.
type Ticket struct {
	started, deadline time.Duration // a reply after the deadline does not reach the caller in time
	timeout, trip     time.Duration // see arrival
	running           int           // requests of its lane at its start, including itself
	extra             bool          // it exceeds a limit that is stuck
}

// Cutoff returns when to cancel a request that a trial has held, and 0 for others. Its reply would be too late
// by then, and running for another round trip would spoil the trial.
func (t Ticket) Cutoff() time.Duration {
	if t.timeout > 0 {
		return 0
	}
	return t.deadline
}

func (t Ticket) timedOut(now time.Duration, o Outcome) bool {
	return TimedOut(t.deadline-now, t.timeout, o != Answered)
}

func (t Ticket) overran(now time.Duration) bool {
	return Overran(t.deadline+t.trip-now, t.timeout+t.trip)
}

// An Outcome is the way in which a handler has ended.
type Outcome uint8

const (
	Answered Outcome = iota // before its context was done
	Polled                  // it has waited for its context and returned no error, as a long poll does
	Aborted                 // otherwise its context was done, or it has declined the request
)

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

// Push adds a request. If timeout is 0, it has no deadline, and is neither limited nor rejected. trip is the part of
// the timeout that the network needs. At most half counts, because it is an estimate.
func (q *Queue[T]) Push(v T, now, timeout, trip time.Duration) {
	l := q.lane(timeout)
	l.limiter.advance(now)
	trip = min(trip, timeout/2)
	e := entry[T]{value: v, order: q.pushed, arrival: arrival{now, timeout - trip, trip}}
	q.pushed++
	q.length++
	if t := &l.limiter.trial; t.active() && l.limiter.running+l.waiting.Len() >= t.probes {
		l.hold(e)
		return
	}
	l.waiting.Push(e)
}

// TryStart starts a request with a deadline that needs no worker, so that only the limit of its lane can delay it.
// If the result is true, the caller runs it and then calls Done. Otherwise it calls Push.
func (q *Queue[T]) TryStart(now, timeout, trip time.Duration) (Ticket, bool) {
	l := q.lane(timeout)
	l.limiter.advance(now)
	othersFirst := l.limiter.limit > 0 && l.waiting.Len() > 0
	if othersFirst || l.limiter.full() || l.limiter.trial.active() {
		return Ticket{}, false
	}
	trip = min(trip, timeout/2)
	return l.limiter.start(now, arrival{now, timeout - trip, trip}), true
}

func (l *lane[T]) hold(e entry[T]) {
	e.wasHeld = true
	l.held.Push(e)
}

// release lets the held requests start whose deadline is near, or all of them.
func (l *lane[T]) release(now time.Duration, all bool) {
	for range l.held.Len() {
		if e := l.held.Pop(); all || now-e.arrived >= e.timeout-e.timeout/lastMoment {
			l.waiting.Push(e)
		} else {
			l.held.Push(e)
		}
	}
	if l.held.Len() == 0 {
		l.held = ring.Queue[entry[T]]{}
	}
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
	case e.wasHeld && l.limiter.limit == 0:
		return e.value, Ticket{deadline: e.arrived + e.timeout}, true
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

// Expire removes the requests that have waited too long, and passes them to reject. It must be called every few
// milliseconds while requests cannot start.
func (q *Queue[T]) Expire(now time.Duration, reject func(T)) {
	for _, l := range q.lanes {
		if l.class == 0 {
			continue
		}
		l.limiter.advance(now)
		l.release(now, !l.limiter.trial.active())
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
	case e.wasHeld:
		return waited > 2*e.timeout // it lacks a worker
	case now < l.end:
	case waited+l.limiter.detector.duration+short > e.timeout:
		l.began = now
	default:
		return false
	}
	l.end = min(now+e.timeout, l.began+maxEpisode*e.timeout)
	return true
}

// Done records that a request has finished.
func (q *Queue[T]) Done(t Ticket, now time.Duration, o Outcome) {
	if t.timeout == 0 {
		return
	}
	own := q.lane(t.timeout + t.trip)
	lim := &own.limiter
	lim.crowdedOut, lim.trial.joint = false, false
	for _, l := range q.lanes {
		if l.class > own.class {
			lim.crowdedOut = lim.crowdedOut || l.limiter.congested(now)
			lim.trial.joint = lim.trial.joint || l.limiter.trial.active() && !l.limiter.trial.expired(now, l.limiter.timeout)
		}
	}
	before := lim.trial.active()
	lim.done(t, now, o)
	for !before && lim.trial.active() && own.waiting.Len() > 0 { // probes need their whole timeout
		own.hold(own.waiting.Pop())
	}
}

// TimedOut reports whether a request that ends with this much time left has missed its deadline. The cancellation
// of a caller that has timed out can arrive a little before it, because timeouts are rounded up and delays vary.
func TimedOut(left, timeout time.Duration, canceled bool) bool {
	return left <= 0 || canceled && left <= 2*time.Millisecond+timeout/16
}

// Overran reports whether a handler has continued after its deadline, unlike a long poll.
func Overran(left, timeout time.Duration) bool { return -left > timeout/8 }
