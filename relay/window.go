package relay

import (
	"time"

	"kith/internal/bdp"
)

// A window limits what the peer may send on a circuit, and so the memory for data that waits here.
// Callers pass the current time.
//
// A circuit has a window on each of its two sessions, so each adapts to one round trip. It starts
// like a TCP connection, with some 16 KB, and then grows to what the peer sends in three round
// trips. One is on its way, one is returned as credit, and the third lets data wait where circuits
// take turns, and not on the link; see inFlight.
type window struct {
	size     int // left, owed and what waits here, together
	left     int // credit that the peer has
	owed     int // passed on, but not returned as credit yet
	recalled int // credit that the peer was asked to return

	share bdp.Share // the size beyond minWindow
	rate  meter
}

const (
	// minWindow is the data of one message, so that it occupies at most two chunks.
	minWindow = maxFrame - headSize
	// maxWindow is enough for 120 MB/s with a round trip of 100 ms.
	maxWindow = 16 << 20
	// nearWindow is the largest window if the round trip is shorter than nearRTT. With more than
	// 256 KiB in flight on a loopback connection, the data leaves the CPU caches, which takes 1.3
	// times the CPU time.
	nearWindow = 256 << 10
	nearRTT    = 2 * time.Millisecond
)

// totalBudget is the memory that the windows of a Relay may use in addition to minWindow each. It is enough for 35
// circuits that each carry 12 MB/s with round trips of 50 ms.
const totalBudget = 64 << 20

// limit returns the largest size for now. Busy circuits of different nodes compete for the budget, so they get equal parts
// when three quarters of it are used.
func (w *window) limit() int {
	b := w.share.Budget()
	spare := totalBudget - int(b.Used())
	if spare >= totalBudget/4 {
		return maxWindow
	}
	return min(minWindow+totalBudget/b.Holders(), w.size+spare)
}

func (w *window) resize(size int) {
	w.size = size
	w.share.Set(max(size-minWindow, 0))
}

// open returns the first credit.
func (w *window) open(now time.Time) int {
	w.size, w.left, w.rate.since = minWindow, minWindow, now
	return minWindow
}

// receive returns false if the peer had no credit for n bytes.
func (w *window) receive(n int) bool {
	w.left -= n
	return w.left >= 0
}

// pass records that n received bytes were passed on. It returns the credit to give to the peer now,
// and how much unused credit to recall.
func (w *window) pass(n int, now time.Time, rtt time.Duration) (grant, recall int) {
	w.share.Use(n, now, rtt)
	w.owed += n
	trips, steady := w.rate.add(n, now, rtt)
	need := min(minWindow+trips+trips/2, maxWindow)
	if rtt < nearRTT {
		need = min(need, nearWindow)
	}
	limit := w.limit()
	if more := min(need, limit) - w.size; more > 0 {
		w.owed += more
		w.resize(w.size + more)
	}
	if steady {
		recall = w.shrink(limit)
	}
	return w.takeGrant(), recall
}

// takeGrant returns the credit to give to the peer now.
func (w *window) takeGrant() (grant int) {
	if w.size > 0 && w.owed >= w.size/4 {
		grant, w.owed = w.owed, 0
		w.left += grant
	}
	return grant
}

// shrink reduces the window towards size, and returns how much unused credit has to be recalled for that.
func (w *window) shrink(size int) (recall int) {
	excess := w.size - w.recalled - size
	if excess <= 0 {
		return 0
	}
	cut := min(excess, w.owed)
	w.owed -= cut
	w.resize(w.size - cut)
	if w.recalled > 0 {
		return 0
	}
	w.recalled = min(excess-cut, w.left)
	return w.recalled
}

// yield is shrink for an idle window, which later grows as fast as a new one.
func (w *window) yield(now time.Time) (recall int) {
	w.rate = meter{since: now}
	return w.shrink(minWindow)
}

// returned handles the answer to a recall. It returns false if the peer gives back more than that.
// The smaller window may owe credit, so takeGrant must follow.
func (w *window) returned(n int) bool {
	if w.size == 0 { // closed
		return true
	}
	if n > w.recalled || n > w.left {
		return false
	}
	w.recalled = 0
	w.left -= n
	w.resize(w.size - n)
	return true
}

// close returns the memory to the budget.
func (w *window) close() { w.resize(0) }
