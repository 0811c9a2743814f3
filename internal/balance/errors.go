package balance

import (
	"math"
	"time"
)

// errorMemory is the number of calls over which errors and times are averaged.
const errorMemory = 64

// overloadMemory is the number of timeouts for which errors add no load after an overload. The other
// backends may be unable to take more: beside two slow ones, avoiding a fast one would lose up to 13 % of the calls.
const overloadMemory = 4

// errorStats describe the calls of a backend that have ended with any error.
type errorStats struct {
	errors    float64 // their share of the recent calls
	recent    float64 // their number as of lastError; each fades while an answer would have been in progress
	lastError time.Duration
	turn      uint64 // Pool.picks when the backend was last picked
}

// A silence is a series of attempts for which no handler has returned a result. Such a backend has no errors either.
// If the others were compared with it, all would seem unreliable, and only 37 % of the calls would stay near.
type silence struct {
	active bool
	since  time.Duration
	until  time.Duration // before this, no backend is compared with this one
}

func (s *silence) lasts(now time.Duration) bool { return now < s.until }

func (s *silence) record(o Outcome, now time.Duration) {
	switch {
	case o == Answered, o == Declined, o == Failed:
		*s = silence{}
	case s.active:
		s.extend(now)
	default:
		*s = silence{active: true, since: now}
	}
}

// extend assumes that a silence lasts as long again. It must expire, because a distant backend gets no call that
// could end it unless the near backends seem worse.
func (s *silence) extend(now time.Duration) {
	if s.active {
		s.until = now + min(now-s.since, maxPause)
	}
}

// A busyTime is the mean duration of the calls that are in progress at a random moment. A plain mean would hide
// a slow method behind a frequent quick one.
type busyTime struct{ sum, squares float64 }

func (t *busyTime) add(d time.Duration) {
	x := float64(d)
	t.sum += x - t.sum/errorMemory
	t.squares += x*x - t.squares/errorMemory
}

func (t *busyTime) exceeds(d time.Duration) bool { return t.squares > float64(d)*t.sum }

// fading returns how much of an error counts after some time. On average, it counts as long as three answers take.
func (t *busyTime) fading(age time.Duration) float64 {
	if t.sum == 0 {
		return 1
	}
	return math.Exp(-float64(age) * t.sum / (3 * t.squares))
}

// failsMoreThanOthers reports whether b returns clearly more errors than the best backend. Errors that all return,
// such as for unknown keys, say nothing about any of them.
func (p *Pool[T]) failsMoreThanOthers(b *Backend[T]) bool {
	return b.errors > tolerated(p.fewestErrors)
}

// tolerated returns the highest error rate that is not clearly above another.
func tolerated(rate float64) float64 { return 2*rate + 0.02 }

// expireErrors lowers an old error rate that is clearly above the current rate of all calls. After a fault of all
// backends, a distant one gets no calls. It would keep its rate forever, and not relieve a near one that fails later.
func (p *Pool[T]) expireErrors(b *Backend[T], now time.Duration) {
	if now-b.lastError > maxPause {
		b.errors = min(b.errors, tolerated(p.errors))
	}
}

func (p *Pool[T]) countError(a Attempt[T], now time.Duration) {
	b := a.Backend
	b.errors += (1 - b.errors) / errorMemory
	p.errors += (1 - p.errors) / errorMemory
	b.recent = b.recent*p.busy.fading(now-b.lastError) + p.busy.fading(a.took(now))
	b.lastError = now
}

// errorLoad is the least load of a backend whose quick errors make it look idle. Without it, one of three attracts
// 76 % of the calls. It does not keep the backend from its turn, because the errors may be correct.
func (p *Pool[T]) errorLoad(b *Backend[T], now time.Duration) int {
	hasTurn := p.picks+1-b.turn >= uint64(len(p.subset()))
	if !p.failsMoreThanOthers(b) || hasTurn || now < p.overloadedUntil {
		return 0
	}
	return int(min(math.Round(b.recent*p.busy.fading(now-b.lastError)), maxErrorLoad))
}
