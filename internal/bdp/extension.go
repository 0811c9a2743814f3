// Package bdp sizes receive windows for links with a large bandwidth-delay product. Windows take their memory from a
// [Budget], which recalls it from idle ones, and the round-trip time from a [Trip].
//
// One-way messages, topics and the protocols of a session return credit when the program has taken the data, so a
// reader that is stuck holds a whole window. Their own windows are therefore small, and would carry only 10 MB/s
// with a round trip of 50 ms. Each has an [Extension], through which it passes the credit that it returns:
//
//	sendCredit(extension.Adjust(credit, now, bdp.Terms{Budget: &budget, RTT: rtt, Covered: size / 2, Limit: bdp.MaxSize}))
//
// The sender only sees more or less credit, so it can be of any version.
package bdp

import "time"

const (
	// MaxSize limits an Extension. With a window of 1 MiB, it allows 320 MB/s at a round trip of 50 ms.
	MaxSize = 15 << 20
	// LongTrip is the round trip above which a link is long. On shorter ones, the CPUs are the limit and cause most
	// of the delay.
	LongTrip = 2 * time.Millisecond
)

// An Extension is credit beyond a window. It lets the sender have twice as much in flight as the reader takes in a
// round trip. While credit is the limit, that doubles the rate; once the link is, about one round trip of data waits
// in its queue. A short link, a slow link and a slow reader get no extension.
//
// The zero value is empty. An Extension has no clock and no lock.
type Extension struct {
	share Share
	goal  int       // the size that the last measurement calls for
	since time.Time // the start of the current measurement
	taken int64     // bytes since then
}

// Terms describe a window at the moment when it returns credit.
type Terms struct {
	// Budget and Holder must be the same in all calls for one Extension.
	Budget *Budget
	Holder Holder
	// RTT is the shortest round trip that was measured, or 0. One that includes queueing would grow with the
	// extension.
	RTT time.Duration
	// Covered is how much the window keeps in flight by itself: its size, less the credit that it returns at a time.
	Covered int
	// Limit is the largest extension that is acceptable now. It is 0 until the window has its own largest size.
	Limit int
}

// Size returns the current size in bytes.
func (e *Extension) Size() int { return e.share.Size() }

// Adjust takes the credit that the window is about to return, and returns the credit to send instead. A busy
// Extension shrinks by withholding credit, so the result may be 0.
func (e *Extension) Adjust(credit int, now time.Time, t Terms) int {
	if t.Limit > 0 && t.RTT > LongTrip && !e.since.IsZero() {
		e.measure(credit, now, t)
	} else {
		e.goal = 0
		e.since, e.taken = now, 0
	}
	before := e.Size()
	if before == 0 {
		e.share = t.Budget.NewShare(t.Holder)
	}
	e.share.Use(credit, now, t.RTT)
	e.share.Approach(max(min(e.goal, t.Limit), before-credit, 0))
	return credit + e.Size() - before
}

// measure averages over at least a round trip, because a sender that waits for credit sends in bursts. What may be in
// flight falls by at most a quarter at a time, so that a pause of either program does not undo the growth.
func (e *Extension) measure(n int, now time.Time, t Terms) {
	e.taken += int64(n)
	took := now.Sub(e.since)
	if took < t.RTT {
		return
	}
	perTrip := float64(e.taken) * float64(t.RTT) / float64(took)
	inFlight := max(2*perTrip, 0.75*float64(t.Covered+e.Size()))
	e.goal = int(min(inFlight-float64(t.Covered), MaxSize))
	e.since, e.taken = now, 0
}

// Release returns the size to the budget, when the credit of the sender is no longer valid.
func (e *Extension) Release() {
	e.share.Set(0)
	*e = Extension{}
}

// Shrink reduces the size by up to n bytes of credit that the sender has given up, and returns the rest of them.
func (e *Extension) Shrink(n int) int {
	cut := min(n, e.Size())
	e.share.Set(e.Size() - cut)
	e.goal = 0
	return n - cut
}
