package cluster_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/gossip"
	"kith/internal/inband"
	"kith/internal/netsim"
	"kith/internal/tier"
	"kith/mtls"
	"kith/port"
)

// A tunnel is a connection from n1 to n2 that waits for up to 10 minutes.
type tunnel struct {
	*simCluster
	a, b      *simNode
	near, far net.Conn
}

// withTunnel runs f when the session of n1 and n2 uses the carrier. n0 and n3 are public.
func withTunnel(t *testing.T, carrier string, f func(t *testing.T, u *tunnel), configure ...func(n *cluster.Node, i int)) {
	t.Helper()
	routers := func(net *netsim.Net) []*netsim.Router {
		kind := map[string]netsim.NATKind{"tcp": netsim.PortRestricted, "quic": netsim.PortRestricted, "relay": netsim.Symmetric}[carrier]
		ra, rb := net.Route("203.0.113.1", kind), net.Route("203.0.113.2", kind)
		ra.Refuses, rb.Refuses = true, true
		if carrier == "tcp" {
			rb = nil
		}
		return []*netsim.Router{ra, rb, nil}
	}
	resume := func(n *cluster.Node, _ int) { n.ResumeTimeout = 10 * time.Minute }
	behindRouters(t, routers, func(t *testing.T, c *simCluster) {
		u := &tunnel{simCluster: c, a: c.all[1], b: c.all[2]}
		ln := must(u.b.Listen(80, "web"))
		u.near = must(u.a.Dial(t.Context(), "n2:80"))
		u.far = must(ln.Accept())
		defer u.near.Close()
		defer u.far.Close()
		eventually(t, time.Minute, "the session uses "+carrier, func() bool { return u.carrier() == carrier })
		u.exchange(func() {}, time.Second)
		f(t, u)
	}, append(configure, resume)...)
}

func (u *tunnel) carrier() string { return u.a.Server().Peer(u.b.ID().ID).Stats().Carrier }

// exchange sends data in both directions, which must arrive within limit after disturb has returned.
func (u *tunnel) exchange(disturb func(), limit time.Duration) {
	u.t.Helper()
	done := make(chan error, 4)
	for _, ends := range [][2]net.Conn{{u.near, u.far}, {u.far, u.near}} {
		data := make([]byte, 100_000)
		rand.NewChaCha8([32]byte{byte(time.Now().Unix())}).Read(data)
		go func() {
			_, err := ends[0].Write(data)
			done <- err
		}()
		go func() {
			got := make([]byte, len(data))
			_, err := io.ReadFull(ends[1], got)
			if err == nil && !bytes.Equal(got, data) {
				err = errors.New("other data has arrived")
			}
			done <- err
		}()
	}
	disturb()
	began := time.Now()
	for range cap(done) {
		if err := <-done; err != nil {
			u.t.Fatalf("after %v: %v", time.Since(began), err)
		}
	}
	if took := time.Since(began); took > limit {
		u.t.Errorf("the data has arrived after %v, want at most %v", took, limit)
	}
}

// isolate cuts off a member for long enough that its sessions fail.
func (u *tunnel) isolate(s *simNode, d time.Duration) {
	u.t.Helper()
	u.net.Partition([]*netsim.Machine{s.m})
	time.Sleep(d)
	if a, b := u.a.Stats().Ports.WaitingConns, u.b.Stats().Ports.WaitingConns; d >= 30*time.Second && (a != 1 || b != 1) {
		u.t.Errorf("%d and %d connections wait after %v, want 1 on each side", a, b, d)
	}
}

// separate breaks the session of the two members, which still reach the others.
func (u *tunnel) separate() {
	u.net.Block(u.a.m, u.b.m)
	time.Sleep(10 * time.Second)
}

// wantReset fails unless Read returns ECONNRESET with one of the texts within the limit.
func (u *tunnel) wantReset(c net.Conn, limit time.Duration, texts ...string) {
	u.t.Helper()
	c.SetReadDeadline(time.Now().Add(limit))
	_, err := c.Read(make([]byte, 1))
	if !errors.Is(err, syscall.ECONNRESET) || !slices.ContainsFunc(texts, func(s string) bool { return strings.Contains(err.Error(), s) }) {
		u.t.Errorf("Read = %v, want ECONNRESET with one of %q within %v", err, texts, limit)
	}
}

func TestResume_Outages(t *testing.T) {
	tier.Integration(t)
	for _, carrier := range []string{"tcp", "quic", "relay"} {
		t.Run(carrier, func(t *testing.T) {
			withTunnel(t, carrier, func(t *testing.T, u *tunnel) {
				outages := []time.Duration{5 * time.Second, 10 * time.Second, time.Minute}
				if carrier == "quic" || long() { // after two minutes, the members have forgotten each other
					outages[2] = 5 * time.Minute
				}
				const limit = 3 * time.Second
				for _, outage := range outages {
					u.exchange(func() {
						u.isolate(u.a, outage)
						u.net.Heal()
					}, limit)
					time.Sleep(5 * time.Second)
				}
				if !slices.Contains(lifecycle(u.b.events.all(), u.a.ID().ID), gossip.Died) {
					t.Error("the outages have caused no verdict")
				}
				for _, s := range []*simNode{u.a, u.b} {
					if st := s.Status().Stats.Ports; st.WaitingConns != 0 || st.ResumedConns < 2 {
						t.Errorf("%s: %d connections wait and %d have continued", s.name, st.WaitingConns, st.ResumedConns)
					}
				}
			})
		})
	}
}

