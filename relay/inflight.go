package relay

import "time"

// An inFlight limits the data that is on its way to a peer on all circuits together. More than the
// link carries would wait in the buffers of the operating system, where it delays this node's own
// messages to the peer, and where nodes do not take turns: on a link with 1.25 MB/s and a round
// trip of 40 ms, a request took 210 ms beside a circuit without this limit, and takes 130 ms with
// it, beside 1 circuit or 20 (BenchmarkSlowLine).
type inFlight struct {
	size  int // bytes that the peer has not acknowledged
	more  int // what the link carries in two round trips is allowed besides minInFlight
	full  bool
	rate  meter
	taken int // received from the peer, and not acknowledged yet
}

const (
	// minInFlight keeps a slow link busy while an acknowledgement arrives.
	minInFlight = 48 << 10
	// ackEvery must be less than minInFlight by a message.
	ackEvery = 16 << 10
)

// open reports whether there is room for a message.
func (f *inFlight) open() bool {
	if f.size < minInFlight+f.more {
		return true
	}
	f.full = true
	return false
}

// acked records that n bytes have arrived at the peer. It returns false if so many were not sent.
func (f *inFlight) acked(n int, now time.Time, rtt time.Duration) bool {
	if n > f.size {
		return false
	}
	f.size -= n
	trips, steady := f.rate.add(n, now, rtt)
	if trips > f.more || (steady && f.full) { // else the circuits were slower than the link
		f.more = trips
	}
	if steady {
		f.full = false
	}
	return true
}
