package flow

import "time"

// RTTStats measures the session's round-trip time, one ping at a time. Windows need it without
// queueing, which p2p.SessionStats does not have. Callers pass the current time.
type RTTStats struct {
	token    uint32
	sent     time.Time // when the current ping was sent, or zero
	lastPing time.Time
	pongs    int

	latest    time.Duration    // includes the time in queues
	minima    [2]time.Duration // of the current span and the previous one, or 0
	spanStart time.Time
}

const (
	firstPings = 4 // sent without a pause, because a single result may be too long
	pingEvery  = 100 * time.Millisecond
	// minSpan is the length of a span. The minimum of the current and the previous one is used, so
	// that a changed route counts after ten minutes at most.
	minSpan = 5 * time.Minute
)

// Settled reports whether the first pings, which follow each other at once, have been answered.
func (r *RTTStats) Settled() bool { return r.pongs >= firstPings }

// Ping reports whether to send a ping now, and returns its token.
func (r *RTTStats) Ping(now time.Time) (token uint32, ok bool) {
	if !r.sent.IsZero() || r.Settled() && now.Sub(r.lastPing) < pingEvery {
		return 0, false
	}
	r.sent, r.lastPing = now, now
	r.token++
	return r.token, true
}

// Pong records the answer to the current ping, and ignores other tokens.
func (r *RTTStats) Pong(token uint32, now time.Time) {
	if token != r.token || r.sent.IsZero() {
		return
	}
	r.latest = max(now.Sub(r.sent), 1)
	r.sent = time.Time{}
	r.pongs++
	if now.Sub(r.spanStart) > minSpan {
		r.minima = [2]time.Duration{0, r.minima[0]}
		r.spanStart = now
	}
	if r.minima[0] == 0 || r.latest < r.minima[0] {
		r.minima[0] = r.latest
	}
}

// Min returns 0 if the round-trip time is unknown.
func (r *RTTStats) Min() time.Duration {
	if r.minima[1] == 0 || r.minima[0] > 0 && r.minima[0] < r.minima[1] {
		return r.minima[0]
	}
	return r.minima[1]
}

// delay returns the latest round-trip time, or the age of the current ping if that is longer.
func (r *RTTStats) delay(now time.Time) time.Duration {
	if r.sent.IsZero() {
		return r.latest
	}
	return max(r.latest, now.Sub(r.sent))
}

func (r *RTTStats) congested() bool { return r.latest > 2*r.Min() }
