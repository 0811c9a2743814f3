package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/internal/netsim"
	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/mtls"
	"kith/node"
	"kith/p2p"
	"kith/port"
)

// behindRouters runs f with a public node n0, and one node behind each of the routers.
func behindRouters(t *testing.T, routers func(net *netsim.Net) []*netsim.Router, f func(t *testing.T, c *simCluster), configure ...func(n *cluster.Node, i int)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		ca, err := cert.CreateCA(cert.CAOptions{Name: "test"})
		if err != nil {
			t.Fatal(err)
		}
		c := &simCluster{t: t, net: netsim.New(seeded.Scenario(t, 1)), ca: ca, configure: func(n *cluster.Node, i int) {
			n.ListenAddr, n.IdleTimeout = "0.0.0.0:38080", 5*time.Second
			n.Handle(8080, "echo", port.Request, echo)
			for _, change := range configure {
				change(n, i)
			}
		}}
		c.net.SetConditions(10*time.Millisecond, 5*time.Millisecond, 0)
		c.routers = append([]*netsim.Router{nil}, routers(c.net)...)
		defer func() {
			for _, s := range c.all {
				s.Close()
			}
		}()
		for range c.routers {
			c.add()
		}
		eventually(t, 5*time.Second, "all nodes know each other", c.complete)
		time.Sleep(5 * time.Second)
		f(t, c)
	})
}

func TestReach_Routers(t *testing.T) {
	tier.Slow(t)
	kinds := []struct {
		name string
		kind netsim.NATKind
	}{{"full cone", netsim.FullCone}, {"port-restricted", netsim.PortRestricted}, {"symmetric", netsim.Symmetric}, {"no UDP", netsim.NoUDP}}
	for i, a := range kinds {
		for _, b := range kinds[i:] {
			for _, refuses := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s and %s, refuses=%v", a.name, b.name, refuses), func(t *testing.T) {
					routers := func(net *netsim.Net) []*netsim.Router {
						ra, rb := net.Route("203.0.113.1", a.kind), net.Route("203.0.113.2", b.kind)
						ra.Refuses, rb.Refuses = refuses, refuses
						return []*netsim.Router{ra, rb}
					}
					direct := a.kind != netsim.NoUDP && b.kind != netsim.NoUDP && (a.kind != netsim.Symmetric || b.kind == netsim.FullCone) && (b.kind != netsim.Symmetric || a.kind == netsim.FullCone)
					behindRouters(t, routers, func(t *testing.T, c *simCluster) {
						c.wantCalls(direct)
					})
				})
			}
		}
	}
}

// Others reach a node that does not listen through its relays.
func TestReach_NoListener(t *testing.T) {
	routers := func(net *netsim.Net) []*netsim.Router {
		return []*netsim.Router{net.Route("203.0.113.1", netsim.FullCone), net.Route("203.0.113.2", netsim.FullCone)}
	}
	behindRouters(t, routers, func(t *testing.T, c *simCluster) {
		c.wantCalls(true)
	}, func(n *cluster.Node, i int) {
		if i == 1 {
			n.ListenAddr = ""
		}
	})
}

// A router that restarts forgets its ports. Both members behind routers find each other again.
func TestReach_RouterRestarts(t *testing.T) {
	var restarted *netsim.Router
	routers := func(net *netsim.Net) []*netsim.Router {
		restarted = net.Route("203.0.113.1", netsim.PortRestricted)
		return []*netsim.Router{restarted, net.Route("203.0.113.2", netsim.PortRestricted)}
	}
	behindRouters(t, routers, func(t *testing.T, c *simCluster) {
		c.net.Forget(restarted)
		time.Sleep(15 * time.Second)
		c.wantCalls(true)
	})
}

// wantCalls checks that every pair can call each other, and how the nodes behind routers are
// connected after a minute.
func (c *simCluster) wantCalls(direct bool) {
	c.t.Helper()
	for _, from := range c.all {
		for _, to := range c.all {
			if from == to {
				continue
			}
			began := time.Now()
			reply, err := from.call(to.ID())
			if err != nil || string(reply) != "hello" {
				c.t.Fatalf("call from %s to %s: %q, %v after %v", from.name, to.name, reply, err, time.Since(began))
			}
			if took := time.Since(began); took > 600*time.Millisecond {
				c.t.Errorf("call from %s to %s took %v", from.name, to.name, took)
			}
		}
	}
	time.Sleep(time.Minute)
	a, b := c.all[1], c.all[2]
	p := a.Server().Peer(b.ID().ID)
	if p == nil {
		c.t.Fatalf("%s and %s have no session", a.name, b.name)
	}
	if isDirect := p.Relay().IsZero(); isDirect != direct {
		c.t.Errorf("%s and %s are connected directly: %v, want %v; last error: %v", a.name, b.name, isDirect, direct, p.DirectErr())
	}
	c.wantNoFalseDeaths()
}

func (s *simNode) call(to node.Ref) ([]byte, error) {
	client, err := s.Connect(s.cluster.t.Context(), to, 8080)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	return client.Request(s.cluster.t.Context(), []byte("hello"))
}

