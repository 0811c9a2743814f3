package mtls

import (
	"encoding/binary"
	"time"
)

const (
	// maxInFlight limits the packs that the peer has not reported, for each inFlightRTT of the
	// round-trip time. It is a little less than the 128 that quic-go keeps.
	maxInFlight = 120
	inFlightRTT = 2 * time.Millisecond
	// For the firstPacks, the round trip counts without firstError. On a busy machine, the few samples of a new
	// connection gave that much for a LAN, and its first bursts overran the receiver in 8 of 12 runs.
	firstPacks = 1024
	firstError = 16 * time.Millisecond
	// reportEvery is how many packs are received before a report is sent, if no pack carries it.
	reportEvery = 32
	// reportTimeout is how long a sender at maxInFlight waits for a report before it probes. If the peer then
	// sends anything but a report, all packs in flight count as lost.
	reportTimeout = 50 * time.Millisecond
)

// A pacer counts the packs in flight and the received packs not yet reported. It has no clock and
// no lock. Numbers wrap around.
type pacer struct {
	sent       uint32 // number of the last pack sent
	reported   uint32 // highest number that the peer has reported
	received   uint32 // highest number received
	unreported int    // packs received since the last report
}

func (p *pacer) inFlight() int { return int(p.sent - p.reported) }

// limit returns how many packs may be in flight on a path with this round-trip time.
func (p *pacer) limit(trip time.Duration) int {
	if p.sent < firstPacks {
		trip -= firstError
	}
	return maxInFlight * max(1, int(trip/inFlightRTT))
}

func (p *pacer) stamp(b []byte) {
	if len(b) > packHeader {
		p.sent++
	}
	binary.BigEndian.PutUint32(b, p.sent)
	binary.BigEndian.PutUint32(b[4:], p.received)
	p.unreported = 0
}

// receive handles the header of a pack. It reports whether the peer has reported more packs, and
// whether a report to the peer is due.
func (p *pacer) receive(b []byte) (progress, reportDue bool) {
	number, reported := binary.BigEndian.Uint32(b), binary.BigEndian.Uint32(b[4:])
	if int32(number-p.received) > 0 {
		p.received = number
	}
	if int32(reported-p.reported) > 0 && int32(p.sent-reported) >= 0 {
		p.reported = reported
		progress = true
	}
	if len(b) > packHeader {
		p.unreported++
	}
	return progress, p.unreported >= reportEvery
}

func (p *pacer) assumeLost() { p.reported = p.sent }

// signsOfLife change while the peer runs, also if its UDP packets do not arrive.
type signsOfLife struct {
	packets uint64
	session int64 // keepalive.received
}

// waitForReport waits until another pack may be sent, or returns false if the connection is closed.
func (d *datagrams) waitForReport(c *datagramConn, trip time.Duration) bool {
	var probed signsOfLife // when the report was first overdue
	for {
		c.mu.Lock()
		c.waiting = c.pacer.inFlight() >= c.pacer.limit(trip)
		waiting := c.waiting
		c.mu.Unlock()
		if !waiting {
			return true
		}
		c.timer.Reset(reportTimeout)
		select {
		case <-c.wake:
			d.sendReport(c)
		case <-c.timer.C:
			switch now := (signsOfLife{c.conn.ConnectionStats().PacketsReceived, d.s.alive.received.Load()}); {
			case probed == signsOfLife{}:
				probed = now
				d.send(c, pack{b: make([]byte, packHeader)}) // a peer that runs acknowledges it
			case now != probed: // one that has paused would keep only 128 packs of a burst
				c.mu.Lock()
				c.pacer.assumeLost()
				c.mu.Unlock()
			}
		case <-c.conn.Context().Done():
			return false
		}
	}
}

// sendReport sends a pack without datagrams if a report is due.
func (d *datagrams) sendReport(c *datagramConn) {
	c.mu.Lock()
	due := c.pacer.unreported >= reportEvery
	c.mu.Unlock()
	if due {
		d.send(c, pack{b: make([]byte, packHeader)})
	}
}
