package cluster_test

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"kith/cluster"
	"kith/gossip"
	"kith/internal/netsim"
	"kith/internal/tier"
	"kith/mtls"
)

// routedCarriers are the routers of n1 and n2 that lead to each carrier between them.
var routedCarriers = []struct {
	name   string
	a      netsim.NATKind
	public bool // n2 has no router
}{{"tcp", netsim.PortRestricted, true}, {"quic", netsim.PortRestricted, false}, {"relay", netsim.Symmetric, false}}

func onAllAddresses(n *cluster.Node, _ int) {
	n.Transport.(*mtls.Transport).Network.(*netsim.Machine).Wildcard = true
}

// onEachCarrier runs f with a node a behind a router of this kind, which has a session with b.
func onEachCarrier(t *testing.T, f func(t *testing.T, c *simCluster, a, b *simNode, kind netsim.NATKind)) {
	for _, carrier := range routedCarriers {
		t.Run(carrier.name, func(t *testing.T) {
			t.Parallel()
			routers := func(net *netsim.Net) []*netsim.Router {
				all := []*netsim.Router{net.Route("203.0.113.1", carrier.a), nil}
				if !carrier.public {
					all[1] = net.Route("203.0.113.2", netsim.PortRestricted)
				}
				return all
			}
			behindRouters(t, routers, func(t *testing.T, c *simCluster) {
				a, b := c.all[1], c.all[2]
				hasCarrier := func() bool { return a.Server().Peer(b.ID().ID).Stats().Carrier == carrier.name }
				eventually(t, time.Second, "the carrier is "+carrier.name, hasCarrier)
				f(t, c, a, b, carrier.a)
				eventually(t, 3*time.Second, "the carrier is "+carrier.name+" again", hasCarrier)
			}, onAllAddresses)
		})
	}
}

// wantReplyWithin calls every 100 ms, because calls on a session that has lost its path wait.
func (s *simNode) wantReplyWithin(limit time.Duration, to *simNode) {
	t := s.cluster.t
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	began := time.Now()
	for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		go func() {
			if client, err := s.Connect(ctx, to.ID(), 8080); err == nil {
				defer client.Close()
				if _, err := client.Request(ctx, nil); err == nil {
					cancel()
				}
			}
		}()
	}
	if took := time.Since(began); took > limit {
		t.Errorf("the first reply from %s to %s came after %v, want at most %v", to.name, s.name, took, limit)
	}
}

func TestRoam_NewAddress(t *testing.T) {
	tier.Slow(t)
	changes := map[string]func(c *simCluster, a *simNode, kind netsim.NATKind){
		"router": func(c *simCluster, _ *simNode, _ netsim.NATKind) { c.net.Renumber(c.routers[1], "203.0.113.9") },
		"laptop": func(c *simCluster, a *simNode, kind netsim.NATKind) {
			a.m.Roam(c.net.Route("203.0.113.9", kind), "192.168.9.2")
		},
	}
	for name, change := range changes {
		t.Run(name, func(t *testing.T) {
			onEachCarrier(t, func(t *testing.T, c *simCluster, a, b *simNode, kind netsim.NATKind) {
				time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(1001 * time.Millisecond))) // just after a look at the routes
				change(c, a, kind)
				back := make(chan struct{})
				go func() {
					defer close(back)
					b.wantReplyWithin(3*time.Second, a)
				}()
				a.wantReplyWithin(3*time.Second, b)
				<-back
				time.Sleep(10 * time.Second)
				c.wantNoFalseDeaths()
				if m, _ := b.Member(a.ID().ID); slices.Contains(m.Addresses, "203.0.113.1:38080") {
					t.Errorf("%s still publishes its old address: %v", a.name, m.Addresses)
				}
			})
		})
	}
}

