//go:build !nosecp256k1

package whole

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"kith/gossip"
	"kith/internal/netsim"
	"kith/internal/tier"
	"kith/p2p"
	"kith/port"
)

// A relayedPair is two members without a direct path, and their two relays.
type relayedPair struct {
	*layout
	a, b *layoutMember
}

// sleepPort answers a request after the duration that it contains.
const sleepPort = 2

func (l *layout) addRelayedPair() relayedPair {
	l.Net.SetConditions(5*time.Millisecond, 0, 0)
	seed := l.addGate(nil, netsim.OnlyIPv4)
	l.addGate(nil, netsim.OnlyIPv4)
	add := func(i int) *layoutMember {
		m := l.add(&netsim.Site{Families: netsim.OnlyIPv4, Range: i, NAT: netsim.NoUDP}, 0, seed)
		m.delay = 3 * time.Second
		return m
	}
	return relayedPair{l, add(0), add(1)}
}

func (p relayedPair) startPair() {
	p.start()
	sleep := port.HandlerFunc(func(ctx context.Context, m *port.Message) ([]byte, error) {
		return nil, netsim.Sleep(ctx, must(time.ParseDuration(string(m.Data))))
	})
	p.check(p.a.node.Handle(sleepPort, "", port.Request, sleep))
	p.check(p.b.node.Handle(sleepPort, "", port.Request, sleep))
	p.gates[0].seed = p.gates[1] // for its restart
	time.Sleep(5 * time.Second)
}

func (p relayedPair) session() *p2p.Peer { return p.a.server.Peer(p.b.id()) }

func (p relayedPair) relay() *layoutMember {
	for _, g := range p.gates {
		if g.id() == p.session().Relay() {
			return g
		}
	}
	p.t.Fatal("the pair has no relayed session")
	return nil
}

// keepCalling makes one call after the other, each of which takes so long and must succeed.
func (p relayedPair) keepCalling(from, to *layoutMember, each time.Duration) (stop func()) {
	client := must(from.node.ConnectTo(p.t.Context(), to.name, sleepPort))
	running, cancel := context.WithCancel(p.t.Context())
	var loop sync.WaitGroup
	loop.Go(func() {
		defer client.Close()
		for running.Err() == nil {
			ctx, cancel := context.WithTimeout(p.t.Context(), each+firstReplyTime)
			_, err := client.Request(ctx, []byte(each.String()))
			cancel()
			if err != nil {
				p.t.Errorf("%s calls %s: %v", from.name, to.name, err)
				return
			}
		}
	})
	return func() {
		cancel()
		loop.Wait()
	}
}

func (p relayedPair) restart(relay *layoutMember) {
	p.check(relay.node.Shutdown(p.t.Context()))
	time.Sleep(5 * time.Second)
	p.startCluster(relay, p.logger(relay))
}

func TestMove_RollingRestartOfRelays(t *testing.T) {
	for _, light := range []bool{false, true} {
		for _, opener := range []int{0, 1} {
			t.Run(fmt.Sprintf("light=%v/opener=%d", light, opener), func(t *testing.T) {
				withLayout(t, uint64(opener), func(l *layout) {
					p := l.addRelayedPair()
					p.b.light = light
					p.startPair()
					ends := []*layoutMember{p.a, p.b}
					l.wantReply(ends[opener], ends[1-opener])
					defer p.keepCalling(ends[1-opener], ends[opener], 500*time.Millisecond)()
					for range 2 {
						p.restart(p.relay())
						time.Sleep(10 * time.Second)
					}
				})
			})
		}
	}
}

// An operator stops the next relay as soon as the previous one is listed as alive, before that has its role again.
func TestMove_RollingRestartWithoutPause(t *testing.T) {
	withLayout(t, 1, func(l *layout) {
		p := l.addRelayedPair()
		p.startPair()
		defer p.keepCalling(p.a, p.b, 300*time.Millisecond)()
		first := p.relay()
		p.restart(first)
		second := p.relay()
		for !isAliveAt(second, first) {
			time.Sleep(time.Millisecond)
		}
		p.restart(second)
	})
}

func isAliveAt(observer, m *layoutMember) bool {
	return slices.ContainsFunc(observer.node.Members(), func(row gossip.Member) bool { return row.ID == m.id() && row.State == gossip.Alive })
}

// A relay that has left may still run for long, while it finishes its own calls.
func TestMove_StaysIfNoOtherRelayWorks(t *testing.T) {
	withLayout(t, 1, func(l *layout) {
		p := l.addRelayedPair()
		l.gates[1].block(netsim.Refuse, p.b)
		p.startPair()
		defer p.keepCalling(p.a, p.b, time.Second)()
		defer p.keepCalling(p.b, p.a, time.Second)()
		l.check(p.relay().node.Leave(l.t.Context()))
		time.Sleep(10 * time.Second)
	})
}

// timeShutdown returns how long the pair's relay needs to stop, if it may take limit.
func (p relayedPair) timeShutdown(limit time.Duration) time.Duration {
	ctx, cancel := context.WithTimeout(p.t.Context(), limit)
	defer cancel()
	began := time.Now()
	p.check(p.relay().node.Shutdown(ctx))
	return time.Since(began)
}

