package mtls

import "time"

// A ramp decides once for each transfer whether its connection is degraded: for three round trips, the congestion
// window was full and hardly grew, although there was neither loss nor a queue, and it is not what an earlier transfer
// has found suitable. A transfer consists of long writes without a pause. A ramp has no clock and no lock.
type ramp struct {
	writing   bool
	wroteAt   time.Time // the end of the last long write
	undecided bool      // about the current transfer
	written   uint64    // bytes of that transfer
	window    uint64    // after its last write
	tested    uint64    // the window at the end of the last transfer of longWindows or more, or 0

	sampling bool
	before   pathStats     // at the beginning of the last sample of this transfer
	trip     time.Duration // then, without queues
}

const (
	// transferPause separates two transfers, with two round trips in which the writer may wait for credit.
	transferPause = time.Second
	// In sampleTrips round trips, slow start multiplies the window by four or more.
	sampleTrips = 3
	// After slow start, the window grows by one packet in each round trip. slowGrowth adds a margin to that.
	slowGrowth = 1452
	// A transfer of longWindows has got beyond slow start, in which a little over two windows have been written. Only
	// such a transfer tests a window, or gives up one that is not small. A shorter one ends before it can grow the new
	// window, so replacing the connection would slow the next transfer down.
	longWindows = 4
	// A new connection reaches smallWindow within one round trip.
	smallWindow = 64 * 1200
	// Below minRampTrip, even one packet in each round trip reaches 100 Mbit/s in a quarter of a second.
	minRampTrip = 5 * time.Millisecond
)

// beginWrite reports whether a sample begins. The caller must then call endSample after sampleTrips times trip.
func (r *ramp) beginWrite(now time.Time, stats pathStats, trip time.Duration) bool {
	r.writing = true
	switch {
	case r.sampling:
		return false
	case now.Sub(r.wroteAt) > transferPause+2*stats.SmoothedRTT:
		if r.written >= longWindows*r.window {
			r.tested = r.window
		}
		r.undecided = trip >= minRampTrip && stats.CongestionWindow > 0 && !r.isSuitable(stats.CongestionWindow)
		r.written = 0
	case stats.CongestionWindow < r.before.CongestionWindow: // a loss between two samples
		r.undecided = false
	}
	r.sampling = r.undecided
	r.before, r.trip = stats, trip
	return r.sampling
}

// isSuitable protects a healthy connection. Jitter can end the slow start of a new one early, and a download then takes
// up to three times as long.
func (r *ramp) isSuitable(window uint64) bool {
	return r.tested > 0 && window >= max(r.tested/2, smallWindow)
}

func (r *ramp) endWrite(now time.Time, size int, window uint64) {
	r.writing = false
	r.wroteAt = now
	r.written += uint64(size)
	r.window = window
}

// endSample reports whether to replace the connection.
func (r *ramp) endSample(now time.Time, stats pathStats) (degraded bool) {
	window := r.before.CongestionWindow
	continues := r.writing || now.Sub(r.wroteAt) < r.trip
	full := continues && stats.BytesSent-r.before.BytesSent >= (sampleTrips-1)*window
	lost := stats.CongestionWindow < window
	grows := stats.CongestionWindow > window+(sampleTrips+1)*slowGrowth
	queued := stats.LatestRTT > r.trip*5/4
	worthwhile := window < smallWindow || r.written >= longWindows*window
	r.sampling = false
	switch {
	case lost || grows:
		r.undecided = false
	case full && worthwhile && !queued: // otherwise another sample follows, because jitter can look like a queue
		r.undecided = false
		return true
	}
	return false
}
