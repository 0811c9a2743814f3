package shed

import "time"

// A limiter limits the running requests of a lane after a collapse.
//
//	             collapse after slow answers
//	no limit ───────────────────────────────────────────▶ limit, adjusted after each round
//	  ▲   └──other collapse──▶ trial ──a good round──────▶  │
//	  └──────────────────────────┴────the lease expires─────┘
//
// A trial is a limit that rejects nothing, because the requests may be long polls that fail at their deadline. Those
// beyond it start just before their deadline, so a poll still finds an event that has occurred meanwhile. A limit
// would reject 7 % of them.
type limiter struct {
	detector
	running  int
	timeouts int // in total

	limit     float64 // 0 if there is none
	trial     bool
	lease     time.Duration // when the limit expires
	reached   time.Duration // when it was last reached
	round     round
	lowered   time.Duration // when it was last lowered; requests that have started before say nothing about it
	badRounds int           // in a row
	attempts  int           // limits since the last good round
	retry     time.Duration // the earliest time for the next one
}

// A round measures the requests that finish under one limit, for at least one timeout.
type round struct {
	began            time.Duration // when its first request started; 0 before that
	answered, missed int
	overtaking       int           // answers that have bypassed the queue
	total            time.Duration // in handlers
	running          int           // the sum of Ticket.running
}

const (
	// target is the part of their timeout that requests should spend in the handler.
	target = 0.5
	// leaseFor is the number of timeouts for which a limit lasts without a good round.
	leaseFor = 4
	// maxBacklog, in timeouts, bounds the harm of a wrong estimate of the abandoned work.
	maxBacklog = 30
	// A new limit is at least the number of running requests divided by leastShare.
	leastShare = 32
	// shortestQueue is the number of running requests below which there is nothing to limit.
	shortestQueue = 3
	// maxCuts in a row keep a limit from shrinking to nothing during a pause.
	maxCuts = 3
	// maxAttempts is the number of times that the pause between useless limits doubles.
	maxAttempts = 6
)

func (l *limiter) active() bool { return l.limit > 0 }

// admits reports whether a request may start after some others.
func (l *limiter) admits(others int) bool { return !l.active() || float64(l.running+others) < l.limit }

func (l *limiter) full() bool { return !l.admits(0) }

func (l *limiter) start(now time.Duration, a arrival) Ticket {
	l.running++
	if l.round.began == 0 {
		l.round.began = now
	}
	return Ticket{arrival: a, started: now, running: l.running, timeouts: l.timeouts}
}

// done records the end of a request, and reports whether it has timed out.
func (l *limiter) done(t Ticket, now time.Duration, o Outcome) (timedOut bool) {
	if l.full() {
		l.reached = now
	}
	l.running--
	switch {
	case o == Polled:
		return false
	case t.timedOut(now, o):
		timedOut = true
		l.timeouts++
		l.timedOut(t, now, o)
	case o == Answered:
		// Requests that have timed out meanwhile were no work ahead of this one. Counting them would make the
		// first limit of a tenfold overload six times too high.
		t.running = max(t.running-(l.timeouts-t.timeouts), 1)
		l.answered(t, now, l.active())
	default:
		return false
	}
	if l.active() && t.started > l.lowered {
		l.measure(t, now, timedOut)
	}
	return timedOut
}

// onTimeout sets or keeps a limit after a collapse. overran means that the handler has ignored its deadline.
func (l *limiter) onTimeout(now time.Duration, overran, crowdedOut bool) {
	if !l.collapsed(now, overran) {
		return
	}
	surged := float64(l.running) > 2*l.capacity()
	mayBegin := !l.active() && l.running >= shortestQueue && (now >= l.retry || crowdedOut)
	switch {
	case l.active() && overran: // without the limit, such handlers would take 30 % of the capacity from other lanes
		l.renew(now)
		l.trial = false // they are no long polls, and the requests that a trial holds would fill the bottleneck
	case mayBegin && (l.slowed() || surged): // otherwise a dependency has paused, and a limit would triple the lost calls
		queued := l.slowed() && now-l.lastHealthy < leaseFor*l.patience
		l.begin(now, !queued && !overran)
	}
}