// A new default route, as with a cable in addition to Wi-Fi, does not close sessions that still work.
// Two handshakes in overtime are all that a node allows itself with a seed.
func TestRoam_DuringHandshakes(t *testing.T) {
	withSimCluster(t, 1, 1, nil, func(t *testing.T, c *simCluster) {
		c.net.SetConditions(10*time.Millisecond, 0, 0)
		c.routers = []*netsim.Router{nil, c.net.Route("203.0.113.1", netsim.NoUDP)}
		laptop := c.add()
		for i, afterTLS := range []time.Duration{45 * time.Millisecond, 6 * time.Second} {
			time.Sleep(afterTLS)
			if laptop.Joined() {
				t.Fatalf("the node has joined before move %d, which is to interrupt a handshake", i)
			}
			laptop.m.Roam(c.net.Route(fmt.Sprint("203.0.113.", i+2), netsim.NoUDP), fmt.Sprintf("192.168.%d.2", i))
		}
		eventually(t, 10*time.Second, "the node has joined", laptop.Joined)
	})
}

// With otherRoute, the route to a peer has another address than the connections, as it can with a proxy.
type otherRoute struct{ *netsim.Machine }

func (otherRoute) Source(context.Context, netip.AddrPort) netip.Addr {
	return netip.MustParseAddr("192.168.9.2")
}

func TestRoam_SlowHandshakeFromAnotherAddressContinues(t *testing.T) {
	configure := func(n *cluster.Node, i int) {
		if tr := n.Transport.(*mtls.Transport); i > 0 {
			tr.Network, tr.NoQUIC = otherRoute{tr.Network.(*netsim.Machine)}, true
		}
	}
	withSimCluster(t, 1, 1, configure, func(t *testing.T, c *simCluster) {
		c.net.SetConditions(10*time.Millisecond, 0, 0)
		s := c.add()
		time.Sleep(35 * time.Millisecond) // the last flight of the seed's TLS handshake is on its way
		c.net.SetConditions(3*time.Second, 0, 0)
		eventually(t, 10*time.Second, "the node has a session", func() bool { return len(s.Server().Peers()) > 0 })
	})
}

func TestRoam_KeepsWorkingSessions(t *testing.T) {
	onEachCarrier(t, func(t *testing.T, c *simCluster, a, b *simNode, _ netsim.NATKind) {
		before := a.Server().Peers()
		a.m.SetSource(simAddr(99).Addr())
		time.Sleep(4 * time.Second)
		for _, p := range before {
			if p.Err() != nil && p.Relay().IsZero() {
				t.Errorf("the session with %s has ended: %v", p.Name(), p.Err())
			}
		}
	})
}

// A pair that began on a relay has left a datagram connection to it, which carries the heartbeats and
// follows a new address silently. So the TCP connection is idle.
func TestRoam_NewAddressWithIdleRelay(t *testing.T) {
	routers := func(net *netsim.Net) []*netsim.Router {
		return []*netsim.Router{net.Route("203.0.113.1", netsim.PortRestricted), net.Route("203.0.113.2", netsim.PortRestricted)}
	}
	behindRouters(t, routers, func(t *testing.T, c *simCluster) {
		a, b := c.all[1], c.all[2]
		c.net.Block(a.m, b.m)
		relay := a.Server().Peer(c.all[0].ID().ID)
		eventually(t, 30*time.Second, "datagrams to the relay", func() bool { return relay.Stats().DatagramCarrier != "" })
		c.net.Heal()
		time.Sleep(time.Minute)
		received := relay.Stats().BytesIn
		eventually(t, 4*time.Second, "something arrives", func() bool { return relay.Stats().BytesIn > received })
		c.net.Renumber(c.routers[1], "203.0.113.9")
		a.wantReplyWithin(3*time.Second, b)
	})
}

