package tunnel

import "time"

// A delay that stays within steadyWithin for steadyFor is no backlog, which would shrink: a clock has been set.
const (
	steadyFor    = time.Second
	steadyWithin = 250 * time.Millisecond
)

// A transitTime finds the datagrams that an outage has held in the bytes of a connection, where the sender cannot drop them.
// The clocks need not agree, because it compares each datagram with the fastest one. The zero value is ready to use.
type transitTime struct {
	known     bool
	fastest   uint32 // arrival minus send time, in milliseconds, which wrap around
	lateBy    time.Duration
	lateSince time.Time // since when all have been late by about lateBy
}

// isLate reports whether a datagram has taken maxAge longer than the fastest.
func (t *transitTime) isLate(sent uint32, now time.Time) bool {
	took := uint32(now.UnixMilli()) - sent
	delay := time.Duration(int32(took-t.fastest)) * time.Millisecond
	switch {
	case !t.known || delay < 0:
	case delay <= maxAge:
		t.lateBy = 0
		return false
	case (delay - t.lateBy).Abs() > steadyWithin:
		t.lateBy, t.lateSince = delay, now
		return true
	case now.Sub(t.lateSince) < steadyFor:
		return true
	}
	*t = transitTime{known: true, fastest: took}
	return false
}