func (l *limiter) begin(now time.Duration, trial bool) {
	running, capacity := float64(l.running), l.capacity()
	l.lower(now, max(l.aim()*min(capacity, running), running/leastShare))
	l.trial = trial
	l.reached = now
	l.badRounds = 0
	l.attempts = min(l.attempts+1, maxAttempts)
	l.lease = now + (leaseFor+2)*l.patience // the running requests must end first
	if !trial {
		// Handlers may have left their work in the bottleneck, as scripts do. If the limit expires before that
		// work is done, the port answers nothing.
		l.lease += time.Duration(min(3*max(running/capacity-1, 0), maxBacklog) * float64(l.patience))
	}
}

func (l *limiter) renew(now time.Duration) { l.lease = max(l.lease, now+leaseFor*l.patience) }

func (l *limiter) expire(now time.Duration) {
	if !l.active() || (now < l.lease && !l.unused(now)) {
		return
	}
	l.limit = 0
	l.trial = false
	if l.attempts > 0 {
		l.retry = min(now, l.lease) + leaseFor*l.patience<<l.attempts
	}
}

// unused reports whether the limit has not been reached for two timeouts. Just above the capacity of a small
// bottleneck, that happens by chance, so it must also have had the time for some dozen requests. Otherwise
// a single place answers only 51 to 74 % of what it can.
func (l *limiter) unused(now time.Duration) bool {
	timeouts := float64(now-l.reached) / float64(l.patience)
	return !l.full() && timeouts > 2 && timeouts*l.limit > 4*enough
}

func (l *limiter) lower(now time.Duration, limit float64) {
	l.limit = max(limit, 1)
	l.lowered = now
	l.round = round{}
}

func (l *limiter) measure(t Ticket, now time.Duration, timedOut bool) {
	r, took := &l.round, max(now-t.started, 1)
	r.total += took
	r.running += t.running
	switch {
	case timedOut:
		r.missed++
	case l.overtakes(t, took):
		r.overtaking++
		r.answered++
	default:
		r.answered++
	}
	switch {
	case l.attempts == 0 && r.overtaking > 1+r.answered/50: // the limit rejects requests that need no bottleneck
		l.lease = now
	case r.began > 0 && now-r.began >= l.patience:
		l.adjust(now)
	}
}

// tolerated returns the part of their timeout that requests may use in a good round.
func (l *limiter) tolerated() float64 {
	return max(prompt, (1+float64(l.unloaded)/float64(l.patience))/2)
}

// aim returns the part of their timeout that requests should use: target, or more if they need that without load.
func (l *limiter) aim() float64 { return max(target, float64(l.unloaded)/float64(l.patience)) }

// adjust ends a round.
func (l *limiter) adjust(now time.Duration) {
	r := l.round
	l.round = round{}
	used := float64(r.total) / float64(r.answered+r.missed) / float64(l.patience)
	if used > l.tolerated() || 4*r.missed > r.answered {
		l.cut(now, used, r.answered)
		return
	}
	if l.badRounds > 1 {
		l.restore()
	}
	l.trial = false
	l.badRounds = 0
	l.attempts = 0
	l.lease = now + leaseFor*l.patience
	if l.reached >= r.began {
		l.raise(r)
	}
}

// restore returns to the rate before the collapse, once. It is for a good round after cuts that did not help, which
// suggests that a dependency was slow and has recovered. Only slow work needs it, because raise has little room
// there: with 60 % of the timeout, a slowdown of 7 s would cost half of a minute's calls.
func (l *limiter) restore() {
	if l.unloaded > l.patience/3 {
		l.limit = max(l.limit, l.promptRate*prompt*l.patience.Seconds())
		l.promptRate = 0
	}
}

// raise increases the limit after a good round: quickly up to the target, and then slowly.
func (l *limiter) raise(r round) {
	capacity := float64(r.running) * float64(l.patience) / float64(r.total)
	l.limit = min(max(target*capacity, 1.05*l.limit), 4*l.limit)
}

// cut lowers the limit after a bad round. It ends a trial in which a lower limit has brought no answer either.
func (l *limiter) cut(now time.Duration, used float64, answered int) {
	l.badRounds++
	switch {
	case l.trial && answered == 0 && l.badRounds > 1:
		l.lease = now
	case l.badRounds <= maxCuts:
		l.lower(now, l.limit*min(l.aim()/min(used, 1), 0.85))
	}
}
