package flow

import "time"

// A drainRate is the rate at which a window on a long link is consumed. All streams share one ordered session,
// so a keystroke waits behind the windows of the uploads beside it. The usual rule leaves them at up to eight
// times what the link holds. While small messages wait in a queue, a window is therefore tight: its size is
// what is consumed in targetDelay, and credit is returned in quarters, so that the link stays full.
type drainRate struct {
	bytes   int64 // consumed within took; older values count less in both
	took    time.Duration
	pressed time.Time // when small messages last waited in a queue
	tight   bool
}

const (
	// smallWithin is how long a small message counts, and how long a window stays tight after the queue
	// has gone. It spans the pauses of a person who types.
	smallWithin = 2 * time.Second
	// minQueue is the shortest queue at which a tight window aims. A wireless network delays packets
	// by several milliseconds without any queue, and a window that followed that would leave it idle.
	minQueue = 30 * time.Millisecond
)

// targetDelay is the round trip, with queueing, at which a tight window aims.
func (c conditions) targetDelay() time.Duration { return c.rtt + max(c.rtt, minQueue) }

// halfDelay is the round trip with half of that queue.
func (c conditions) halfDelay() time.Duration { return (c.rtt + c.targetDelay()) / 2 }

func (c conditions) queued() bool { return c.delay > c.halfDelay() }

// within returns how many bytes are consumed within d.
func (r *drainRate) within(d time.Duration) int64 {
	return r.bytes * d.Microseconds() / (r.took.Microseconds() + 1)
}

// record counts n bytes that were consumed within took, and reports whether the window is tight.
func (r *drainRate) record(n int, took time.Duration, now time.Time, cond conditions) bool {
	took = min(took, max(cond.delay, cond.targetDelay())) // the rest was a pause of the application
	r.bytes += int64(n) - r.bytes/4
	r.took += took - r.took/4
	if cond.small && cond.queued() {
		r.pressed = now
	}
	r.tight = now.Sub(r.pressed) < smallWithin
	return r.tight
}

// tightSize returns the next size of a tight window of which n bytes are owed. It cannot shrink by more,
// because the peer has the remaining credit. Only the window of a connection goes below its minimum,
// because other senders wait until they have credit for a whole fragment.
func (w *Window) tightSize(n int, cond conditions) int {
	least, most := w.size-n, max(w.size, min(w.size+n, w.max))
	if !cond.queued() {
		least = w.size
	} else if !w.conn {
		least = max(least, w.min)
	}
	// A fragment is consumed only when all of it has arrived. Without room for that, a link of 2 Mbit/s
	// would be idle for a quarter of the time.
	want := max(w.drain.within(cond.targetDelay()), w.drain.within(cond.halfDelay())+MaxFragment)
	return max(int(min(want, int64(most))), least)
}
