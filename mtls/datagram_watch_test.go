package mtls

import (
	"sync/atomic"
	"testing"
	"time"

	"kith/internal/udpsim"
)

// watched returns the datagram connection, and has it watched as beside a session over TCP, which the link lacks.
func watched(from *channel) *datagramConn {
	d := &from.s.datagrams
	d.mu.Lock()
	defer d.mu.Unlock()
	d.conn.alone = true
	return d.conn
}

// The burst fills a queue of 2 s. That must neither end the connection nor multiply the time in which an outage is noticed.
func TestDatagrams_OutageBehindALongQueue(t *testing.T) {
	withLink(t, &udpsim.Link{Mbit: 0.5, Trip: homeTrip, Queue: 2 * time.Second}, func(h *homes, from, _ *channel) {
		c := watched(from)
		for range 1000 {
			from.SendDatagram(make([]byte, 1000), nil)
		}
		time.Sleep(4 * time.Second)
		if c.silent.Load() {
			t.Fatal("a connection that works was given up")
		}
		h.link.SetLoss(1)
		time.Sleep(c.conn.ConnectionStats().SmoothedRTT + homeTrip) // what is on its way still arrives
		trip := c.conn.ConnectionStats().SmoothedRTT
		time.Sleep(time.Second + 2*trip)
		if trip < 10*homeTrip || !c.silent.Load() {
			t.Errorf("with a round trip of %v, silent = %v", trip, c.silent.Load())
		}
	})
}

// A stream fills QUIC's buffers long after the silence has begun, and that time counts.
func TestDatagrams_OutageOfAStream(t *testing.T) {
	withLink(t, &udpsim.Link{Mbit: 10, Trip: homeTrip, Queue: time.Second}, func(h *homes, from, _ *channel) {
		d, c := &from.s.datagrams, watched(from)
		h.link.SetLoss(1)
		for waiting := 0; waiting == 0; {
			from.SendDatagram(make([]byte, 1000), nil)
			time.Sleep(23 * time.Millisecond)
			d.mu.Lock()
			waiting = d.queue.packs
			d.mu.Unlock()
		}
		if c.silent.Load() {
			t.Fatal("the connection was given up before packs waited")
		}
		time.Sleep(minWait + watchEvery)
		if !c.silent.Load() {
			t.Error("the outage was not noticed")
		}
	})
}

// Version 0.7.0 keeps a burst through a pause of up to 600 ms and six round trips.
func TestDatagrams_BurstOutlastsAPause(t *testing.T) {
	for _, link := range []*udpsim.Link{{Mbit: 8, Trip: 2 * time.Millisecond}, {Mbit: 8, Trip: homeTrip}, {Mbit: 1, Trip: homeTrip}} {
		link.Queue = time.Minute
		withLink(t, link, func(_ *homes, from, to *channel) {
			c := watched(from)
			var arrived atomic.Int64
			to.OnDatagram(func([]byte) { arrived.Add(1) })
			for range 900 {
				from.SendDatagram(make([]byte, 1000), nil)
			}
			time.Sleep(300 * time.Millisecond)
			pause := 600*time.Millisecond + 6*c.conn.ConnectionStats().SmoothedRTT
			link.Pause(pause)
			time.Sleep(pause)
			if from.HaveDatagrams() {
				t.Errorf("%v Mbit/s: new messages do not use the session after a pause of %v", link.Mbit, pause)
			}
			time.Sleep(20 * time.Second)
			if n := arrived.Load(); n != 900 || !from.HaveDatagrams() {
				t.Errorf("%v Mbit/s: after a pause of %v, %d of 900 have arrived, and HaveDatagrams() = %v",
					link.Mbit, pause, n, from.HaveDatagrams())
			}
		})
	}
}

// Its packs would otherwise arrive seconds after newer messages.
func TestDatagrams_SilentConnectionIsClosed(t *testing.T) {
	withLink(t, &udpsim.Link{Mbit: 10, Trip: homeTrip, Queue: time.Second}, func(h *homes, from, _ *channel) {
		c := watched(from)
		h.link.SetLoss(1)
		for range 900 {
			from.SendDatagram(make([]byte, 1000), nil)
		}
		time.Sleep(time.Second + 6*homeTrip)
		if dropped := from.s.datagrams.dropped.Load(); c.conn.Context().Err() == nil || dropped < 800 {
			t.Errorf("the connection has the error %v, and %d of 900 datagrams were dropped", c.conn.Context().Err(), dropped)
		}
	})
}
