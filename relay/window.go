package relay

import "time"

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

	rate meter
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

// A budget is the memory that the windows of a Relay may use in addition to minWindow each.
type budget struct {
	spare int
	users int // windows larger than minWindow
}

// totalBudget is enough for 35 circuits that each carry 12 MB/s with round trips of 50 ms.
const totalBudget = 64 << 20

// scarce reports whether no window may have more than its share.
func (b *budget) scarce() bool { return b.spare < totalBudget/4 }

func (b *budget) share() int {
	if !b.scarce() {
		return maxWindow
	}
	return minWindow + totalBudget/max(1, b.users)
}

func (b *budget) resize(w *window, size int) {
	if w.size > minWindow {
		b.users--
	}
	b.spare -= max(size, minWindow) - max(w.size, minWindow)
	w.size = size
	if w.size > minWindow {
		b.users++
	}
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
func (w *window) pass(n int, now time.Time, rtt time.Duration, b *budget) (grant, recall int) {
	w.owed += n
	trips, steady := w.rate.add(n, now, rtt)
	need := min(minWindow+trips+trips/2, maxWindow)
	if rtt < nearRTT {
		need = min(need, nearWindow)
	}
	if more := min(need-w.size, b.share()-w.size, b.spare); more > 0 {
		w.owed += more
		b.resize(w, w.size+more)
	}
	if steady {
		recall = w.shrink(need, b)
	}
	if w.owed >= w.size/4 {
		grant, w.owed = w.owed, 0
		w.left += grant
	}
	return grant, recall
}

// shrink gives memory back while it is scarce: of a circuit that has become slow, and of one that
// has more than its share. Credit that the peer does not use has to be recalled.
func (w *window) shrink(need int, b *budget) (recall int) {
	excess := w.size - min(4*need, b.share())
	if excess <= 0 || !b.scarce() {
		return 0
	}
	cut := min(excess, w.owed)
	w.owed -= cut
	b.resize(w, w.size-cut)
	if w.recalled > 0 || excess == cut {
		return 0
	}
	w.recalled = excess - cut
	return w.recalled
}

// returned handles the answer to a recall. It returns false if the peer gives back more than that.
func (w *window) returned(n int, b *budget) bool {
	if w.size == 0 { // closed
		return true
	}
	if n > w.recalled || n > w.left {
		return false
	}
	w.recalled = 0
	w.left -= n
	b.resize(w, w.size-n)
	return true
}

// close returns the memory to the budget.
func (w *window) close(b *budget) { b.resize(w, 0) }
