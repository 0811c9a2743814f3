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
func maxSilence(trip time.Duration) time.Duration { return minSilence + 2*trip }

// grace is how long packs wait for a silent connection while the session works. With it, a burst at 2 Mbit/s outlasts a
// gap of 1.7 s in UDP alone. It is short because these packs arrive behind newer messages from the session.
func grace(trip time.Duration) time.Duration { return minSilence + 4*trip }

// An answers changes when the peer acknowledges something. Received packets prove less: if UDP fails in one direction, the
// peer's own packs and probes still arrive.
type answers struct {
	latest, smoothed time.Duration // each acknowledgement gives a new sample of the round trip
	reports          uint64        // for fast links, whose samples can be equal with a coarse clock
}

func (c *datagramConn) answers(s quic.ConnectionStats) answers {
	return answers{s.LatestRTT, s.SmoothedRTT, c.reports.Load()}
}

// watchLocked is called before packs are sent, and starts the watch. A session watches its own connection.
func (d *datagrams) watchLocked(c *datagramConn, stats quic.ConnectionStats) {
	if !c.alone {
		return
	}
	// The silence begins with the first unanswered pack. A stream of 60 a second waits only 1.5 s later, when QUIC's
	// buffers are full.
	now := c.answers(stats)
	if now != c.answered {
		c.answered, c.unanswered = now, time.Now()
	}
	if !c.watched {
		c.watched = true
		w := &watch{d: d, c: c, last: now, silence: time.Since(c.unanswered)}
		d.loops.Go(w.run)
	}
}

// A watch marks a connection as silent while packs wait and the peer acknowledges nothing, so that new messages use the
// session long before QUIC's idle timeout. A slow or lossy link still carries acknowledgements.
type watch struct {
	d       *datagrams
	c       *datagramConn
	last    answers
	silence time.Duration // since they have changed
}

// run returns when no pack waits, or the connection is closed.
func (w *watch) run() {
	for w.awaitSilence() {
		w.c.silent.Store(true)
		if !w.awaitAnswer() {
			w.c.conn.CloseWithError(0, "")
			return
		}
		w.c.silent.Store(false)
	}
}

func (w *watch) awaitSilence() bool {
	for waited := time.Duration(0); waited < minWait || w.silence < maxSilence(w.last.smoothed); waited += watchEvery {
		if !w.step() || !w.packsWait() {
			return false
		}
	}
	return true
}

// awaitAnswer returns false after the grace. That does not run while the session is silent too: the peer may only have
// paused, and no message can overtake the packs.
func (w *watch) awaitAnswer() bool {
	s := w.d.s
	asked := time.Since(s.began)
	s.Ping()
	for left := grace(w.last.smoothed); left > 0 && w.step(); {
		if w.silence == 0 {
			return true
		}
		if s.alive.answered(asked, w.last.smoothed) {
			left -= watchEvery
		}
	}
	return false
}

// step waits for the next check, or returns false if the connection is closed.
func (w *watch) step() bool {
	if !deadline.Sleep(w.c.conn.Context(), watchEvery) {
		return false
	}
	w.silence += watchEvery // not the elapsed time, which includes a pause of this process
	if now := w.c.answers(w.c.conn.ConnectionStats()); now != w.last {
		w.last, w.silence = now, 0
	}
	return true
}

// If packsWait returns false, the next pack starts another watch.
func (w *watch) packsWait() bool {
	w.d.mu.Lock()
	defer w.d.mu.Unlock()
	w.c.watched = w.d.writing
	return w.c.watched
}
