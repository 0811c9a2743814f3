package gossip_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"kith/gossip"
	"kith/node"
	"kith/p2p"
	"kith/p2p/p2ptest"
)

func TestSetReach(t *testing.T) {
	runCluster(t, 3, lan(t), func(t *testing.T, r *rig) {
		relay := p2ptest.ID("n0")
		want := gossip.Reach{Relays: []node.ID{relay}, PortPerPeer: true, NoUDP: true}
		if err := r.node("n1").g.SetReach(want); err != nil {
			t.Fatal(err)
		}
		if err := r.node("n0").g.SetReach(gossip.Reach{Relay: true}); err != nil {
			t.Fatal(err)
		}
		r.within(time.Second, "the new records", func() bool {
			m, _ := r.node("n2").g.Member(p2ptest.ID("n1"))
			s, _ := r.node("n2").g.Member(relay)
			return m.Reach.PortPerPeer && m.Reach.NoUDP && !m.Reach.Relay && slices.Equal(m.Reach.Relays, want.Relays) && s.Reach.Relay
		})
		var limit *gossip.LimitError
		err := r.node("n1").g.SetReach(gossip.Reach{Relays: make([]node.ID, 3)})
		if !errors.As(err, &limit) || err.Error() != "gossip: set reach: number of relays is 3, the limit is 2" {
			t.Errorf("SetReach with three relays = %v", err)
		}
	})
}

func TestRequestDial(t *testing.T) {
	runDialers(t, func(t *testing.T, r *rig, dialled chan node.ID) {
		for range 3 { // of which the last two are too early
			r.node("n1").g.RequestDial(p2ptest.ID("n2"))
			time.Sleep(time.Second)
		}
		r.node("n1").g.RequestDial(p2ptest.ID("n1"))
		r.node("n1").g.RequestDial(p2ptest.ID("unknown"))
		time.Sleep(2 * time.Second)
		r.node("n1").g.RequestDial(p2ptest.ID("n2"))
		time.Sleep(time.Second)
		if len(dialled) != 2 || <-dialled != p2ptest.ID("n1") {
			t.Errorf("%d calls of DialBack, want 2 for n1", len(dialled))
		}
	})
}

// A request reaches a member with which there is no session through another one.
func TestRequestDial_ThroughAnotherMember(t *testing.T) {
	runDialers(t, func(t *testing.T, r *rig, dialled chan node.ID) {
		r.net.Cut("n1", "n2")
		time.Sleep(time.Minute)
		r.node("n1").g.RequestDial(p2ptest.ID("n2"))
		time.Sleep(time.Second)
		if len(dialled) != 1 || <-dialled != p2ptest.ID("n1") {
			t.Errorf("%d calls of DialBack, want one for n1", len(dialled))
		}
		if !r.allSeeAlive(3)() {
			t.Errorf("n1 sees %v, want all alive", r.node("n1").states())
		}
	})
}

// runDialers runs a cluster of three nodes that record which nodes they are requested to dial.
func runDialers(t *testing.T, f func(t *testing.T, r *rig, dialled chan node.ID)) {
	synctest.Test(t, func(t *testing.T) {
		dialled := make(chan node.ID, 10)
		r := &rig{t: t, net: lan(t), configure: func(g *gossip.Gossip) {
			g.DialBack = func(_ context.Context, n *node.Node) { dialled <- n.ID }
		}}
		defer r.close()
		for _, name := range []string{"n0", "n1", "n2"} {
			r.start(name)
		}
		r.within(5*time.Second, "start", r.allSeeAlive(3))
		f(t, r, dialled)
	})
}

// A relay that fails breaks the sessions of all members behind it. So the end of a relayed session is no
// sign that the member has failed, but missing heartbeats are.
func TestRelayedSession_EndIsNoEvidence(t *testing.T) {
	took := map[bool]time.Duration{}
	for _, relayed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			r := &rig{t: t, net: lan(t), relayed: relayed}
			defer r.close()
			for _, name := range []string{"n0", "n1", "n2", "n3"} {
				r.start(name)
			}
			r.within(5*time.Second, "start", r.allSeeAlive(4))
			time.Sleep(20 * time.Second)
			r.net.Kill("n3")
			took[relayed] = r.within(10*time.Second, "a killed process", r.allSee("n3", gossip.Dead))
		})
	}
	if took[false] > 2*time.Second || took[true] < 5*time.Second {
		t.Errorf("a killed process was detected after %v, and with relayed sessions after %v; want 2 s at most, and 5 s at least", took[false], took[true])
	}
}

// The sessions of a relayedTransport run through the node 1, according to their Stats.
type relayedTransport struct{ p2p.Transport }

func (t relayedTransport) Dial(ctx context.Context, n *node.Node) (p2p.Session, error) {
	return relayedSession(t.Transport.Dial(ctx, n))
}

func (t relayedTransport) Listen(ctx context.Context, addr string) (p2p.Listener, error) {
	l, err := t.Transport.Listen(ctx, addr)
	return relayedListener{l}, err
}

type relayedListener struct{ p2p.Listener }

func (l relayedListener) Accept() (p2p.Pending, error) {
	p, err := l.Listener.Accept()
	return relayedPending{p}, err
}

type relayedPending struct{ p2p.Pending }

func (p relayedPending) Handshake(ctx context.Context) (p2p.Session, error) {
	return relayedSession(p.Pending.Handshake(ctx))
}

func relayedSession(s p2p.Session, err error) (p2p.Session, error) {
	if err != nil {
		return nil, err
	}
	return throughRelay{s}, nil
}

type throughRelay struct{ p2p.Session }

func (s throughRelay) Stats() p2p.SessionStats {
	stats := s.Session.Stats()
	stats.Relay = node.ID{1}
	return stats
}
