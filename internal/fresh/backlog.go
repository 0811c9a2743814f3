// Package fresh keeps unreliable messages recent when more arrive than a link or a handler can take.
//
// A [Backlog] decides when a queue drops its oldest messages. That helps only if they wait in this queue, and not in
// a second one behind it. So a handler that has its own queue pauses its [Port], and a [Window] detects the queues
// that nobody reports, such as goroutines that wait for a mutex.
//
// A port with a maximum age needs no such inference. A [Stamp] decides about each message, and a [Turn] keeps the
// messages of a sender at the port.
//
// Backlog, Window and Stamp have no clock and no lock. Their times count from any fixed moment.
//
// Messages that a handler or a session has already taken cannot be dropped. Without a maximum age, a handler keeps the
// excess of its first four seconds, which becomes about 7 s old at twice its capacity, and 30 s at eight times. QUIC
// holds 32 packets, which take 2 s at about 150 kbit/s. A session without datagrams takes 66 KiB at a time, so requests
// wait behind them for about a second at 500 kbit/s.
package fresh

import "time"

const (
	// MaxWait is how long a message may wait in an overloaded queue. It leaves 1.5 s of an age of 2 s for the buffers
	// of the link and for the handler.
	MaxWait = 500 * time.Millisecond
	// period is the shortest time over which arrivals and completions are compared.
	period = time.Second
	// overloadAfter periods of growth make an overload. Anything shorter is a burst, however long it takes to handle.
	// After the 4 s that a Window needs, messages are thus recent from about the 14th second on. Until then, they may
	// be 8 s old at the sender and 30 s at a handler.
	overloadAfter = 9
)

// A Backlog tells lasting overload from a burst. The excess of arrivals keeps reaching new peaks under overload, but
// falls after a burst, also beside a trickle of other messages. Set it to zero whenever a message need not wait.
type Backlog struct {
	begun  bool
	since  time.Duration // the beginning of the period
	served int64         // at that time
	peak   int64         // of the excess
	peaks  int           // periods that have ended with a new one
	calm   int           // periods since the last of them
}

// Overloaded reports whether messages that have waited for longer than MaxWait must make way for one that arrives.
// arrived and served are running totals in any unit. Dropped messages have arrived, but are never served.
func (b *Backlog) Overloaded(now time.Duration, arrived, served int64) bool {
	excess := arrived - served
	switch {
	case !b.begun:
		*b = Backlog{begun: true, since: now, served: served, peak: excess}
	case now-b.since >= period && served > b.served: // a pause says nothing about the capacity
		b.since, b.served = now, served
		b.endPeriod(excess)
	}
	return b.calm == 0 && b.peaks >= overloadAfter
}

func (b *Backlog) endPeriod(excess int64) {
	b.calm++
	switch {
	case excess > b.peak:
		b.peak, b.calm = excess, 0
		b.peaks++
	case b.calm >= overloadAfter: // it is over, although the queue has not been empty
		b.peak, b.peaks = excess, 0
	}
}
