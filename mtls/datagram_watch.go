package mtls

import (
	"time"

	"github.com/quic-go/quic-go"
)

// A lossWatch finds out that a datagram connection has become useless while datagrams are sent.
//
// quic-go looks for the largest packets that pass, but never returns to smaller ones. When the path
// gets a smaller MTU, for example through a tunnel, all full packets are lost from then on, although
// the connection seems to work. A new connection begins with packets of 1200 bytes.
type lossWatch struct {
	running  bool
	last     quic.ConnectionStats // at the previous check
	reported bool                 // the peer has reported packs since then
	failures int                  // consecutive checks that found most packets lost
	stuck    bool                 // the connection was closed for that reason
}

const (
	// The checks are watchEvery and two round trips apart, because QUIC needs more than one to
	// notice a loss. After maxFailures, less than a second on most paths, the connection is replaced.
	watchEvery  = 200 * time.Millisecond
	maxFailures = 2
	// minLost packets must be lost between two checks, so that a slow sender tolerates some.
	minLost = 8
)

func (d *datagrams) startWatchLocked(c *datagramConn) {
	c.watch = lossWatch{running: true, last: c.conn.ConnectionStats()}
	d.checkLater(c, c.watch.last)
}

func (d *datagrams) checkLater(c *datagramConn, now quic.ConnectionStats) {
	time.AfterFunc(watchEvery+2*now.SmoothedRTT, func() { d.checkLoss(c) })
}

// checkLoss stops the watch if nothing is being sent. The next pack starts it again.
func (d *datagrams) checkLoss(c *datagramConn) {
	d.mu.Lock()
	sending := d.writing && d.conn == c
	d.mu.Unlock()
	now := c.conn.ConnectionStats()
	c.mu.Lock()
	w := &c.watch
	if idle := !sending && now.PacketsSent-w.last.PacketsSent < minLost; idle || c.conn.Context().Err() != nil {
		w.running = false
		c.mu.Unlock()
		return
	}
	if w.useless(now, sending) {
		w.failures++
	} else {
		w.failures = 0
	}
	w.last, w.reported = now, false
	w.stuck = w.failures == maxFailures
	stuck := w.stuck
	c.mu.Unlock()
	if stuck {
		c.conn.CloseWithError(0, "")
		return
	}
	d.checkLater(c, now)
}

// useless reports whether most bytes were lost since the last check. If nothing at all arrives, QUIC
// does not count losses, but the peer also reports no packs.
func (w *lossWatch) useless(now quic.ConnectionStats, sending bool) bool {
	lost, sent := int64(now.BytesLost-w.last.BytesLost), int64(now.BytesSent-w.last.BytesSent)
	unanswered := sending && !w.reported
	mostlyLost := int64(now.PacketsLost-w.last.PacketsLost) >= minLost && 2*lost > sent
	return unanswered || mostlyLost
}