// The handshake through the other relay takes several seconds.
func TestMove_RelayWaitsForSlowMove(t *testing.T) {
	withLayout(t, 1, func(l *layout) {
		p := l.addRelayedPair()
		p.startPair()
		defer p.keepCalling(p.a, p.b, 300*time.Millisecond)()
		for _, g := range l.gates {
			if g != p.relay() {
				g.SetDistance(300 * time.Millisecond)
			}
		}
		if took := p.timeShutdown(time.Minute); took < 5*time.Second {
			l.t.Errorf("Shutdown takes %v, which is too short for the move", took)
		}
		time.Sleep(5 * time.Second)
	})
}

func TestMove_RelayStopsWhenSessionsHaveMoved(t *testing.T) {
	for _, light := range []bool{false, true} {
		for _, opener := range []int{0, 1} {
			t.Run(fmt.Sprintf("light=%v/opener=%d", light, opener), func(t *testing.T) {
				withLayout(t, uint64(opener), func(l *layout) {
					p := l.addRelayedPair()
					p.b.light = light
					p.startPair()
					ends := []*layoutMember{p.a, p.b}
					l.wantReply(ends[opener], ends[1-opener])
					defer p.keepCalling(ends[1-opener], ends[opener], 100*time.Millisecond)()
					if took := p.timeShutdown(time.Minute); took > 7*time.Second {
						l.t.Errorf("Shutdown takes %v, although the session moves at once", took)
					}
				})
			})
		}
	}
}

func TestMove_RelayWaitsWithinItsLimits(t *testing.T) {
	for limit, want := range map[time.Duration]time.Duration{time.Minute: 10 * time.Second, 5 * time.Second: 5 * time.Second} {
		withLayout(t, 1, func(l *layout) {
			p := l.addRelayedPair()
			l.gates[1].block(netsim.Refuse, p.b)
			p.startPair()
			l.wantReply(p.a, p.b)
			if took := p.timeShutdown(limit); took < want || took > want+time.Second {
				l.t.Errorf("with a limit of %v and a session that cannot move, Shutdown takes %v, want %v", limit, took, want)
			}
		})
	}
}

func TestMove_OnlyRelayStopsAtOnce(t *testing.T) {
	withLayout(t, 1, func(l *layout) {
		p := l.addRelayedPair()
		l.gates[1].noRelay = true
		p.startPair()
		if took := p.timeShutdown(time.Minute); took >= 3*time.Second {
			l.t.Errorf("Shutdown takes %v, although no session can move", took)
		}
	})
}

func TestMove_ToNearerRelay(t *testing.T) {
	tier.Integration(t)
	custom := p2p.Protocol{Name: "custom", Version: 1, Length: 1, Run: func(_ *p2p.Peer, rw p2p.MsgReadWriter) error {
		_, err := rw.ReadMsg()
		return err
	}}
	for name, test := range map[string]struct {
		distance  time.Duration
		protocols []p2p.Protocol
		moves     bool
	}{
		"another continent": {distance: 70 * time.Millisecond, moves: true},
		"the next town":     {distance: 3 * time.Millisecond},
		"a custom protocol": {distance: 70 * time.Millisecond, protocols: []p2p.Protocol{custom}},
	} {
		t.Run(name, func(t *testing.T) {
			withLayout(t, 1, func(l *layout) {
				p := l.addRelayedPair()
				near, far := l.gates[0], l.gates[1]
				far.SetDistance(test.distance)
				p.a.protocols, p.b.protocols = test.protocols, test.protocols
				p.startPair()
				p.restart(near)
				defer p.keepCalling(p.a, p.b, 100*time.Millisecond)()
				defer p.keepCalling(p.b, p.a, 4*time.Second)()
				time.Sleep(time.Minute)
				if moved := p.relay() == near; moved != test.moves {
					l.t.Errorf("the session has moved: %v, want %v", moved, test.moves)
				}
				settled := p.session()
				time.Sleep(2 * time.Minute)
				if p.session() != settled {
					l.t.Error("the session has moved again")
				}
			})
		})
	}
}

// A long call keeps the first session open, while the second relay becomes the distant one.
func TestMove_WaitsForPredecessor(t *testing.T) {
	tier.Integration(t)
	withLayout(t, 1, func(l *layout) {
		p := l.addRelayedPair()
		p.startPair()
		first := p.relay()
		first.SetDistance(70 * time.Millisecond)
		finish := p.keepCalling(p.a, p.b, 6*time.Minute)
		defer finish()
		time.Sleep(3 * time.Minute)
		second := p.relay()
		first.SetDistance(0)
		second.SetDistance(70 * time.Millisecond)
		finish()
		if second == first || p.relay() != second {
			l.t.Errorf("during the call, the relays were %s, %s and %s; want one move", first.name, second.name, p.relay().name)
		}
		time.Sleep(time.Minute)
		if p.relay() != first {
			l.t.Error("the session has not moved after the call")
		}
	})
}
