//go:build !nosecp256k1

package mesh

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/netsim"
	"kith/internal/udpsim"
	"kith/node"
	"kith/p2p"
)

// A closingSession is one whose Run returns when it has sent its messages of 1 kB.
type closingSession struct {
	sender, receiver *Network
	messages         int
	before           func() // runs before the first message
	dialAgain        bool   // a Dial waits for the session to end
}

// An ending is what both sides know when a closingSession has ended.
type ending struct {
	took     time.Duration // after Run
	err      error         // of the sender's Peer
	arrived  int
	timedOut bool // the receiver had given up before the sender
}

func (c closingSession) end(t *testing.T) ending {
	received, ends, done := make(chan ending, 8), make(chan p2p.MsgReadWriter, 8), make(chan struct{})
	to := *startSimulated(t, "receiver", c.receiver, func(_ *p2p.Peer, rw p2p.MsgReadWriter) error {
		for n := 0; ; n++ {
			if _, err := rw.ReadMsg(); err != nil {
				received <- ending{arrived: n, timedOut: errors.Is(err, p2p.DiscReadTimeout)}
				return err
			}
		}
	}).Self()
	to.Hosts = []string{"198.51.100.2:30303"}
	sender := startSimulated(t, "sender", c.sender, func(_ *p2p.Peer, rw p2p.MsgReadWriter) error {
		ends <- rw
		<-done
		return nil
	})
	time.Sleep(5 * time.Second)
	first := must(sender.Dial(t.Context(), &to)).Peer()
	time.Sleep(time.Second)
	c.before()
	rw := <-ends
	for range c.messages {
		must(0, rw.WriteMsg(p2p.Msg{Payload: make([]byte, 1000)}))
	}
	close(done)
	synctest.Wait()
	began := time.Now()
	if c.dialAgain {
		go sender.Dial(t.Context(), &to) // its result depends on the state of the network
	}
	<-first.Done()
	took, receiverWasFirst := time.Since(began), len(received) > 0
	e := <-received
	return ending{took, first.Err(), e.arrived, e.timedOut && receiverWasFirst}
}

func overQUIC(link *udpsim.Link) closingSession {
	return closingSession{
		sender: &Network{Net: home{link.Host("198.51.100.1")}}, receiver: &Network{Net: home{link.Host("198.51.100.2")}},
		before: func() {}, dialAgain: true,
	}
}

// A muteHome receives, but loses what it sends once it is muted.
type muteHome struct {
	home
	muted *atomic.Bool
}

func (h muteHome) ListenPacket(ctx context.Context, network, addr string) (net.PacketConn, error) {
	conn, err := h.home.ListenPacket(ctx, network, addr)
	return muteSocket{conn.(bufferedSocket), h.muted}, err
}

type bufferedSocket interface {
	net.PacketConn
	SetReadBuffer(int) error
	SetWriteBuffer(int) error
}

type muteSocket struct {
	bufferedSocket
	muted *atomic.Bool
}

func (s muteSocket) WriteTo(b []byte, to net.Addr) (int, error) {
	if s.muted.Load() {
		return len(b), nil
	}
	return s.bufferedSocket.WriteTo(b, to)
}

// If only the sender's packets are lost, the receiver closes the connection. Otherwise QUIC's idle timeout does.
func TestRun_ReportsMessagesThatQUICHasLost(t *testing.T) {
	for name, receiverLoses := range map[string]float64{"both directions": 1, "one direction": 0} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				link, muted := &udpsim.Link{Mbit: 100, Trip: 50 * time.Millisecond, Queue: 50 * time.Millisecond}, new(atomic.Bool)
				e := closingSession{
					sender:   &Network{Net: muteHome{home{link.Host("198.51.100.1")}, muted}},
					receiver: &Network{Net: home{link.Host("198.51.100.2")}},
					messages: 10, before: func() { muted.Store(true); link.SetLoss(receiverLoses) },
				}.end(t)
				if e.arrived > 0 || !errors.Is(e.err, p2p.ErrUnconfirmed) {
					t.Errorf("%d messages have arrived, and Err() = %v, want none and ErrUnconfirmed", e.arrived, e.err)
				}
			})
		})
	}
}

// Without a Dial, the session lasts for the 8 s of QUIC's idle timeout.
func TestDial_EndsAStalledQUICSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		link := &udpsim.Link{Mbit: 100, Trip: 50 * time.Millisecond, Queue: 50 * time.Millisecond}
		c := overQUIC(link)
		c.messages, c.before = 10, func() { link.SetLoss(1) }
		if e := c.end(t); e.took > 3500*time.Millisecond || !errors.Is(e.err, p2p.ErrUnconfirmed) {
			t.Errorf("the session has ended after %v with %v, want about 3s and ErrUnconfirmed", e.took, e.err)
		}
	})
}

func TestDial_WaitsForAQUICSessionThatAdvances(t *testing.T) {
	for name, test := range map[string]struct {
		mbit     float64
		trip     time.Duration
		messages int
		outage   time.Duration
	}{
		"slow link":    {0.032, 50 * time.Millisecond, 40, 0},
		"long link":    {0.128, 800 * time.Millisecond, 100, 0},
		"brief outage": {100, 50 * time.Millisecond, 100, 1500 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				link := &udpsim.Link{Mbit: 100, Trip: 50 * time.Millisecond, Queue: 2 * time.Second}
				c := overQUIC(link)
				c.messages = test.messages
				c.before = func() {
					synctest.Wait()
					link.Mbit, link.Trip = test.mbit, test.trip
					if test.outage > 0 {
						link.SetLoss(1)
						time.AfterFunc(test.outage, func() { link.SetLoss(0) })
					}
				}
				// On the slow link, a lost packet sometimes needs longer than the receiver waits. That must be reported.
				e := c.end(t)
				lost := e.timedOut && name == "slow link"
				if (e.arrived != c.messages && !lost) || errors.Is(e.err, p2p.ErrUnconfirmed) != lost {
					t.Errorf("%d of %d messages have arrived after %v, and Err() = %v", e.arrived, c.messages, e.took, e.err)
				}
			})
		})
	}
}

func TestDial_WaitsForARelayedSessionUntilItsPathFails(t *testing.T) {
	for _, dead := range []string{"sender", "receiver"} {
		t.Run(dead, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sim := netsim.New(1)
				from, to := sim.Boot(netip.MustParseAddr("198.51.100.1")), sim.Boot(netip.MustParseAddr("198.51.100.2"))
				middle := sim.Boot(netip.MustParseAddr("198.51.100.3"))
				relays := []*node.Node{startSimulated(t, "relay", &Network{Net: middle, Serve: &Limits{}}, nil).Self()}
				sim.Block(from, to)
				sim.Block(to, from)
				end := map[string]*netsim.Machine{"sender": from, "receiver": to}[dead]
				c := closingSession{
					sender: &Network{Net: from, Relays: relays}, receiver: &Network{Net: to, Relays: relays}, messages: 10,
					before: func() { sim.SetBlocked([][2]*netsim.Machine{{end, middle}, {middle, end}}, true) }, dialAgain: true,
				}
				if e := c.end(t); e.took > 7*time.Second || !errors.Is(e.err, p2p.ErrUnconfirmed) {
					t.Errorf("the session has ended after %v with %v, want at most 7s and ErrUnconfirmed", e.took, e.err)
				}
			})
		})
	}
}
