package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/internal/tier"
	"kith/mtls"
	"kith/node"
	"kith/p2p"
	"kith/port"
)

// An addressBook finds the members that a node knows.
type addressBook struct{ node *cluster.Node }

func (addressBook) Start(*node.Local) error { return nil }
func (addressBook) Close() error            { return nil }

func (addressBook) Nodes(context.Context) iter.Seq[*node.Node] {
	return func(func(*node.Node) bool) {}
}

func (b addressBook) Resolve(_ context.Context, id node.ID) (*node.Node, error) {
	m, _ := b.node.Member(id)
	return &node.Node{ID: id, Hosts: m.Addresses}, nil
}

// outsider returns the service "who" as seen by a new machine with its own certificate, sessions and ports. It has
// the members of n0 instead of gossip, because forming a cluster of 1,000 takes six minutes of CPU time.
func (c *simCluster) outsider(i int, configure func(*mtls.Transport)) *cluster.Service {
	pair := must(c.ca.Issue(cert.NodeOptions{Name: fmt.Sprint("caller", i)}))
	material := cert.Material{CA: cert.EncodeCerts(c.ca.Cert), Cert: cert.EncodeCerts(pair.Cert), Key: must(cert.EncodeKey(pair.Key))}
	m := c.net.Boot(netip.AddrFrom4([4]byte{10, 1, byte(i / 250), byte(i%250 + 1)}))
	transport := &mtls.Transport{Credentials: must(material.Load(time.Now())), Network: m, Logger: discard()}
	configure(transport)
	return cluster.FixedService(c.t, c.all[0].Node, "who", &p2p.Server{
		Transport: transport, Discovery: []p2p.Discovery{addressBook{c.all[0].Node}}, Logger: discard(),
	})
}

func offerWho(n *cluster.Node, _ int) {
	n.Handle(1, "who", port.Request, port.HandlerFunc(func(context.Context, *port.Message) ([]byte, error) { return []byte(n.Name), nil }))
}

func TestRequestKey_SimultaneousFirstCalls(t *testing.T) {
	tier.Integration(t)
	callers := 130
	if long() {
		callers = 1000
	}
	for _, carrier := range []string{"tcp", "quic"} {
		withSimCluster(t, 1, 2, offerWho, func(t *testing.T, c *simCluster) {
			c.net.SetConditions(20*time.Millisecond, 10*time.Millisecond, 0)
			key, began := keyOf(c.all[0].Service("who"), "n1"), time.Now()
			var calls sync.WaitGroup
			for i := range callers {
				s := c.outsider(i, func(tr *mtls.Transport) { tr.NoTCP = carrier == "quic" })
				calls.Go(func() {
					if reply, err := s.RequestKey(t.Context(), key, nil); string(reply) != "n1" {
						t.Errorf("%s: RequestKey = %q, %v; want n1", carrier, reply, err)
					}
				})
			}
			calls.Wait()
			took, dropped := time.Since(began), c.all[1].Stats().Server.PendingFull
			t.Logf("%s: %d calls took %v", carrier, callers, took)
			if took > 3*time.Second || dropped > 0 {
				t.Errorf("%s: the calls took %v, and %d connections were dropped; want at most 3s, and none", carrier, took, dropped)
			}
		})
	}
}

// An overloadedNetwork accepts connections, but while it is full, the node does not get them.
type overloadedNetwork struct {
	mtls.Network
	full   *atomic.Bool
	ignore bool // leave them open, like a starved process
}

type overloadedListener struct {
	net.Listener
	overloadedNetwork
}

func (o overloadedNetwork) Listen(ctx context.Context, network, address string) (net.Listener, error) {
	ln, err := o.Network.Listen(ctx, network, address)
	return overloadedListener{ln, o}, err
}

func (l overloadedListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil || !l.full.Load() {
			return conn, err
		}
		if !l.ignore {
			conn.Close()
		}
	}
}

func TestRequestKey_OwnerAcceptsNoSession(t *testing.T) {
	for _, ignore := range []bool{false, true} {
		var full atomic.Bool
		configure := func(n *cluster.Node, i int) {
			offerWho(n, i)
			if tr := n.Transport.(*mtls.Transport); i == 1 {
				tr.Network = overloadedNetwork{tr.Network, &full, ignore}
			}
		}
		withSimCluster(t, 1, 2, configure, func(t *testing.T, c *simCluster) {
			s := c.outsider(0, func(tr *mtls.Transport) { tr.NoQUIC = true })
			key := keyOf(s, "n1")
			full.Store(true)
			for limit, want := range map[time.Duration]error{time.Second: context.DeadlineExceeded, time.Minute: port.ErrBusy} {
				if reply, err := s.RequestKey(timeLimit(t, limit), key, nil); !errors.Is(err, want) || !port.NotRun(err) {
					t.Errorf("ignore=%v: RequestKey within %v = %q, %v; want %v", ignore, limit, reply, err, want)
				}
			}
			for range 2 {
				if reply, err := s.Request(timeLimit(t, 6*time.Second), nil); string(reply) != "n0" {
					t.Errorf("ignore=%v: Request = %q, %v; want the other provider", ignore, reply, err)
				}
			}
			time.AfterFunc(6*time.Second, func() { full.Store(false) })
			if reply, err := s.RequestKey(t.Context(), key, nil); string(reply) != "n1" {
				t.Errorf("ignore=%v: RequestKey during an overload of 6s = %q, %v; want n1", ignore, reply, err)
			}
		})
	}
}

// A session allows 1,024 clients. The call that connects for all gives up first.
func TestService_FirstCallsShareAClient(t *testing.T) {
	inGroup(t, "a b", nil, func(t *testing.T, c *clustertest.Cluster) {
		s := c.Node("a").Service("who")
		var calls sync.WaitGroup
		calls.Go(func() { s.RequestTo(timeLimit(t, time.Millisecond), "b", nil) })
		time.Sleep(time.Microsecond)
		for range 1100 {
			calls.Go(func() {
				if _, err := s.RequestTo(t.Context(), "b", nil); err != nil {
					t.Error(err)
				}
			})
		}
		calls.Wait()
		for range 2 {
			time.Sleep(80 * time.Second)
			if n := cluster.OpenClients(s); n != 0 {
				t.Errorf("%d idle clients are open after 80s", n)
			}
			must(s.RequestTo(t.Context(), "b", nil))
		}
	})
}

func TestService_NumberHasAnotherName(t *testing.T) {
	for mode, call := range map[port.Mode]func(context.Context, *cluster.Service) error{
		port.Request: func(ctx context.Context, s *cluster.Service) error { _, err := s.Request(ctx, nil); return err },
		port.Send:    func(ctx context.Context, s *cluster.Service) error { return s.Send(ctx, nil) },
		port.Stream:  func(ctx context.Context, s *cluster.Service) error { _, err := s.Dial(ctx); return err },
	} {
		inGroup(t, "a b", nil, func(t *testing.T, c *clustertest.Cluster) {
			b := c.Node("b")
			open := func(name string) {
				b.Unhandle(1)
				if mode == port.Stream {
					must(b.Listen(1, name))
				} else {
					must(0, b.Handle(1, name, mode, echo))
				}
			}
			open("orders")
			c.Wait()
			open("mail")
			err := call(t.Context(), c.Node("a").Service("orders"))
			time.Sleep(time.Second)
			if calls := b.Ports()[0].Stats.Calls; !errors.Is(err, port.ErrNoPort) || !port.NotRun(err) || calls != 0 {
				t.Errorf("mode %v: %v, and the other service has %d calls; want ErrNoPort and none", mode, err, calls)
			}
		})
	}
}
