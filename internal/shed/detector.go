package shed

import "time"

// A detector finds out whether requests time out because they queue inside the handler. Timeouts alone do not show
// that: long polls and slow kinds of requests have them too, and a limit would harm these. There are two signs:
//
//   - A standing queue. More requests run than before, and all that wait at all are answered late. Long polls are
//     answered after any time, or return at their deadline.
//   - Most handlers continue long after their deadline, which long polls do not. They need not have returned yet.
//
// If there is no sign although nothing is answered, a trial decides.
type detector struct {
	late      int           // requests that have finished late; each prompt one halves it
	streak    int           // late answers since the last prompt one, however far apart
	lastLate  time.Duration // when
	rate      float64       // requests per second that the late ones imply, by Little's law
	misses    int           // rises with timeouts, and falls with late answers
	atPrompt  float64       // average of Ticket.running for requests that were answered promptly, but not instantly
	overtaken time.Duration // the latest start of a request that was answered within half of its timeout

	overruns float64       // share of the last few dozen requests
	missed   float64       // the share of those that have timed out
	due      time.Duration // the deadline of the first request that has joined enough others since one returned on time, or 0

	failures     int // handlers in a row that have failed at their deadline, up to enough
	failingSince time.Duration

	duration time.Duration // average of the answered requests
}

const (
	// enough is the number of requests that make a sign.
	enough = 8
	// shortestQueue is the number of running requests below which there is nothing to limit.
	shortestQueue = 3
	// memory is the number of requests over which overruns are averaged.
	memory = 32
	// instant is the part of its timeout within which an answer has probably bypassed the bottleneck.
	instant = 16
	// maxBacklog, in timeouts, bounds the harm of a wrong estimate.
	maxBacklog = 20
)

func (d *detector) answered(t Ticket, now time.Duration) {
	d.missed -= d.missed / memory
	d.overruns -= d.overruns / memory
	took := now - t.started
	d.duration = average(d.duration, max(took, 1))
	if took > t.timeout/2 {
		d.misses = max(d.misses-1, 0)
		if took > t.timeout*3/4 || t.started >= d.overtaken {
			d.addLate(t, now)
		}
		return
	}
	d.overtaken = max(d.overtaken, t.started)
	if took > t.timeout/instant {
		d.late /= 2
		d.streak = 0
		d.atPrompt = average(d.atPrompt, float64(t.running))
	}
}

func (d *detector) timedOut(t Ticket, now time.Duration) {
	d.misses = min(d.misses+2, 2*enough)
	d.overruns -= d.overruns / memory
	d.missed += (1 - d.missed) / memory
	if t.overran(now) && now-t.started > t.timeout/2 {
		d.overruns += 1.0 / memory
	}
}

func (d *detector) started(t Ticket) {
	if d.due == 0 && t.running >= enough {
		d.due = t.deadline + t.trip
	}
}

// returned is called for every handler.
func (d *detector) returned(t Ticket, now time.Duration, o Outcome, running int) {
	if running < enough || !t.overran(now) {
		d.due = 0
	}
	switch {
	case o != Aborted:
		d.failures = 0
	case t.timedOut(now, o):
		if d.failures == 0 {
			d.failingSince = now
		}
		d.failures = min(d.failures+1, enough)
	}
}

// overdue reports whether handlers are far beyond their deadline, and none has returned on time since they started.
// Those that share a processor at ten times its capacity would return only after dozens of timeouts.
func (d *detector) overdue(now, timeout time.Duration) bool {
	return d.due != 0 && now-d.due > timeout/2
}

// failing reports whether handlers have done nothing but fail at their deadline for a while.
func (d *detector) failing(now, timeout time.Duration, running int) bool {
	return running >= enough && d.failures == enough && now-d.failingSince > timeout/2
}

func (d *detector) addLate(t Ticket, now time.Duration) {
	if now-d.lastLate > t.timeout {
		d.late, d.rate = 0, 0
	}
	d.late = min(d.late+1, 2*enough)
	d.streak = min(d.streak+1, enough)
	d.lastLate = now
	d.rate = average(d.rate, float64(t.running)/(now-t.started).Seconds())
}

func (d *detector) standing(now, timeout time.Duration, running int) bool {
	return d.late >= enough && now-d.lastLate < timeout*3/4 && float64(running) >= 1.5*d.atPrompt
}

// faded is standing for a bottleneck that gives too few late answers: it has answered most requests, the last ones
// late, and now fails all. Without this sign, a pool for five requests per timeout that keeps abandoned work answers none.
// The more answers in a row were late, the more requests may have been missed meanwhile: from a half to four fifths.
func (d *detector) faded(now time.Duration, running int) bool {
	recent := (now-d.lastLate).Seconds()*d.rate < 2*enough
	slowed := d.streak >= 2 && d.missed < float64(d.streak)/float64(d.streak+2)
	return d.failures == enough && slowed && recent && float64(running) >= 1.5*d.atPrompt
}

// capacity estimates how many requests can be answered within a timeout. It returns 0 if there is no sign of a queue.
func (d *detector) capacity(now, timeout time.Duration, running int) float64 {
	switch {
	case d.misses < 2*enough || running < shortestQueue:
		return 0
	case d.standing(now, timeout, running), d.faded(now, running):
		return min(d.rate*timeout.Seconds(), float64(running))
	case d.overruns > 0.75 && running >= enough:
		return float64(running) / 4
	}
	return 0
}

// backlog returns how long the bottleneck needs for the running requests, or 0 if no late answers have just shown its rate.
func (d *detector) backlog(now, timeout time.Duration, running int) time.Duration {
	if max(d.late, d.streak) < 2 || now-d.lastLate > 3*timeout {
		return 0
	}
	return time.Duration(min(float64(running)/d.rate, maxBacklog*timeout.Seconds()) * float64(time.Second))
}
