package mtls

import (
	"time"

	"github.com/quic-go/quic-go"

	"kith/internal/deadline"
)

const (
	watchEvery = 50 * time.Millisecond
	// minSilence covers delayed acknowledgements, and the short gaps of a radio link.
	minSilence = 400 * time.Millisecond
	// minWait tells packs that wait from one that the writer is about to take.
	minWait = 2 * watchEvery
)

// maxSilence allows for two round trips, so that QUIC can probe after a loss.
func maxSilence(s quic.ConnectionStats) time.Duration { return minSilence + 2*s.SmoothedRTT }

// grace is how long the packs wait for a silent connection, whose receiver may only have paused. With it, a burst at
// 2 Mbit/s outlasts a pause of 1.7 s. It is short because these packs arrive behind newer messages from the session.
func grace(s quic.ConnectionStats) time.Duration { return minSilence + 4*s.SmoothedRTT }

// watchLocked is called before packs are sent, and starts the watch. A session watches its own connection.
func (d *datagrams) watchLocked(c *datagramConn, stats quic.ConnectionStats) {
	if !c.alone {
		return
	}
	// The silence begins with the first unanswered pack. A stream of 60 a second waits only 1.5 s later, when QUIC's
	// buffers are full.
	if stats.PacketsReceived != c.answers {
		c.answers, c.unanswered = stats.PacketsReceived, time.Now()
	}
	if !c.watched {
		c.watched = true
		silent := time.Since(c.unanswered)
		d.loops.Go(func() { d.watch(c, stats, silent) })
	}
}

// watch marks a connection as silent while packs wait and nothing at all arrives, so that new messages use the session
// long before QUIC's idle timeout, and closes it after the grace. A slow or lossy link still carries acknowledgements.
// watch returns when no pack waits.
func (d *datagrams) watch(c *datagramConn, last quic.ConnectionStats, silent time.Duration) {
	var paused time.Duration // since c.silent was set
	for waited := watchEvery; paused < grace(last); waited += watchEvery {
		if !deadline.Sleep(c.conn.Context(), watchEvery) || !d.continueWatch(c) {
			return
		}
		now := c.conn.ConnectionStats()
		silent += watchEvery // not the elapsed time, which includes a pause of this process
		switch {
		case now.PacketsReceived != last.PacketsReceived:
			silent, paused = 0, 0
		case c.silent.Load():
			paused += watchEvery
		}
		c.silent.Store(waited >= minWait && silent >= maxSilence(now))
		last = now
	}
	c.conn.CloseWithError(0, "")
}

// continueWatch reports whether packs wait. Otherwise the next pack starts another watch.
func (d *datagrams) continueWatch(c *datagramConn) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	c.watched = d.writing
	if !c.watched {
		c.silent.Store(false)
	}
	return c.watched
}
