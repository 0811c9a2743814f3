package shed

import "time"

// A limiter limits the running requests of a lane while they queue inside the handler.
//
//	          the detector finds a queue
//	no limit ───────────────────────────▶ limit, adjusted after each round
//	    ▲                                   │
//	    ├──────it rejects nothing any more──┤
//	    └─pause──lowering it does not help──┘
type limiter struct {
	running  int
	timeout  time.Duration // moving average
	detector detector
	// crowdedOut means that a lane with longer timeouts is congested. The queue that it allows may be too long for
	// this lane, which then must keep its limit although that does not help its own requests.
	crowdedOut bool

	limit      int // 0 if there is none
	round      round
	lowered    time.Duration // when; requests that have started before say nothing about the limit
	lastNeeded time.Duration // when the limit was set, or has last caused a rejection
	lastDone   time.Duration
	badRounds  int     // in a row
	lastUsed   float64 // in the last of them
	mistakes   int     // limits in a row that have not helped
	pauseEnd   time.Duration
	// A handler may return at its deadline and leave its work queued, as those of scripts and attached programs do.
	// No limit helps until that work is done, so none counts as a mistake before backlogEnd.
	backlogEnd time.Duration
}

// A round measures the requests that finish under one limit, for about one timeout. Each is weighted by its duration, so that
// quick answers, as from a cache, do not hide those that wait.
type round struct {
	began  time.Duration // when the first request started
	begun  bool
	total  float64 // seconds in handlers
	wasted float64 // of those, for requests that have timed out
	used   float64 // the weighted sum of duration ÷ timeout
}

const (
	// The limit grows quickly until requests use lowUse of their timeout, and then slowly until highUse.
	lowUse  = 0.5
	highUse = 0.75
	// maxWasted is the share of the handlers' time that may be spent on requests that time out.
	maxWasted = 0.2
	// maxBadRounds lower the limit to as little as a sixteenth before it counts as a mistake.
	maxBadRounds = 3
	// backlogMargin allows for the work that was abandoned before the limit, and for what the limit admits.
	backlogMargin = 3
	// keepFor is the number of timeouts for which an unused limit is kept, and the first pause after a mistake.
	keepFor = 5
	// maxMistakes limits the pause to 320 timeouts.
	maxMistakes = 6
)

func (l *limiter) full() bool { return l.limit > 0 && l.running >= l.limit }

// congested reports whether the requests of the lane seem to queue inside the handler, even if none times out. A queue
// was short once, whereas long polls that return just before their deadline have always been late.
func (l *limiter) congested(now time.Duration) bool {
	return l.limit > 0 || l.detector.atPrompt > 0 && l.detector.standing(now, l.timeout, l.running)
}

// advance lifts a limit that is not needed, or that is used up by handlers which never return.
func (l *limiter) advance(now time.Duration) {
	if l.limit == 0 {
		return
	}
	unused := now-l.lastNeeded > keepFor*l.timeout
	stuck := now-l.lastDone > keepFor*l.timeout
	if unused || stuck {
		l.limit = 0
	}
}

func (l *limiter) start(now, deadline, timeout time.Duration) Ticket {
	l.running++
	l.timeout = average(l.timeout, timeout)
	if !l.round.begun {
		l.round = round{began: now, begun: true}
	}
	return Ticket{now, deadline, timeout, l.running}
}

func (l *limiter) done(t Ticket, now time.Duration, aborted bool) {
	l.running--
	l.lastDone = now
	timedOut := TimedOut(t.deadline-now, t.timeout, aborted)
	switch {
	case timedOut:
		l.detector.timedOut(t, now)
	case aborted:
		return
	default:
		l.detector.answered(t, now)
	}
	switch {
	case l.limit > 0:
		l.measure(t, now, timedOut)
	case timedOut && (now >= l.pauseEnd || l.crowdedOut):
		l.detect(now)
	}
}

// detect sets the first limit if there is a sign of a queue.
func (l *limiter) detect(now time.Duration) {
	capacity := l.detector.capacity(now, l.timeout, l.running)
	if capacity == 0 {
		return
	}
	l.setLimit(1 + int(capacity*lowUse))
	l.lastNeeded, l.lowered = now, now
	l.badRounds = 0
	l.backlogEnd = now + backlogMargin*l.detector.backlog(now, l.timeout, l.running)
}

func (l *limiter) setLimit(n int) {
	l.limit = n
	l.round = round{}
}

func (l *limiter) measure(t Ticket, now time.Duration, timedOut bool) {
	r := &l.round
	if !r.begun || t.started < l.lowered {
		return
	}
	took := max(now-t.started, 1).Seconds()
	r.total += took
	r.used += took * took / t.timeout.Seconds()
	if timedOut {
		r.wasted += took
	}
	length := l.timeout
	if l.badRounds > 0 && r.wasted < r.total/2 {
		length *= 2 // at first, only the quicker requests finish
	}
	if now-r.began >= length {
		l.adjust(now, r.used/r.total, r.wasted/r.total)
	}
}

// adjust sets the limit for the next round.
func (l *limiter) adjust(now time.Duration, used, wasted float64) {
	limit := float64(l.limit)
	switch {
	case used <= highUse && wasted <= maxWasted:
		l.badRounds, l.mistakes = 0, 0
		if l.lastNeeded >= l.round.began && l.limit <= 2*(l.running+1) {
			limit = 1 + limit*min(max(lowUse/used, 1.03), 4)
		}
	case l.badRounds+1 < maxBadRounds || used < 0.9*l.lastUsed || l.crowdedOut:
		l.badRounds++
		l.lowered, l.lastUsed = now, used
		limit = max(1, limit*min(max(1-wasted, 0.25), 0.75))
	case now < l.backlogEnd:
	default:
		limit = 0
		l.pauseEnd = now + keepFor*l.timeout<<l.mistakes
		l.mistakes = min(l.mistakes+1, maxMistakes)
	}
	l.setLimit(int(limit))
}

// average adds a value to a moving average, which is 0 before the first one.
func average[T time.Duration | float64](mean, value T) T {
	if mean == 0 {
		return value
	}
	return mean + (value-mean)/8
}
