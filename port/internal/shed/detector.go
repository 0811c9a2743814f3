package shed

import "time"

// A detector finds out whether requests time out because they queue inside the handler. Timeouts alone do not show
// that: long polls and slow kinds of requests have them too, and a limit would harm these. There are three signs:
//
//   - A standing queue. More requests run than before, and all that wait at all are answered late. Long polls are
//     answered after any time, or return at their deadline.
//   - Most handlers continue long after their deadline, which long polls do not.
//   - A collapse. Requests were answered, and now many more run and none is. Long polls that begin on a quiet
//     port look the same, so this counts only for timeouts that are too short for them, or after a surge.
type detector struct {
	late      int           // requests that have finished late; each prompt one halves it
	lastLate  time.Duration // when
	rate      float64       // requests per second that the late ones imply, by Little's law
	misses    int           // rises with timeouts, and falls with late answers
	atPrompt  float64       // average of Ticket.running for requests that were answered promptly, but not instantly
	overtaken time.Duration // the latest start of a request that was answered within half of its timeout

	overruns float64 // share of the last few dozen requests

	answers    int // up to enough
	lastAnswer time.Duration
	atAnswer   float64       // average of Ticket.running for all answered requests
	duration   time.Duration // their average
}

const (
	// enough is the number of requests that make a sign.
	enough = 8
	// memory is the number of requests over which overruns are averaged.
	memory = 32
	// instant is the part of its timeout within which an answer has probably bypassed the bottleneck.
	instant = 16
	// maxBacklog, in timeouts, bounds the harm of a wrong estimate.
	maxBacklog = 20
	// shortestPoll is the timeout below which requests are not expected to be long polls.
	shortestPoll = 1500 * time.Millisecond
	// usualPoll is the timeout above which requests that get no answer are most likely long polls.
	usualPoll = 15 * time.Second
)

func (d *detector) answered(t Ticket, now time.Duration) {
	d.answers = min(d.answers+1, enough)
	d.lastAnswer = now
	d.overruns -= d.overruns / memory
	d.atAnswer = average(d.atAnswer, float64(t.running))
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
		d.atPrompt = average(d.atPrompt, float64(t.running))
	}
}

func (d *detector) timedOut(t Ticket, now time.Duration) {
	d.misses = min(d.misses+2, 2*enough)
	d.overruns -= d.overruns / memory
	if Overran(t.deadline-now, t.timeout) && now-t.started > t.timeout/2 {
		d.overruns += 1.0 / memory
	}
}

func (d *detector) addLate(t Ticket, now time.Duration) {
	if now-d.lastLate > t.timeout {
		d.late, d.rate = 0, 0
	}
	d.late = min(d.late+1, 2*enough)
	d.lastLate = now
	d.rate = average(d.rate, float64(t.running)/(now-t.started).Seconds())
}

func (d *detector) standing(now, timeout time.Duration, running int) bool {
	return d.late >= enough && now-d.lastLate < timeout*3/4 && float64(running) >= 1.5*d.atPrompt
}

// provenRate returns the requests per second that the last answers imply, by Little's law. The capacity is no lower.
func (d *detector) provenRate() float64 { return d.atAnswer / d.duration.Seconds() }

// surged reports whether the answers have just stopped, and requests arrive at twice the proven rate. Long polls that
// follow quick answers arrive far more slowly. A small pool, or a bottleneck that all requests share at once, gives too
// few late answers for the sign of a standing queue, and would answer nothing at ten times its capacity.
func (d *detector) surged(now, timeout time.Duration, running int) bool {
	if d.answers < 2 || timeout > usualPoll && d.late < 2 {
		return false
	}
	silence := now - d.lastAnswer
	return timeout/2 < silence && silence < 3*timeout && float64(running) >= 2*d.provenRate()*timeout.Seconds()
}

// capacity estimates how many requests can be answered within a timeout. It returns 0 if there is no sign of a queue.
func (d *detector) capacity(now, timeout time.Duration, running int) float64 {
	collapsed := d.answers == enough && now-d.lastAnswer > timeout && float64(running) >= 2*d.atAnswer
	switch {
	case d.misses < 2*enough || running < enough:
		return 0
	case d.standing(now, timeout, running):
		return min(d.rate*timeout.Seconds(), float64(running))
	case d.surged(now, timeout, running):
		return d.provenRate() * timeout.Seconds()
	case d.overruns > 0.75:
		return float64(running) / 4
	case collapsed && timeout < shortestPoll:
		return d.atAnswer
	}
	return 0
}

// backlog returns how long the bottleneck needs for the running requests, or 0 if no late answers have just shown its rate.
func (d *detector) backlog(now, timeout time.Duration, running int) time.Duration {
	if d.late < 2 || now-d.lastLate > 3*timeout {
		return 0
	}
	return time.Duration(min(float64(running)/d.rate, maxBacklog*timeout.Seconds()) * float64(time.Second))
}
