package mtls

import (
	"sync/atomic"
	"testing"
	"time"

	"kith/internal/udpsim"
	"kith/p2p"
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

func TestDatagrams_BurstOutlastsAPause(t *testing.T) {
	for _, link := range []*udpsim.Link{{Mbit: 8, Trip: 2 * time.Millisecond}, {Mbit: 8, Trip: homeTrip}, {Mbit: 1, Trip: homeTrip}} {
		link.Queue = time.Minute
		withLink(t, link, func(_ *homes, from, to *channel) {
			watched(from)
			var arrived atomic.Int64
			to.OnDatagram(func([]byte) { arrived.Add(1) })
			sendBurst(from, 900)
			time.Sleep(300 * time.Millisecond)
			link.Pause(4 * time.Second)
			time.Sleep(3 * time.Second)
			if from.HaveDatagrams() {
				t.Errorf("%v Mbit/s: new messages do not use the session during the pause", link.Mbit)
			}
			time.Sleep(20 * time.Second)
			if n := arrived.Load(); n != 900 || !from.HaveDatagrams() {
				t.Errorf("%v Mbit/s: %d of 900 have arrived, and HaveDatagrams() = %v", link.Mbit, n, from.HaveDatagrams())
			}
		})
	}
}

func sendBurst(from p2p.Datagrams, count int) {
	for range count {
		from.SendDatagram(make([]byte, 1000), nil)
	}
}

// When a receiver continues, QUIC may keep only 128 packs of those that have waited in its socket.
func TestDatagrams_PausedReceiverGetsNoMoreThanItKeeps(t *testing.T) {
	withLink(t, &udpsim.Link{Mbit: 1000, Trip: time.Millisecond, Queue: time.Minute}, func(h *homes, from, to *channel) {
		var arrived atomic.Int64
		to.OnDatagram(func([]byte) { arrived.Add(1) })
		sendBurst(from, 2000) // it enlarges the congestion window
		time.Sleep(time.Second)
		before, sent := arrived.Load(), from.s.datagrams.out.Load()
		h.link.Pause(time.Second)
		sendBurst(from, 200)
		time.Sleep(900 * time.Millisecond)
		if n := from.s.datagrams.out.Load() - sent; n > maxInFlight {
			t.Errorf("%d packs were sent during the pause", n)
		}
		time.Sleep(time.Second)
		if n := arrived.Load() - before; n != 200 {
			t.Errorf("%d of 200 datagrams have arrived", n)
		}
	})
}

// Without the report, the sender continues as soon as the peer answers its probe.
func TestDatagrams_AllPacksInFlightAreLost(t *testing.T) {
	withLink(t, &udpsim.Link{Mbit: 1000, Trip: time.Millisecond, Queue: time.Minute}, func(h *homes, from, to *channel) {
		var arrived atomic.Int64
		to.OnDatagram(func([]byte) { arrived.Add(1) })
		sendBurst(from, 2000)
		time.Sleep(time.Second)
		arrived.Store(0)
		h.link.SetLoss(1)
		sendBurst(from, 200)
		h.link.Lose(1, 10*time.Millisecond)
		time.Sleep(3 * reportTimeout)
		if n := arrived.Load(); n < 200-maxInFlight {
			t.Errorf("%d of 200 datagrams have arrived, want all but the first %d", n, maxInFlight)
		}
	})
}

// The session works, so the waiting packs would otherwise arrive seconds after newer messages.
func TestDatagrams_SilentConnectionIsClosed(t *testing.T) {
	withDatagrams(t, 10*time.Millisecond, func(t *testing.T, u *udpNet, sender, _ p2p.Datagrams) {
		u.blocked.Store(true)
		sendBurst(sender, 900)
		time.Sleep(1500 * time.Millisecond)
		if st := sender.(*channel).s.Stats(); st.DatagramCarrier != "" || st.DatagramsDropped < 800 {
			t.Errorf("Stats() = %+v, want no carrier, and most datagrams dropped", st)
		}
		u.blocked.Store(false)
	})
}

// The receiver's own datagrams still arrive.
func TestDatagrams_OutageInOneDirection(t *testing.T) {
	withDatagrams(t, 10*time.Millisecond, func(t *testing.T, u *udpNet, sender, receiver p2p.Datagrams) {
		u.muted.Store(1)
		for range 100 {
			sendBurst(sender, 2)
			receiver.SendDatagram([]byte("input"), nil)
			time.Sleep(15 * time.Millisecond)
		}
		if sender.HaveDatagrams() {
			t.Error("datagrams still wait for the connection after 1.5 s")
		}
		u.muted.Store(0)
	})
}

// The session shows that the receiver has not paused.
func TestDatagrams_BurstWhileNoReportArrives(t *testing.T) {
	withDatagrams(t, 500*time.Microsecond, func(t *testing.T, u *udpNet, sender, receiver p2p.Datagrams) {
		var arrived atomic.Int64
		receiver.OnDatagram(func([]byte) { arrived.Add(1) })
		sendBurst(sender, 500) // it enlarges the congestion window
		time.Sleep(time.Second)
		arrived.Store(0)
		u.muted.Store(2)
		sendBurst(sender, 150)
		time.Sleep(2 * time.Second)
		if n := arrived.Load(); n != 150 {
			t.Errorf("%d of 150 datagrams have arrived", n)
		}
		u.muted.Store(0)
	})
}