// A node that stops announces that on relayed sessions too, so that no member considers it failed.
func TestReach_LastMessage(t *testing.T) {
	routers := func(net *netsim.Net) []*netsim.Router {
		return []*netsim.Router{net.Route("203.0.113.1", netsim.Symmetric), net.Route("203.0.113.2", netsim.Symmetric)}
	}
	behindRouters(t, routers, func(t *testing.T, c *simCluster) {
		a, b := c.all[1], c.all[2]
		p := b.Server().Peer(a.ID().ID)
		if p == nil || p.Relay().IsZero() {
			t.Fatal("the nodes behind routers have no relayed session")
		}
		a.Close()
		<-p.Done()
		if !errors.Is(p.Err(), p2p.DiscQuitting) {
			t.Errorf("the relayed session ended with %q, want %q", p.Err(), p2p.DiscQuitting)
		}
	})
}

// The first call to a member without a session must not wait for a timeout, whatever the routers do.
func TestReach_FirstReply(t *testing.T) {
	tier.Integration(t)
	const roundTrip = 60 * time.Millisecond // at most, see behindRouters
	for _, test := range []struct {
		name    string
		kind    netsim.NATKind
		refuses bool
		limit   time.Duration
	}{
		{"direct", netsim.PortRestricted, false, 500*time.Millisecond + 3*roundTrip},
		{"direct, routers that refuse", netsim.PortRestricted, true, 500*time.Millisecond + 3*roundTrip},
		{"through a relay", netsim.Symmetric, false, 300*time.Millisecond + 4*roundTrip},
		{"through a relay, no UDP", netsim.NoUDP, true, 300*time.Millisecond + 4*roundTrip},
	} {
		t.Run(test.name, func(t *testing.T) {
			routers := func(net *netsim.Net) (all []*netsim.Router) {
				for i := range 13 {
					r := net.Route(fmt.Sprintf("203.0.113.%d", i+1), test.kind)
					r.Refuses = test.refuses
					all = append(all, r)
				}
				return all
			}
			behindRouters(t, routers, func(t *testing.T, c *simCluster) {
				time.Sleep(15 * time.Second) // unused sessions have been closed
				calls := 0
				for i, from := range c.all {
					for _, to := range c.all[i+1:] {
						if from.Server().Peer(to.ID().ID) != nil {
							continue
						}
						began := time.Now()
						if _, err := from.call(to.ID()); err != nil {
							t.Errorf("call from %s to %s: %v", from.name, to.name, err)
						}
						if took := time.Since(began); took > test.limit {
							t.Errorf("the first call from %s to %s took %v, want at most %v", from.name, to.name, took, test.limit)
						}
						calls++
					}
				}
				if calls == 0 {
					t.Error("all pairs had a session")
				}
				c.wantNoFalseDeaths()
			})
		})
	}
}

// A lateTCP machine gets no answer to the TCP connections that it begins before a time.
type lateTCP struct {
	*netsim.Machine
	worksFrom time.Time
}

func (m *lateTCP) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	if network == "tcp" && time.Now().Before(m.worksFrom) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return m.Machine.DialContext(ctx, network, address)
}

// A session over QUIC does not prove that a node can be dialled from outside, so the node has to ask for a proof.
func TestReach_FirstOutsiderConnectsOverQUIC(t *testing.T) {
	delayTCP := func(n *cluster.Node, i int) {
		if tr := n.Transport.(*mtls.Transport); i == 2 {
			tr.Network = &lateTCP{tr.Network.(*netsim.Machine), time.Now().Add(5 * time.Second)}
		}
	}
	withSimCluster(t, 1, 2, delayTCP, func(t *testing.T, c *simCluster) {
		time.Sleep(15 * time.Second)
		c.routers = []*netsim.Router{2: c.net.Route("203.0.113.1", netsim.PortRestricted)}
		outsider := c.add()
		time.Sleep(20 * time.Second)
		if m, _ := outsider.Member(outsider.ID().ID); len(m.Reach.Relays) == 0 {
			t.Error("no member relays for the one behind a router")
		}
	})
}

// The first seed has no relay that it could ask for that proof.
func TestReach_AllMembersConnectOverQUIC(t *testing.T) {
	delayTCP := func(n *cluster.Node, i int) {
		if tr := n.Transport.(*mtls.Transport); i == 0 {
			n.Seeds = nil // a dial of its own address would arrive over TCP
		} else {
			tr.Network = &lateTCP{tr.Network.(*netsim.Machine), time.Now().Add(5 * time.Second)}
		}
	}
	withSimCluster(t, 1, 1, delayTCP, func(t *testing.T, c *simCluster) {
		c.routers = []*netsim.Router{1: c.net.Route("203.0.113.1", netsim.PortRestricted)}
		outsider := c.add()
		eventually(t, 30*time.Second, "the seed relays for the member behind a router", func() bool {
			m, _ := outsider.Member(outsider.ID().ID)
			return len(m.Reach.Relays) > 0
		})
	})
}