func TestResume_LostRelay(t *testing.T) {
	tier.Slow(t)
	for name, test := range map[string]struct {
		stop  func(relay *simNode)
		limit time.Duration
	}{
		"closed":  {func(s *simNode) { s.Close() }, 2 * time.Second},
		"killed":  {func(s *simNode) { s.m.Kill() }, 2 * time.Second},
		"crashed": {func(s *simNode) { s.m.Crash() }, 10 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			withTunnel(t, "relay", func(t *testing.T, u *tunnel) {
				through := u.a.Server().Peer(u.b.ID().ID).Relay()
				relay := u.all[slices.IndexFunc(u.all, func(s *simNode) bool { return s.ID().ID == through })]
				u.exchange(func() { test.stop(relay) }, test.limit)
				u.exchange(func() {}, test.limit)
				if n := u.a.Stats().Ports.ResumedConns; n == 0 {
					t.Error("the connection was not resumed")
				}
			})
		})
	}
}

// During Shutdown, a member has left but still serves its connections.
func TestResume_MovesAfterMemberHasLeft(t *testing.T) {
	withTunnel(t, "relay", func(t *testing.T, u *tunnel) {
		if err := u.b.Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		eventually(t, time.Second, "the opener knows that", func() bool {
			m, _ := u.a.Member(u.b.ID().ID)
			return m.State == gossip.Left
		})
		u.exchange(u.a.Server().Peer(u.b.ID().ID).Retire, 2*time.Second)
		u.exchange(func() {}, time.Second)
	})
}

// A router that sends a reset, and refuses connections to the member behind it, proves nothing.
func TestResume_ResetByRouter(t *testing.T) {
	withTunnel(t, "tcp", func(t *testing.T, u *tunnel) {
		u.exchange(func() {
			u.net.Partition([]*netsim.Machine{u.a.m})
			u.a.m.AbortConns()
			u.b.m.AbortConns()
			time.Sleep(3 * time.Second)
			u.net.Heal()
		}, 5*time.Second)
	})
}

// A firewall can send the same refusals as the machine of a killed member, so the connection waits.
func TestResume_Killed(t *testing.T) {
	for _, killed := range []int{0, 1} { // n1 has dialled the session
		for _, opener := range []int{0, 1} {
			resume := func(n *cluster.Node, _ int) { n.ResumeTimeout = time.Minute }
			withSimCluster(t, 1, 2, resume, func(t *testing.T, c *simCluster) {
				c.net.SetConditions(50*time.Millisecond, 0, 0)
				acceptor := c.all[1-opener]
				ln := must(acceptor.Listen(80, "web"))
				var ends [2]net.Conn
				ends[opener] = must(c.all[opener].Dial(t.Context(), acceptor.name+":80"))
				ends[1-opener] = must(ln.Accept())
				c.all[killed].m.Kill()
				began := time.Now()
				(&tunnel{simCluster: c}).wantReset(ends[1-killed], 2*time.Minute, "")
				if took := time.Since(began); took < time.Minute {
					t.Errorf("the connection is reset after %v, want it to wait for a minute", took)
				}
			})
		}
	}
}

