package shed

import "time"

// A limiter limits the running requests of a lane while they queue inside the handler.
//
//	      the detector or a trial finds a queue
//	no limit ───────────────────────────▶ limit, adjusted after each round
//	    ▲                                   │
//	    ├──────it is not needed any more────┤
//	    └─pause──lowering it does not help──┘
type limiter struct {
	running  int
	timeout  time.Duration // moving average
	detector detector
	trial    trial
	// crowdedOut means that a lane with longer timeouts is congested. The queue that it allows may be too long for
	// this lane, which then must keep its limit although that does not help its own requests.
	crowdedOut bool

	limit      int // 0 if there is none
	round      round
	lowered    time.Duration // when; requests that have started before say nothing about the limit
	lastNeeded time.Duration // when the limit was set or reached, or has last caused a rejection
	lastBusy   time.Duration // when half of it was last in use
	lastChange time.Duration // when a handler has last started or returned
	stuck      bool          // the limit may be used up by handlers that never return, so one more may start
	badRounds  int           // in a row
	lastUsed   float64       // in the last of them
	mistakes   backOff       // limits that have not helped
	// A handler may return at its deadline and leave its work queued, as those of scripts and attached programs do.
	// No limit helps until that work is done, so none counts as a mistake before backlogEnd.
	backlogEnd time.Duration
}

// A round measures the requests that finish under one limit, for about one timeout. Each is weighted by its duration, so that
// quick answers, as from a cache, do not hide those that wait.
type round struct {
	began   time.Duration // when the first request started
	begun   bool
	count   int
	total   float64 // seconds in handlers
	wasted  float64 // of those, for requests that have timed out
	used    float64 // the weighted sum of duration ÷ timeout
	running float64 // the weighted sum of Ticket.running
	longest float64 // the largest duration ÷ timeout
	peak    int     // the largest Ticket.running
}

// useAt estimates the part of their timeout that requests would use if the limit were always reached. Their
// actual use would raise a limit that is seldom reached too far: a tiny pool would answer 85 % instead of 89 %.
func (r *round) useAt(limit int) float64 {
	each := r.used / r.running
	each = min(each, r.longest/float64(r.peak)) // the first requests of a batch take as long as the last
	return each * float64(limit)
}

// unsure reports whether more requests must be measured before the limit grows. One more is a large step for a small limit.
func (r *round) unsure(limit int) bool {
	if r.good() && r.useAt(limit) > highUse {
		return r.count < 8*enough
	}
	return r.count < 2*enough && r.wasted == 0 && r.useAt(limit) > lowUse
}

func (r *round) good() bool { return r.used <= highUse*r.total && r.wasted <= maxWasted*r.total }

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
	// keepBusyFor is the number of timeouts for which a limit is kept that is half used, but not reached. Otherwise an
	// overload with two timeouts would return again and again, and 87 % of the capacity would be answered, not 96 %.
	keepBusyFor = 120
	// overdueShare is the part of overdue handlers that can answer in time at ten times the capacity.
	overdueShare = 16
	// stuckAfter is the number of timeouts without a change after which a limit counts as stuck.
	stuckAfter = 2
)

func (l *limiter) full() bool { return l.limit > 0 && l.running >= l.limit && !l.stuck }

// congested reports whether the requests of the lane seem to queue inside the handler, even if none times out. A queue
// was short once, whereas long polls that return just before their deadline have always been late.
func (l *limiter) congested(now time.Duration) bool {
	return l.limit > 0 || l.detector.atPrompt > 0 && l.detector.standing(now, l.timeout, l.running)
}

// advance makes the decisions that cannot wait until a handler returns.
func (l *limiter) advance(now time.Duration) {
	switch {
	case l.limit > 0 && now-max(l.lastNeeded, l.lastBusy) > keepFor*l.timeout:
		l.lift()
	case l.limit > 0:
		l.stuck = now-l.lastChange > stuckAfter*l.timeout
	case l.detector.overdue(now, l.timeout) && l.mayLimit(now):
		l.begin(now, 1+l.running/overdueShare)
	case l.trial.active() && l.trial.expired(now, l.timeout):
		l.trial.fail(now, l.timeout)
	}
}

