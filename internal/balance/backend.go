package balance

import "time"

// A Backend is a provider as one caller sees it.
type Backend[T any] struct {
	Value T

	running    int           // calls in progress
	mean       time.Duration // of recent calls, without the distance
	unanswered int           // calls begun since the last answer
	stalled    time.Duration // when unanswered reached minQueue

	capacity  int           // calls in progress after the last rejection
	fullUntil time.Duration // until then, capacity applies

	failures int           // since the last answer
	failed   time.Duration // when pause was last raised
	pause    time.Duration // between two probes
	probe    time.Duration // until then, the failures count as load

	roundTrips
}

// An Outcome is what an attempt shows about its backend.
type Outcome uint8

// The outcomes of an attempt.
const (
	Answered  Outcome = iota // with a reply or an expected error
	Cancelled                // by the caller, or by the loss of a session; it shows nothing
	Failed                   // the handler has failed
	TimedOut                 // the deadline has passed
	Busy                     // rejected for lack of capacity
	Rejected                 // rejected because of the caller or the message
	Absent                   // unreachable, draining or without the port
)

const (
	// fullFor is how long a rejection counts. A queue of short calls is shorter by then, and the gossip has
	// noticed a node that restarts.
	fullFor = 250 * time.Millisecond
	// The pause between two calls to a failing backend begins at firstPause, or at the time that a timeout has
	// wasted, and doubles up to pauseGrowth times that. So a caller loses at most 1/16 of its time to a backend
	// that hangs, for deadlines of up to about 2 s.
	firstPause  = 250 * time.Millisecond
	pauseGrowth = 16
	maxPause    = 30 * time.Second
	// unhealthyAfter failures in a row, distant backends are better than a near one. With 1 % of errors, that
	// happens by chance once in a million calls.
	unhealthyAfter = 3
	// maxFailures and fullPenalty keep the load within 32 bits.
	maxFailures = 24
	fullPenalty = 1 << 30
)

// Running returns the number of calls in progress.
func (b *Backend[T]) Running() int { return b.running }

// load is the number of calls in progress plus penalties. A backend that fails at once has no calls in progress,
// and would attract them all. One failure weighs as much as one call, and eleven in a row outweigh a thousand.
func (b *Backend[T]) load(now time.Duration) int {
	load := b.running
	if b.failures > 0 && now < b.probe {
		load += 1 << (b.failures - 1)
	}
	if b.full(now) {
		load += fullPenalty
	}
	return load
}

// full reports whether the backend would probably reject another call. A busy backend gets a new call for each
// that it finishes, because it would run empty if it were skipped altogether.
func (b *Backend[T]) full(now time.Duration) bool {
	return now < b.fullUntil && b.running >= b.capacity
}

func (b *Backend[T]) healthy(now time.Duration) bool {
	return !b.full(now) && (b.failures < unhealthyAfter || now >= b.probe)
}

// An Attempt is a call in progress at one backend.
type Attempt[T any] struct {
	Backend *Backend[T]
	began   time.Duration
	alone   bool // the backend had no other call
}

// Begin counts a call until [Pool.End]. The backend need not be the result of Pick, or be in a Pool.
func (b *Backend[T]) Begin(now time.Duration) Attempt[T] {
	if b.running == 0 {
		b.unanswered = 0
	}
	b.running++
	b.unanswered++
	if b.unanswered == minQueue {
		b.stalled = now
	}
	b.probe = now + b.pause // one call is enough to find out whether it has recovered
	return Attempt[T]{b, now, b.running == 1}
}

// End records the outcome of an attempt.
func (p *Pool[T]) End(a Attempt[T], o Outcome, now time.Duration) {
	b := a.Backend
	b.running--
	p.budget.earn(now)
	switch o {
	case Answered:
		b.failures, b.pause = 0, 0
		b.unanswered = 0
		p.addSample(a, now)
	case Failed:
		a.fail(firstPause, now)
	case TimedOut:
		a.fail(max(firstPause, now-a.began), now)
	case Busy:
		b.capacity, b.fullUntil = b.running, now+fullFor
	case Rejected, Absent:
		b.capacity, b.fullUntil = 0, now+fullFor
	}
}

// fail raises the pause only once for calls that fail together, as they do in a short outage.
func (a Attempt[T]) fail(first, now time.Duration) {
	b := a.Backend
	if b.failures == 0 || a.began >= b.failed {
		b.pause = min(max(2*b.pause, first), pauseGrowth*first, maxPause)
		b.failed = now
	}
	b.failures = min(b.failures+1, maxFailures)
	b.probe = now + b.pause
}
