package shed

import "time"

// A trial is an experiment for a lane in which every handler fails at its deadline. That may be a bottleneck that
// slows all requests down together, or long polls that return the error of their context. No observation tells them
// apart, but only the bottleneck answers when fewer requests run.
//
// So a few requests, the probes, start at once, and the others are held until just before their deadline. None is
// rejected: they were failing anyway, and a long poll still finds an event that has occurred meanwhile.
type trial struct {
	probes   int           // how many may run; 0 if there is no trial
	began    time.Duration // of the trial, or of its extension
	judged   time.Duration // probes count if they finish after this; 0 until the first one starts
	score    int           // answers minus timeouts
	failures backOff
	// joint means that a lane with longer timeouts has a trial, which can succeed only if this lane takes part.
	joint bool
}

const (
	// With these parts of the running requests and of a held request's timeout, the load falls to a twentieth.
	probeShare = 32
	lastMoment = 64
	// decisive is the score that ends a trial.
	decisive = 3
)

func (t *trial) active() bool { return t.probes > 0 }

func (t *trial) mayBegin(now time.Duration) bool {
	return !t.active() && (now >= t.failures.end || t.joint)
}

func (t *trial) expired(now, timeout time.Duration) bool { return now-t.began > keepFor*timeout }

func (t *trial) begin(now time.Duration, running int) {
	*t = trial{probes: 1 + running/probeShare>>t.failures.count, began: now, failures: t.failures, joint: t.joint}
}

// start ignores the first timeout of the probes, in which one event could answer all long polls.
func (t *trial) start(deadline time.Duration) {
	if t.judged == 0 {
		t.judged = deadline
	}
}

// done reports whether the trial has shown a gain. It ends one that has shown none.
func (t *trial) done(now, timeout time.Duration, timedOut bool) (gain bool) {
	switch {
	case t.judged == 0 || now < t.judged:
	case timedOut && t.joint:
		t.began, t.score = now, 0
	case timedOut:
		t.score--
	default:
		t.score++
	}
	if -t.score >= min(decisive, t.probes) {
		t.fail(now, timeout)
	}
	return t.score >= decisive
}

func (t *trial) fail(now, timeout time.Duration) {
	t.probes = 0
	t.failures.add(now, timeout)
}

// A backOff doubles the pause after each attempt in a row that has not helped, from 5 to 320 timeouts.
type backOff struct {
	count int
	end   time.Duration
}

const maxDoublings = 6

func (b *backOff) add(now, timeout time.Duration) {
	b.end = now + keepFor*timeout<<b.count
	b.count = min(b.count+1, maxDoublings)
}