func (l *limiter) lift() {
	l.limit = 0
	l.detector.due = 0
}

func (l *limiter) mayLimit(now time.Duration) bool { return now >= l.mistakes.end || l.crowdedOut }

func (l *limiter) start(now time.Duration, a arrival) Ticket {
	l.running++
	t := Ticket{
		started: now, deadline: a.arrived + a.timeout, timeout: a.timeout, trip: a.trip,
		running: l.running, extra: l.limit > 0 && l.running > l.limit,
	}
	l.timeout = average(l.timeout, a.timeout)
	l.lastChange, l.stuck = now, false
	if l.full() {
		l.lastNeeded = now
	}
	if 2*l.running >= l.limit && now-l.lastNeeded < keepBusyFor*l.timeout {
		l.lastBusy = now
	}
	l.detector.started(t)
	l.trial.start(t.deadline)
	if !l.round.begun && !t.extra {
		l.round = round{began: now, begun: true}
	}
	return t
}

func (l *limiter) done(t Ticket, now time.Duration, o Outcome) {
	l.running--
	l.lastChange = now
	l.detector.returned(t, now, o, l.running)
	timedOut := t.timedOut(now, o)
	switch {
	case timedOut:
		l.detector.timedOut(t, now)
	case o != Answered:
		return
	default:
		l.detector.answered(t, now)
	}
	switch {
	case t.extra && !timedOut && l.full(): // the others use nothing that it needs
		l.lift()
	case t.extra:
	case l.limit > 0:
		l.measure(t, now, timedOut)
	case l.trial.active() && l.trial.done(now, l.timeout, timedOut):
		l.begin(now, l.trial.probes)
	case timedOut && l.mayLimit(now):
		l.detect(now)
	}
}

// detect sets the first limit if there is a sign of a queue, or begins a trial.
func (l *limiter) detect(now time.Duration) {
	switch capacity := l.detector.capacity(now, l.timeout, l.running); {
	case capacity > 0:
		l.begin(now, 1+int(capacity*lowUse))
	case !l.detector.failing(now, l.timeout, l.running):
	case l.crowdedOut:
		l.begin(now, 1+l.running/probeShare)
	case l.trial.mayBegin(now):
		l.trial.begin(now, l.running)
	}
}

func (l *limiter) begin(now time.Duration, limit int) {
	l.setLimit(limit)
	l.trial.probes = 0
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
	r.count++
	r.total += took
	r.used += took * took / t.timeout.Seconds()
	r.longest = max(r.longest, took/t.timeout.Seconds())
	r.peak = max(r.peak, t.running)
	r.running += took * float64(t.running)
	if timedOut {
		r.wasted += took
	}
	length := l.timeout
	if l.badRounds > 0 && r.wasted < r.total/2 {
		length *= 2 // at first, only the quicker requests finish
	}
	if now-r.began >= length && !r.unsure(l.limit) {
		l.adjust(now, r.used/r.total, r.wasted/r.total)
	}
}

// adjust sets the limit for the next round.
func (l *limiter) adjust(now time.Duration, used, wasted float64) {
	limit := float64(l.limit)
	switch {
	case l.round.good():
		l.badRounds = 0
		l.mistakes, l.trial.failures = backOff{}, backOff{}
		if l.lastNeeded >= l.round.began && l.limit <= 2*(l.running+1) {
			limit = 1 + limit*min(max(lowUse/l.round.useAt(l.limit), 1.03), 4)
		}
	case l.badRounds+1 < maxBadRounds || used < 0.9*l.lastUsed || l.crowdedOut:
		l.badRounds++
		l.lowered, l.lastUsed = now, used
		limit = max(1, limit*min(max(1-wasted, 0.25), 0.75))
	case now < l.backlogEnd:
	default:
		limit = 0
		l.mistakes.add(now, l.timeout)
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
