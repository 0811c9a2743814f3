package shed

import "time"

// A detector finds out whether requests time out because they queue inside the handler. Timeouts alone do not show
// that: long polls and slow kinds of requests have them too, and a limit would harm these. There are three signs:
//
//   - A standing queue. More requests run than before, and all that wait at all are answered late. Long polls are
//     answered after any time, or return at their deadline.
//   - Most handlers continue long after their deadline, which long polls do not.
//   - A collapse. Requests were answered, and now many more run and none is. Long polls that begin on a quiet
//     port look the same, so this counts only for timeouts that are too short for them.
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
	atAnswer   float64 // average of Ticket.running for all answered requests
}

const (
	// enough is the number of requests that make a sign.
	enough = 8
	// memory is the number of requests over which overruns are averaged.
	memory = 32
	// instant is the part of its timeout within which an answer has probably bypassed the bottleneck.
	instant = 16
	// shortestPoll is the timeout below which requests are not expected to be long polls.
	shortestPoll = 1500 * time.Millisecond
)

func (d *detector) answered(t Ticket, now time.Duration) {
	d.answers = min(d.answers+1, enough)
	d.lastAnswer = now
	d.overruns -= d.overruns / memory
	d.atAnswer = average(d.atAnswer, float64(t.running))
	took := now - t.started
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

// fadedOut is the sign of a standing queue at a bottleneck that answers too few requests within one timeout for the
// usual one: a few answers were late, and then they have stopped.
func (d *detector) fadedOut(now, timeout time.Duration, running int) bool {
	few := 2 <= d.late && d.late < enough && d.lastLate == d.lastAnswer
	grown := d.atPrompt > 0 && float64(running) >= 3*d.atPrompt
	return few && grown && now-d.lastAnswer > timeout/2
}

// limit returns the first limit for the running requests, or 0 if there is no sign of a queue.
func (d *detector) limit(now, timeout time.Duration, running int) int {
	collapsed := d.answers == enough && now-d.lastAnswer > timeout && float64(running) >= 2*d.atAnswer
	switch {
	case d.misses < 2*enough || running < enough:
		return 0
	case d.standing(now, timeout, running):
		return 1 + int(min(d.rate*timeout.Seconds(), float64(running))*lowUse)
	case d.fadedOut(now, timeout, running):
		return 1 + int(d.atPrompt)
	case d.overruns > 0.75:
		return 1 + running/8
	case collapsed && timeout < shortestPoll:
		return 1 + int(d.atAnswer*lowUse)
	}
	return 0
}
