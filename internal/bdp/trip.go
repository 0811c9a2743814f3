package bdp

import "time"

// A Trip finds the round-trip time of a session without the queues that the session causes itself. It has no clock and no
// lock.
//
// That is the shortest ping, until the route becomes longer. The old minimum then keeps all windows small: after a rise
// from 2 to 100 ms, a reply of 10 MiB would take ten times as long as on a new session. But a queue also makes pings long,
// and a minimum that followed it would make it grow. So a long ping counts only if the session was quiet meanwhile. A busy
// one is drained for that, like a connection of BBR in its state ProbeRTT:
//
//	       long ping            another one, busy
//	sure ────────────▶ unsure ────────────────────▶ draining
//	  ▲                  │                             │
//	  └──────────────────┴─────────────────────────────┘
//	   a short ping; two long and quiet ones, which raise the minimum; or the limits of a drain
//
// After a rise from 2 to 100 ms, the first large reply takes five more round trips than on a new session. A relayed
// session measures after its two legs, which takes several seconds more. A route above 333 ms is too long for a drain,
// so it is noticed only while the session is quiet.
type Trip struct {
	min   time.Duration
	long  int           // pings in a row that were long
	quiet time.Duration // the last ping if it was long and quiet, or 0

	proven      float64 // bytes per second of the last transfer during which min was confirmed
	provenUntil time.Time

	drainPings int     // how many more pings the drain may take; 0 if there is none
	drainRate  float64 // bytes per second before the drain
	drainedAt  time.Time
	pause      time.Duration // from drainedAt to the next drain
}

const (
	// PingEvery is the interval at which a busy session measures its round trip.
	PingEvery = 100 * time.Millisecond

	// quietBytes is the traffic during a ping that causes no queue: it takes 16 ms at 1 Mbit/s.
	quietBytes = 2 << 10
	// A drain that finds a queue leaves the link idle for up to two round trips. It is repeated after provenFor, which
	// costs 0.3 % at 100 ms, or after drainPause if the rate has fallen by half. Other traffic can leave a drain without a
	// result, and the pause then doubles up to provenFor.
	provenFor  = time.Minute
	drainPause = time.Second
	// A short ping without a drain counts less, because the transfer may have been far below the rate of the link.
	presumedFor = 5 * time.Second
	// The peer first spends the credit that it has, which takes three pings or more at a relay. Two more measure the
	// route. maxDrain keeps the heartbeats of a relayed session from arriving too late.
	maxDrainPings = 8
	maxDrain      = time.Second
)

// A TripSource is a p2p.MsgReadWriter whose session has a Trip.
type TripSource interface {
	// ShortestTrip returns [Trip.Min].
	ShortestTrip() time.Duration
	// Draining returns [Trip.Draining]. When the drain is over, the session calls the fill function of p2p.Direct.
	Draining() bool
	// MeasureTrip reports a transfer, during which the session pings every PingEvery.
	MeasureTrip()
}

// Min returns 0 if the round-trip time is unknown.
func (t *Trip) Min() time.Duration { return t.min }

// Draining reports whether the caller has to withhold credit.
func (t *Trip) Draining() bool { return t.drainPings > 0 }

// Unsure reports whether the next ping is wanted at once. During a drain it is required.
func (t *Trip) Unsure() bool { return t.long == 1 || t.Draining() }

// Add records a ping that took rtt, which is positive. The session has sent and received the given bytes meanwhile.
func (t *Trip) Add(rtt time.Duration, bytes uint64, now time.Time) {
	rate := float64(bytes) / rtt.Seconds()
	busy := bytes > quietBytes
	drained := t.Draining() && rate < t.drainRate/4
	switch {
	case t.min == 0:
		t.min = rtt
	case rtt <= t.min*3/2+LongTrip:
		if t.Draining() {
			t.proven, t.provenUntil = t.drainRate, now.Add(provenFor)
		} else if busy {
			t.proven, t.provenUntil = rate, now.Add(presumedFor)
		}
		t.settle(min(t.min, rtt))
	case busy && !drained:
		t.quiet = 0
		t.addLong(rtt, now)
		t.considerDrain(rtt, rate, now)
	case t.quiet == 0: // it may have waited behind earlier data, or for a lost packet
		t.quiet = rtt
		t.addLong(rtt, now)
	default:
		t.provenUntil = now // one of the pings may have used the old route in one direction
		t.settle(min(t.quiet, rtt))
	}
}

func (t *Trip) settle(rtt time.Duration) {
	if t.Draining() {
		t.pause = drainPause
	}
	t.min = rtt
	t.long, t.quiet, t.drainPings = 0, 0, 0
}

func (t *Trip) addLong(rtt time.Duration, now time.Time) {
	t.long++
	t.drainPings = max(t.drainPings-1, 0)
	if now.Sub(t.drainedAt)+rtt > maxDrain {
		t.drainPings = 0
	}
}

// considerDrain spares a transfer that has begun with short pings and has kept its rate, because it has made the queue.
func (t *Trip) considerDrain(rtt time.Duration, rate float64, now time.Time) {
	explained := now.Before(t.provenUntil) && rate > t.proven/2
	affordable := now.Sub(t.drainedAt) > t.pause && 3*rtt <= maxDrain
	if t.long > 1 && !explained && affordable {
		t.drainPings, t.drainRate, t.drainedAt = maxDrainPings, rate, now
		t.pause = min(2*max(t.pause, drainPause), provenFor)
	}
}
