package shed

import (
	"cmp"
	"time"
)

// A detector watches for the only sign of a queue inside the handler, a collapse: most requests time out, and none
// has been answered promptly for a whole timeout. A limit then has no successful calls to harm.
type detector struct {
	// These are moving averages of the answered requests.
	duration    time.Duration
	concurrency float64       // Ticket.running
	unloaded    time.Duration // the lowest duration of this period and the last; 0 until an answer without a limit

	period period

	promptRate float64 // answers per second at the last prompt answer without a limit; see limiter.restore

	patience     time.Duration // the average time after which requests time out; a handler's own timeout shortens it
	misses       int           // timeouts since the last prompt answer, less two for each late answer
	failingSince time.Duration // the time of the first of them
	lastAnswer   time.Duration
	lastHealthy  time.Duration // when a request was last answered while few timed out
	sparedUntil  time.Duration // there is no collapse before this
}

// A period is one window of the minimum detector.unloaded.
type period struct {
	began  time.Duration
	lowest time.Duration // of detector.duration
}

const (
	// enough is the number of requests from which a conclusion is drawn.
	enough = 8
	// prompt is the part of its timeout within which an answer is prompt.
	prompt = 0.75
	// spareFor is the number of timeouts without a limit after a prompt answer among timeouts. It shows that some
	// requests do not use the bottleneck, and these may be rare. With 1, up to 9 % of long polls are rejected.
	spareFor = 10
	// forgetAfter is the length of a period, in timeouts. If a quick phase, such as a run of errors, were never
	// forgotten, normal answers would look like a queue, and a later pause would lose four times as many calls.
	forgetAfter = 30
)

func (d *detector) answered(t Ticket, now time.Duration, limited bool) {
	if !limited && d.misses < enough/2 { // an overload must not become the normal state
		d.forget(now, forgetAfter*t.timeout)
	}
	took := max(now-t.started, 1)
	d.duration = average(d.duration, took)
	d.concurrency = average(d.concurrency, float64(t.running))
	d.period.lowest = min(cmp.Or(d.period.lowest, d.duration), d.duration)
	if (d.unloaded == 0 && !limited) || d.duration < d.unloaded {
		d.unloaded = d.duration
	}
	spare := spareFor * t.timeout
	if d.misses < enough/2 || limited {
		d.lastHealthy = now
		spare = t.timeout
	}
	if now-d.lastAnswer > t.timeout { // a pause may have ended, and the first answers after it are late
		d.sparedUntil = max(d.sparedUntil, now+t.timeout)
	}
	d.lastAnswer = now
	d.misses = max(d.misses-2, -2*enough) // without this credit, work with a heavy tail loses 18 % of its answers
	if float64(took) <= prompt*float64(t.timeout) {
		d.misses = 0
		d.sparedUntil = max(d.sparedUntil, now+spare)
		if !limited {
			d.promptRate = d.concurrency / d.duration.Seconds()
		}
	}
}

// forget begins a new period when one is due. After a whole period without answers, the averages begin again too.
func (d *detector) forget(now, length time.Duration) {
	if now-d.period.began <= length {
		return
	}
	d.unloaded = d.period.lowest
	d.period = period{began: now}
	if now-d.lastAnswer > length {
		d.duration, d.concurrency, d.unloaded = 0, 0, 0
	}
}

func (d *detector) timedOut(t Ticket, now time.Duration, o Outcome) {
	if d.misses == 0 {
		d.failingSince = now
	}
	// At the end of a pause, many handlers that ignore their deadlines return before a new request can be answered.
	// A limit would then reject requests for up to 14 timeouts.
	if d.misses == 0 && t.overran(now) && now-d.lastAnswer > t.timeout {
		d.sparedUntil = max(d.sparedUntil, now+min(d.duration, t.timeout))
	}
	d.misses = min(d.misses+1, 2*enough)
	if o == Expired {
		d.patience = average(d.patience, min(max(now-t.started, t.timeout/shortWait), t.timeout))
	} else {
		d.patience = average(d.patience, t.timeout)
	}
}

// collapsed reports whether most requests time out and none has recently been answered promptly.
//
// It waits for half a timeout if handlers ignore their deadlines, because they may have begun during a slowdown that
// is over. A limit can then cost a third of the calls.
func (d *detector) collapsed(now time.Duration, overran bool) bool {
	if overran && now-d.failingSince < d.patience/2 {
		return false
	}
	return d.misses >= enough && now >= d.sparedUntil
}

// capacity returns how many requests can be answered within a timeout at the rate of the last answers, by Little's
// law. It is 0 before the first answer, and too low if the bottleneck was not busy.
func (d *detector) capacity() float64 {
	return d.concurrency * float64(d.patience) / float64(max(d.duration, 1))
}

// slowed reports whether the last answers have taken long, as they do in a queue.
func (d *detector) slowed() bool {
	usual := min(d.unloaded*3/2, (d.unloaded+d.patience)/2) // unloaded is a minimum, so it is too low for varying work
	return d.duration > max(usual, d.patience/4)
}

// overtakes reports whether an answer was four times as quick as the requests ahead of it would have allowed.
func (d *detector) overtakes(t Ticket, took time.Duration) bool {
	return 4*float64(took)/float64(t.running) < float64(d.duration)/d.concurrency
}

// average adds a value to a moving average, which is 0 before the first one.
func average[T time.Duration | float64](mean, value T) T {
	if mean == 0 {
		return value
	}
	return mean + (value-mean)/8
}
