package flow

import (
	"time"

	"kith/internal/bdp"
)

// RTTStats measures the session's round-trip time, one ping at a time. Windows need it without
// queueing, which p2p.SessionStats does not have. Callers pass the current time.
type RTTStats struct {
	token    uint32
	sent     time.Time // when the current ping was sent, or zero
	lastPing time.Time
	pongs    int
	traffic  uint64 // bytes of the session before the current ping
	trip     bdp.Trip

	latest    time.Duration    // includes the time in queues
	minima    [2]time.Duration // of the current span and the previous one, or 0
	spanStart time.Time
}

const (
	firstPings = 4 // sent without a pause, because a single result may be too long
	pingEvery  = bdp.PingEvery
	// minSpan is the length of a span. The minimum of the current and the previous one is used, so
	// that a changed route counts after ten minutes at most, even if the session cannot be drained.
	minSpan = 5 * time.Minute
)

// Settled reports whether the next ping can wait. The first ones follow each other at once.
func (r *RTTStats) Settled() bool { return r.pongs >= firstPings && !r.trip.Unsure() }

// Draining reports whether to withhold credit, so that the next pings show the round trip without a queue.
func (r *RTTStats) Draining() bool { return r.trip.Draining() }

// NoteTraffic takes the bytes that the session has sent and received before the current ping.
func (r *RTTStats) NoteTraffic(traffic uint64) { r.traffic = traffic }

// Ping reports whether to send a ping now, and returns its token.
func (r *RTTStats) Ping(now time.Time) (token uint32, ok bool) {
	if !r.sent.IsZero() || (r.Settled() && now.Sub(r.lastPing) < pingEvery) {
		return 0, false
	}
	r.sent, r.lastPing = now, now
	r.token++
	return r.token, true
}

// Pong records the answer to the current ping, and ignores other tokens. traffic is as for NoteTraffic.
func (r *RTTStats) Pong(token uint32, traffic uint64, now time.Time) {
	if token != r.token || r.sent.IsZero() {
		return
	}
	r.latest = max(now.Sub(r.sent), 1)
	r.sent = time.Time{}
	r.pongs++
	r.trip.Add(r.latest, traffic-r.traffic, now)
	if now.Sub(r.spanStart) > minSpan {
		r.minima = [2]time.Duration{0, r.minima[0]}
		r.spanStart = now
	}
	if r.minima[0] == 0 || r.latest < r.minima[0] {
		r.minima[0] = r.latest
	}
}

// Min returns the round-trip time of the current route, or 0 if it is unknown.
func (r *RTTStats) Min() time.Duration { return max(r.Lowest(), r.trip.Min()) }

// Lowest returns the shortest round trip of the last two spans. Unlike Min, it does not rise with a short overload.
func (r *RTTStats) Lowest() time.Duration {
	if r.minima[1] == 0 || (r.minima[0] > 0 && r.minima[0] < r.minima[1]) {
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