// A session over QUIC follows a new address, so no new session shows it.
func TestRoam_NewAddressWithRelayOverQUIC(t *testing.T) {
	tier.Slow(t)
	routers := func(net *netsim.Net) []*netsim.Router {
		return []*netsim.Router{net.Route("203.0.113.1", netsim.PortRestricted), net.Route("203.0.113.2", netsim.PortRestricted)}
	}
	withoutTCP := func(n *cluster.Node, i int) { n.Transport.(*mtls.Transport).NoTCP = i == 1 }
	for phase := time.Duration(0); phase < time.Second; phase += 250 * time.Millisecond {
		behindRouters(t, routers, func(t *testing.T, c *simCluster) {
			a, b := c.all[1], c.all[2]
			relay := a.Server().Peer(c.all[0].ID().ID)
			isDirect := func() bool { return a.Server().Peer(b.ID().ID).Stats().Carrier == "quic" }
			eventually(t, time.Second, "the session is direct", isDirect)
			time.Sleep(phase)
			c.net.Renumber(c.routers[1], "203.0.113.9")
			a.wantReplyWithin(3*time.Second, b)
			eventually(t, 5*time.Second, "the session is direct again", isDirect)
			if m, _ := b.Member(a.ID().ID); slices.Contains(m.Addresses, "203.0.113.1:38080") {
				t.Errorf("%s still publishes its old address: %v", a.name, m.Addresses)
			}
			if relay.Err() != nil {
				t.Errorf("the session with the relay has ended: %v", relay.Err())
			}
		}, withoutTCP)
	}
}

// While a machine sleeps, its router forgets the connections.
func TestRoam_Wake(t *testing.T) {
	onEachCarrier(t, func(t *testing.T, c *simCluster, a, b *simNode, _ netsim.NATKind) {
		a.m.Roam(c.routers[1], a.m.Addr.String())
		c.net.Forget(c.routers[1])
		cluster.CheckSleep(a.Node, 5*time.Minute, time.Second)
		a.wantReplyWithin(2*time.Second, b)
	})
}

// Without evidence of a new address, a silent session has its usual time.
func TestRoam_OutageKeepsItsTiming(t *testing.T) {
	onEachCarrier(t, func(t *testing.T, c *simCluster, a, b *simNode, _ netsim.NATKind) {
		p := a.Server().Peer(b.ID().ID)
		c.net.Partition([]*netsim.Machine{a.m})
		cluster.CheckSleep(a.Node, 3*time.Second, time.Second) // a small step of the clock
		time.Sleep(3 * time.Second)
		c.net.Heal()
		time.Sleep(10 * time.Second)
		if p.Err() != nil {
			t.Errorf("the session has ended: %v", p.Err())
		}
	})
}

func TestRoam_NewMemberIsDirectFromTheStart(t *testing.T) {
	tier.Slow(t)
	for _, delay := range []time.Duration{time.Millisecond, 25 * time.Millisecond} {
		t.Run(fmt.Sprint(delay), func(t *testing.T) {
			routers := func(net *netsim.Net) []*netsim.Router {
				return []*netsim.Router{net.Route("203.0.113.1", netsim.PortRestricted), net.Route("203.0.113.2", netsim.PortRestricted)}
			}
			behindRouters(t, routers, func(t *testing.T, c *simCluster) {
				c.net.SetConditions(delay, delay/4, 0)
				c.routers = append(c.routers, c.net.Route("203.0.113.3", netsim.PortRestricted))
				joined := c.add()
				time.Sleep(500*time.Millisecond + 20*delay)
				for _, s := range c.all[1:3] {
					if got := joined.Server().Peer(s.ID().ID).Stats().Carrier; got != "quic" {
						t.Errorf("the session with %s has the carrier %q, want quic", s.name, got)
					}
				}
				time.Sleep(3 * time.Second)
				if n := joined.Stats().Server.Connected; n != 3 {
					t.Errorf("the new member has had %d sessions, want one with each member", n)
				}
				for _, e := range joined.events.all() {
					if e.Kind == gossip.Suspected {
						t.Error(e)
					}
				}
			}, onAllAddresses)
		})
	}
}