// Each reason closes a connection that waits, long before its timeout.
func TestResume_GivesUp(t *testing.T) {
	tier.Integration(t)
	var sources [4]*cert.Memory
	revocable := func(n *cluster.Node, i int) {
		transport := n.Transport.(*mtls.Transport)
		now := transport.Credentials.Current()
		sources[i] = new(cert.Memory)
		key := must(cert.EncodeKey(n.Signer))
		if err := sources[i].Set(cert.Material{CA: cert.EncodeCerts(now.CAs()...), Cert: cert.EncodeCerts(now.Leaf), Key: key}); err != nil {
			t.Error(err)
		}
		transport.Credentials = sources[i]
	}
	revoke := func(outage time.Duration) func(u *tunnel) {
		return func(u *tunnel) {
			u.isolate(u.a, outage)
			material := cert.Material{CA: cert.EncodeCerts(u.ca.Cert), Cert: cert.EncodeCerts(u.b.pair.Cert), Key: must(cert.EncodeKey(u.b.pair.Key))}
			material.CRL = cert.EncodeCRL(must(u.ca.Revoke(nil, time.Now(), u.a.pair.Cert)))
			if err := sources[2].Set(material); err != nil {
				t.Error(err)
			}
			u.wantReset(u.far, 2*time.Second, "revoked")
			u.net.Heal()
			u.wantReset(u.near, 10*time.Second, "revoked")
		}
	}
	for name, test := range map[string]func(u *tunnel){
		"revoked":                revoke(30 * time.Second),
		"revoked when forgotten": revoke(100 * time.Second),
		"closed with a session":  func(u *tunnel) { u.b.Close(); u.wantReset(u.near, 100*time.Millisecond, "shutting down") },
		"the acceptor has left":  func(u *tunnel) { u.separate(); u.b.Leave(u.t.Context()); u.wantReset(u.near, time.Second, "has left") },
		"the opener has left":    func(u *tunnel) { u.separate(); u.a.Leave(u.t.Context()); u.wantReset(u.far, time.Second, "has left") },
		"the opener has restarted": func(u *tunnel) {
			u.a.m.Crash()
			time.Sleep(time.Minute)
			u.a.Close()
			u.a.restart()
			u.wantReset(u.far, 2*time.Second, "restarted")
		},
		"the acceptor has restarted": func(u *tunnel) {
			u.b.m.Crash()
			u.b.Close()
			time.Sleep(time.Minute)
			u.b.restart()
			u.wantReset(u.near, 2*time.Second, "restarted")
		},
		"lost access": func(u *tunnel) {
			u.isolate(u.a, 30*time.Second)
			u.b.SetAllow(80, []string{"n3"})
			u.wantReset(u.far, time.Millisecond, "reset")
			u.net.Heal()
			u.wantReset(u.near, 10*time.Second, fmt.Sprint(port.ErrNotAllowed))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withTunnel(t, "tcp", func(_ *testing.T, u *tunnel) { test(u) }, revocable, func(n *cluster.Node, _ int) { n.NoRelay = true })
		})
	}
}

// Member a has a connection to b. Then one of the two is cut off for a while.
func TestResume_Failover(t *testing.T) {
	tier.Slow(t)
	for name, test := range map[string]struct {
		other, offline   string
		explicit, resets bool
	}{
		"the provider fails":                    {other: "c", offline: "b", resets: true},
		"the caller is the other provider":      {other: "a", offline: "b", resets: true},
		"without WithFailover":                  {other: "c", offline: "b", explicit: true},
		"no other provider":                     {offline: "b"},
		"the caller is offline":                 {other: "c", offline: "a"},
		"the caller is offline, and a provider": {other: "a", offline: "a"},
	} {
		inGroup(t, "a b c d", nil, func(t *testing.T, c *clustertest.Cluster) {
			ln := must(c.Node("b").Listen(80, "web"))
			c.Wait()
			ctx := port.WithResumeTimeout(t.Context(), 10*time.Minute)
			if !test.explicit {
				ctx = cluster.WithFailover(ctx)
			}
			near, far := must(c.Node("a").Service("web").Dial(ctx)), must(ln.Accept())
			if test.other != "" {
				must(c.Node(test.other).Listen(80, "web"))
				c.Wait()
			}
			c.Network.Partition([]string{test.offline})
			defer time.AfterFunc(time.Minute, c.Network.Heal).Stop()
			began := time.Now()
			must(far.Write([]byte("x")))
			_, err := near.Read(make([]byte, 1))
			took := time.Since(began)
			if test.resets && (!errors.Is(err, syscall.ECONNRESET) || took > 12*time.Second) || !test.resets && err != nil {
				t.Errorf("%s: Read = %v after %v, want a quick reset: %v", name, err, took, test.resets)
			}
		})
	}
}

func TestResume_OnlyFINShortensDefaultOfBalancer(t *testing.T) {
	const afterFIN = 8 * time.Second
	for name, test := range map[string]struct {
		fault     func(*netsim.Machine)
		own, want time.Duration
	}{
		"FIN":         {(*netsim.Machine).Exit, 0, afterFIN},
		"reset":       {(*netsim.Machine).Kill, 0, time.Minute},
		"silence":     {(*netsim.Machine).Crash, 0, time.Minute},
		"own timeout": {(*netsim.Machine).Exit, time.Minute, time.Minute},
	} {
		for victim := range 2 {
			withSimCluster(t, 1, 2, func(n *cluster.Node, _ int) { n.ResumeTimeout = test.own }, func(t *testing.T, c *simCluster) {
				c.settled(time.Minute, "all have joined", c.complete)
				ln := must(c.all[1].Listen(80, "web"))
				b := inband.Balancer{Service: "web", Lifetime: t.Context(), ResumeTimeout: time.Minute, FINTimeout: afterFIN}
				ctx := inband.WithBalancer(port.WithName(t.Context(), "web"), b)
				ends := []net.Conn{must(c.all[0].Dial(ctx, "n1:80")), must(ln.Accept())}
				defer ends[0].Close()
				defer ends[1].Close()
				test.fault(c.all[victim].m)
				began := time.Now()
				_, err := ends[1-victim].Read(make([]byte, 1))
				if took := time.Since(began); !errors.Is(err, port.ErrResumeTimeout) || took < test.want || took > test.want*5/4 {
					t.Errorf("%s of n%d: Read = %v after %v, want a timeout after %v", name, victim, err, took, test.want)
				}
			})
		}
	}
}
