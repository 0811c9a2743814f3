package cluster_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kith/cluster"
	"kith/gossip"
	"kith/mtls"
	"kith/port"
)

// updatesOverSession are unreliable messages between members without UDP on a link of 500 kbit/s.
type updatesOverSession struct {
	t                *testing.T
	sender, receiver *cluster.Node
	updates, probes  *port.Client
	handled          atomic.Int64
}

func withUpdatesOverSession(t *testing.T, f func(*testing.T, *updatesOverSession)) {
	noUDP := func(n *cluster.Node, _ int) { n.Transport.(*mtls.Transport).NoQUIC = true }
	withSimCluster(t, 1, 2, noUDP, func(t *testing.T, c *simCluster) {
		c.net.AddLink(500, 100*time.Millisecond, c.all[1].m)
		u := &updatesOverSession{t: t, sender: c.all[0].Node, receiver: c.all[1].Node}
		u.updates = offerAndConnect(t, c, 11, port.Unreliable, port.HandlerFunc(u.receive))
		u.probes = offerAndConnect(t, c, 12, port.Request, echo)
		f(t, u)
	})
}

// offerAndConnect opens a port at the second member, and returns the first member's Client for it.
func offerAndConnect(t *testing.T, c *simCluster, number uint16, mode port.Mode, h port.Handler) *port.Client {
	t.Helper()
	if err := c.all[1].Handle(number, "", mode, h); err != nil {
		t.Fatal(err)
	}
	client, err := c.all[0].ConnectTo(t.Context(), c.all[1].name, number)
	if err != nil {
		t.Fatal(err)
	}
	return client
}

func (u *updatesOverSession) send(size int) {
	if err := u.updates.Send(u.t.Context(), make([]byte, size)); err != nil {
		u.t.Error(err)
	}
}

func (u *updatesOverSession) receive(context.Context, *port.Message) ([]byte, error) {
	u.handled.Add(1)
	return nil, nil
}

func TestUnreliable_OverloadedSessionCarriesRequests(t *testing.T) {
	withUpdatesOverSession(t, func(t *testing.T, u *updatesOverSession) {
		var sending sync.WaitGroup
		defer sending.Wait()
		sending.Go(func() {
			for range 30 * 125 { // twice the capacity
				u.send(1000)
				time.Sleep(time.Second / 125)
			}
		})
		var slowest time.Duration
		for end := time.Now().Add(25 * time.Second); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
			began := time.Now()
			if _, err := u.probes.Request(t.Context(), nil); err != nil {
				t.Fatal(err)
			}
			slowest = max(slowest, time.Since(began))
		}
		// Unlike a real socket, the simulated one holds 4 s. Behind the session's whole queue, a request takes 9.4 s.
		if slowest > 7500*time.Millisecond {
			t.Errorf("the slowest request took %v, want at most 7.5s", slowest)
		}
	})
}

func TestUnreliable_BurstOverSession(t *testing.T) {
	for size, count := range map[int]int{1000: 500, 64: 3500} {
		withUpdatesOverSession(t, func(t *testing.T, u *updatesOverSession) {
			for range count {
				u.send(size)
			}
			time.Sleep(time.Minute)
			if got := u.handled.Load(); got != int64(count) {
				t.Errorf("%d of %d messages of %d bytes have arrived", got, count, size)
			}
		})
	}
}

func TestUnreliable_CloseFollowsBurst(t *testing.T) {
	closeClient := func(u *updatesOverSession) error { return u.updates.Close() }
	for name, tt := range map[string]struct {
		count int64
		close func(*updatesOverSession) error
	}{
		"Client":                     {40, closeClient},
		"Client, after a full queue": {700, closeClient},
		"Node":                       {40, func(u *updatesOverSession) error { return u.sender.Close() }},
	} {
		withUpdatesOverSession(t, func(t *testing.T, u *updatesOverSession) {
			for range tt.count {
				u.send(1000)
			}
			err := tt.close(u)
			time.Sleep(time.Minute)
			if got := u.handled.Load(); err != nil || got != tt.count {
				t.Errorf("%s: Close = %v, and %d of %d messages have arrived", name, err, got, tt.count)
			}
		})
	}
}

// Messages that are sent together share packets, from which each must reach its own port.
func TestUnreliable_PacksForSeveralPorts(t *testing.T) {
	withSimCluster(t, 1, 2, nil, func(t *testing.T, c *simCluster) {
		var arrivals [200]atomic.Int32
		portOf := func(i int) uint16 { return uint16(11 + i%5/3) }
		receive := func(_ context.Context, m *port.Message) ([]byte, error) {
			if i := int(m.Data[0]); m.Port == portOf(i) && len(m.Data) == 1 {
				arrivals[i].Add(1)
			}
			return nil, nil
		}
		clients := make(map[uint16]*port.Client)
		for _, number := range []uint16{11, 12} {
			clients[number] = offerAndConnect(t, c, number, port.Unreliable, port.HandlerFunc(receive))
		}
		for i := range arrivals {
			if err := clients[portOf(i)].Send(t.Context(), []byte{byte(i)}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Second)
		for i := range arrivals {
			if n := arrivals[i].Load(); n != 1 {
				t.Errorf("message %d has reached its port %d times", i, n)
			}
		}
		if n := c.all[1].Server().Peers()[0].Stats().DatagramsIn; n < uint64(len(arrivals)) { // heartbeats count too
			t.Errorf("DatagramsIn = %d, want at least %d", n, len(arrivals))
		}
	})
}

// A member asks to be dialled to learn whether it is reachable. A ping to it would wait for seconds behind the burst.
func TestUnreliable_BurstOutlastsRequestToDial(t *testing.T) {
	for delay := time.Second; delay < 2*time.Second; delay += time.Second / 4 { // a heartbeat would count as the answer
		testRequestToDialDuringBurst(t, delay)
	}
}

func testRequestToDialDuringBurst(t *testing.T, delay time.Duration) {
	withUpdatesOverSession(t, func(t *testing.T, u *updatesOverSession) {
		time.Sleep(time.Minute)
		const count = 500
		for range count {
			u.send(1000)
		}
		time.Sleep(delay)
		u.receiver.Server().Discovery[0].(*gossip.Gossip).RequestDial(u.sender.ID().ID)
		time.Sleep(time.Minute)
		if got := u.handled.Load(); got != count {
			t.Errorf("%d of %d messages have arrived", got, count)
		}
	})
}
