//go:build !nosecp256k1

package whole

// These tests need more members than a history has, because it takes many handshakes to fill a link. Their rule: when
// a fault has ended, member lists, calls and traffic return to normal on a link that carries the steady load.

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/gossip"
	"kith/internal/netsim"
	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/mtls"
	"kith/node"
	"kith/p2p"
	"kith/port"
	"kith/topic"
)

// A crowd is a cluster whose first member is the seed.
type crowd struct {
	t       *testing.T
	net     *netsim.Net
	ca      *cert.CA
	members []*crowdMember
	added   int
	link    *netsim.Link
	kbit    int // of link
	noTCP   bool
	profile cluster.Profile
}

type crowdMember struct {
	memberPlan
	name        string
	limits      cluster.Limits
	credentials cert.Source
	router      *netsim.Router
	host        *netsim.Machine
	droppedTCP  sync.Map // see tcpFilter
	node        *cluster.Node
}

var (
	publicMember = memberPlan{clusterRole, withoutNAT}
	device       = memberPlan{lightRole, netsim.PortRestricted}
)

func withCrowd(t *testing.T, seed uint64, f func(*crowd)) {
	synctest.Test(t, func(t *testing.T) {
		c := &crowd{t: t, net: netsim.New(seed), ca: must(cert.CreateCA(cert.CAOptions{Name: "test"}))}
		defer func() { c.crash(c.members) }()
		f(c)
	})
}

// add returns n new members that do not run yet.
func (c *crowd) add(n int, plan memberPlan) []*crowdMember {
	for range n {
		i := c.added
		c.added++
		m := &crowdMember{memberPlan: plan, name: fmt.Sprint("n", i)}
		pair := must(c.ca.Issue(cert.NodeOptions{Name: m.name, Key: seeded.Key(c.t, fmt.Sprint(m.name, "/", c.net.Seed))}))
		m.credentials = must(cert.FromPEM(cert.EncodeCerts(c.ca.Cert), cert.EncodeCerts(pair.Cert), must(cert.EncodeKey(pair.Key))))
		addr := fmt.Sprintf("198.18.%d.%d", i%250, 1+i/250)
		if plan.nat != withoutNAT {
			m.router = c.net.Route(addr, plan.nat)
			addr = fmt.Sprintf("10.%d.%d.2", i%250, i/250)
		}
		m.host = c.net.Boot(netip.MustParseAddr(addr))
		c.members = append(c.members, m)
	}
	return c.members[len(c.members)-n:]
}

func (c *crowd) start(members []*crowdMember, gap time.Duration) {
	echo := port.HandlerFunc(func(_ context.Context, m *port.Message) ([]byte, error) { return m.Data, nil })
	for _, m := range members {
		log := slog.New(slog.DiscardHandler)
		if *wholeTrace {
			log = slog.New(slog.NewTextHandler(c.t.Output(), &slog.HandlerOptions{Level: slog.LevelDebug})).With("at", m.name)
		}
		m.host = c.net.Boot(m.host.Addr)
		m.host.PlaceBehind(m.router)
		m.node = &cluster.Node{
			Transport:  &mtls.Transport{Credentials: m.credentials, Network: tcpFilter{m.host, &m.droppedTCP}, NoTCP: c.noTCP, Logger: log},
			ListenAddr: "0.0.0.0" + wholeListenPort, Light: m.isLight(), Limits: m.limits, Logger: log,
			Profile: c.profile, ProcessKeys: cert.ProcessKeys(tier.ProcessKeys(c.t)),
		}
		if seed := c.members[0]; m != seed {
			m.node.Seeds = []string{seed.host.Addr.String() + wholeListenPort}
		}
		must(0, m.node.Handle(requestPort, "echo", port.Request, echo))
		must(0, m.node.Start())
		time.Sleep(gap)
	}
}

// form starts all members, and waits until they are idle.
func (c *crowd) form() {
	c.start(c.members, 100*time.Millisecond)
	time.Sleep(40 * time.Second)
}

func (c *crowd) crash(members []*crowdMember) {
	var closing sync.WaitGroup
	for _, m := range members {
		m.host.Crash()
		m.host.Kill()
		closing.Go(func() { m.node.Close() })
	}
	closing.Wait()
}

// freeze leaves only the kernels of members, which still accept connections.
func (c *crowd) freeze(members []*crowdMember) {
	c.crash(members)
	for _, m := range members {
		must(c.net.Boot(m.host.Addr).Listen(c.t.Context(), "tcp", "0.0.0.0"+wholeListenPort))
	}
}

func hostsOf(members []*crowdMember) (hosts []*netsim.Machine) {
	for _, m := range members {
		hosts = append(hosts, m.host)
	}
	return hosts
}

const linkQueue = 200 * time.Millisecond

func (c *crowd) limit(kbit int, inside []*crowdMember) {
	c.link, c.kbit = c.net.AddLink(kbit, linkQueue, hostsOf(inside)...), kbit
}

func (c *crowd) cutOff(members []*crowdMember, lasts time.Duration) {
	c.net.Partition(hostsOf(members))
	time.Sleep(lasts)
	c.net.Heal()
}

// missing counts the members that others do not list as living.
func (c *crowd) missing() (n int) {
	for _, a := range c.members {
		for _, b := range c.members {
			if !(a.isLight() && b.isLight()) && !a.lists(b) {
				n++
			}
		}
	}
	return n
}

func (m *crowdMember) lists(other *crowdMember) bool {
	seen, _ := m.node.Member(other.node.ID().ID)
	return seen.Ref() == other.node.ID() && (seen.State == gossip.Alive || seen.State == gossip.Suspect)
}

// wantCalm requires that from limit on at the latest, all lists are complete and the link is not full for 20 s.
func (c *crowd) wantCalm(limit time.Duration) {
	c.t.Helper()
	const step = 2
	began := time.Now()
	var took time.Duration
	for time.Since(began) < took+20*time.Second {
		before := c.link.Offered()
		time.Sleep(step * time.Second)
		missing, kbit := c.missing(), int(c.link.Offered()-before)*8/1000/2/step
		c.t.Logf("%v: %d entries are missing, %d kbit/s", time.Since(began), missing, kbit)
		if missing > 0 || kbit > c.kbit {
			took = time.Since(began)
		}
		if took > limit {
			c.t.Fatalf("no recovery within %v", limit)
		}
	}
	c.t.Logf("recovered after %v", took)
}

func (c *crowd) wantRecovery(limit time.Duration) {
	c.t.Helper()
	c.wantCalm(limit)
	if c.noTCP { // handshakes over QUIC are not extended, so a first call to all can fail on the slow link
		c.link.Remove()
	}
	c.wantAllAnswer(c.members[1], 2*time.Minute)
}

func (c *crowd) wantAllAnswer(caller *crowdMember, limit time.Duration) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	began, answers := time.Now(), 0
	var last error
	for r := range caller.node.Service("echo").RequestAll(ctx, []byte("hello")) {
		if r.Err != nil {
			last = r.Err
			continue
		}
		answers++
	}
	c.t.Logf("%d of %d members have answered after %v", answers, len(c.members), time.Since(began))
	if answers != len(c.members) {
		c.t.Errorf("RequestAll: %v", last)
	}
}

func TestCongestion_OutageOfSharedLink(t *testing.T) {
	tier.Integration(t)
	withCrowd(t, seeded.Scenario(t, 1), func(c *crowd) {
		site := c.add(20, publicMember)[10:]
		c.form()
		c.limit(256, site)
		c.cutOff(site, 20*time.Second)
		c.wantRecovery(60 * time.Second)
	})
}

// The steady load needs almost half of this link, so searches and the dials of relays suffice to keep it full.
func TestCongestion_OutageOfTightLink(t *testing.T) {
	tier.Integration(t)
	withCrowd(t, seeded.Scenario(t, 1), func(c *crowd) {
		site := c.add(30, publicMember)[15:]
		c.form()
		c.limit(160, site)
		c.cutOff(site, 20*time.Second)
		c.wantCalm(5 * time.Minute)
		for _, m := range site {
			if _, err := m.node.Service("echo").RequestTo(c.t.Context(), "n0", nil); err != nil {
				c.t.Errorf("%s calls the seed: %v", m.name, err)
			}
			time.Sleep(5 * time.Second)
		}
	})
}

func TestCongestion_OutageWithoutTCP(t *testing.T) {
	tier.Integration(t)
	withCrowd(t, seeded.Scenario(t, 1), func(c *crowd) {
		c.noTCP = true
		site := c.add(12, publicMember)[6:]
		c.form()
		c.limit(160, site)
		c.cutOff(site, 20*time.Second)
		c.wantRecovery(90 * time.Second)
	})
}

func TestCongestion_MassStart(t *testing.T) {
	tier.Integration(t)
	withCrowd(t, seeded.Scenario(t, 1), func(c *crowd) {
		c.limit(256, c.add(20, publicMember)[10:])
		c.start(c.members, 0)
		c.wantRecovery(90 * time.Second)
	})
}

func TestCongestion_RelayRestarts(t *testing.T) {
	tier.Integration(t)
	withCrowd(t, seeded.Scenario(t, 1), func(c *crowd) {
		relay := c.add(1, publicMember)
		c.add(10, memberPlan{clusterRole, netsim.Symmetric})
		c.form()
		c.limit(256, relay)
		c.crash(relay)
		time.Sleep(30 * time.Second)
		c.start(relay, 0)
		c.wantRecovery(120 * time.Second)
	})
}

func TestCongestion_DevicesStartAtOnce(t *testing.T) {
	tier.Integration(t)
	withCrowd(t, seeded.Scenario(t, 1), func(c *crowd) {
		c.limit(128, c.add(2, publicMember))
		c.add(100, device)
		c.start(c.members, 0)
		c.wantRecovery(150 * time.Second)
	})
}

func TestCongestion_FirstCallToAllDevices(t *testing.T) {
	tier.Integration(t)
	withCrowd(t, seeded.Scenario(t, 1), func(c *crowd) {
		c.add(1, publicMember)
		laptop := c.add(1, memberPlan{clusterRole, netsim.PortRestricted})
		c.add(100, device)
		c.form()
		c.limit(100, laptop)
		c.wantAllAnswer(laptop[0], 70*time.Second)
	})
}

func TestCongestion_FirstPublication(t *testing.T) {
	tier.Integration(t)
	withCrowd(t, seeded.Scenario(t, 1), func(c *crowd) {
		c.add(1, publicMember)
		laptop := c.add(1, memberPlan{clusterRole, netsim.PortRestricted})
		devices := c.add(50, device)
		c.form()
		var subscriptions []*topic.Subscription
		for _, m := range devices {
			subscriptions = append(subscriptions, must(m.node.Topics().Subscribe("news")))
		}
		time.Sleep(10 * time.Second)
		c.limit(64, laptop)
		must(0, laptop[0].node.Topics().Publish(c.t.Context(), "news", []byte("hello")))
		time.Sleep(50 * time.Second)
		for i, s := range subscriptions {
			if msg, _, err := s.TryNext(); string(msg.Data) != "hello" {
				c.t.Errorf("%s has received %q, %v, want hello", devices[i].name, msg.Data, err)
			}
		}
	})
}

// The kernel of a frozen process accepts connections, so its handshakes time out as they do on a full link.
func TestCongestion_FrozenMembersAreNone(t *testing.T) {
	tier.Integration(t)
	withCrowd(t, seeded.Scenario(t, 1), func(c *crowd) {
		c.add(12, publicMember)
		c.form()
		c.freeze(c.members[8:])
		time.Sleep(20 * time.Second)
		began := time.Now()
		c.crash(c.members[7:8])
		time.Sleep(9*time.Second - time.Since(began))
		for _, m := range c.members[:7] {
			if i := slices.IndexFunc(c.members[7:], m.lists); i >= 0 {
				c.t.Errorf("%s still lists %s", m.name, c.members[7+i].name)
			}
		}
	})
}

// A handshake takes three round trips, and so longer than a dial may.
func TestCongestion_LongRoundTrip(t *testing.T) {
	tier.Integration(t)
	withCrowd(t, seeded.Scenario(t, 1), func(c *crowd) {
		c.net.SetConditions(900*time.Millisecond, 0, 0)
		c.add(3, publicMember)
		c.add(1, device)
		c.form()
		if n := c.missing(); n > 0 {
			c.t.Errorf("the lists lack %d entries", n)
		}
		c.wantAllAnswer(c.members[0], callTimeout)
	})
}

func TestCongestion_HandshakeFinishesForNextDial(t *testing.T) {
	tier.Integration(t)
	for _, explicit := range []time.Duration{0, 5 * time.Second} {
		withCrowd(t, seeded.Scenario(t, 1), func(c *crowd) {
			c.add(1, publicMember) // never runs, so that the others do not meet
			pair := c.add(2, publicMember)
			pair[1].limits.HandshakeTimeout = explicit
			c.start(pair, 0)
			c.members = pair
			c.net.SetConditions(100*time.Millisecond, 0, 0)
			time.AfterFunc(250*time.Millisecond, func() { // after the ClientHello has left
				pair[1].host.Impair(netsim.Impairment{HeldUntil: time.Now().Add(10 * time.Second)})
			})
			dial := func() (time.Duration, error) {
				began := time.Now()
				lease, err := pair[0].node.Server().Dial(c.t.Context(), &node.Node{Hosts: []string{pair[1].host.Addr.String() + wholeListenPort}})
				lease.Release()
				return time.Since(began), err
			}
			if took, err := dial(); err == nil || took != cluster.DefaultDialTimeout {
				c.t.Errorf("Dial = %v after %v, want an error after DialTimeout", err, took)
			}
			time.Sleep(8 * time.Second)
			if took, err := dial(); err != nil || (took == 0) != (explicit == 0) {
				c.t.Errorf("with the HandshakeTimeout %v, the next Dial = %v after %v", explicit, err, took)
			}
		})
	}
}

// The seed's kernel has accepted the handshake, and then loses it without a reset.
func TestCongestion_SeedRestartsDuringHandshake(t *testing.T) {
	tier.Integration(t)
	withCrowd(t, seeded.Scenario(t, 1), func(c *crowd) {
		seed, joiner := c.add(1, publicMember), c.add(1, publicMember)
		c.start(seed, 0)
		c.freeze(seed)
		c.start(joiner, 8*time.Second)
		c.start(seed, 5*time.Second)
		if !c.isComplete() {
			c.t.Error("the node has not joined 5 s after the restart of its seed")
		}
	})
}

// A holdingBalancer passes the connections of its first seconds to a frozen seed, and no UDP to any.
type holdingBalancer struct {
	mtls.Network
	frozen, working netip.Addr
	until           time.Time
}

const balancerAddress = "198.19.0.1" + wholeListenPort

func (b *holdingBalancer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	if network == "tcp" && address == balancerAddress {
		address = b.working.String() + wholeListenPort
		if time.Now().Before(b.until) {
			address = b.frozen.String() + wholeListenPort
		}
	}
	return b.Network.DialContext(ctx, network, address)
}

func TestCongestion_BalancerHoldsHandshake(t *testing.T) {
	tier.Integration(t)
	for _, light := range []bool{false, true} {
		for _, holds := range []time.Duration{time.Second, 8 * time.Second, 18 * time.Second} {
			withCrowd(t, seeded.Scenario(t, 1), func(c *crowd) {
				seeds := c.add(2, publicMember)
				c.start(seeds, 0)
				c.freeze(seeds[1:])
				m := c.add(1, publicMember)[0]
				balancer := &holdingBalancer{m.host, seeds[1].host.Addr, seeds[0].host.Addr, time.Now().Add(holds)}
				log := slog.New(slog.DiscardHandler)
				m.node = &cluster.Node{
					Transport:  &mtls.Transport{Credentials: m.credentials, Network: balancer, Logger: log},
					ListenAddr: "0.0.0.0" + wholeListenPort, Seeds: []string{balancerAddress}, Light: light, Logger: log,
				}
				must(0, m.node.Start())
				time.Sleep(holds + 8*time.Second)
				if !m.lists(seeds[0]) {
					c.t.Errorf("light = %v: the node has not joined 8 s after a fault of %v", light, holds)
				}
			})
		}
	}
}

// A slowProxy passes TCP to a seed, whose first answer on each connection then takes 8 s, as with a slow signing key.
type slowProxy struct {
	mtls.Network
	seed netip.Addr
}

func (p *slowProxy) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	if network != "tcp" || address != balancerAddress {
		return p.Network.DialContext(ctx, network, address)
	}
	conn, err := p.Network.DialContext(ctx, network, p.seed.String()+wholeListenPort)
	if err != nil {
		return nil, err
	}
	return &slowAnswer{Conn: conn}, nil
}

type slowAnswer struct {
	net.Conn
	answered bool
	expired  atomic.Bool
}

func (c *slowAnswer) SetDeadline(t time.Time) error {
	c.expired.Store(!t.IsZero() && t.Before(time.Now()))
	return c.Conn.SetDeadline(t)
}

func (c *slowAnswer) CloseWrite() error { return c.Conn.(interface{ CloseWrite() error }).CloseWrite() }

func (c *slowAnswer) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 && !c.answered {
		c.answered = true
		time.Sleep(8 * time.Second)
	}
	if c.expired.Load() {
		return 0, os.ErrDeadlineExceeded
	}
	return n, err
}

func TestCongestion_HandshakeTimeoutIsNotCutShort(t *testing.T) {
	withCrowd(t, seeded.Scenario(t, 1), func(c *crowd) {
		seeds := c.add(1, publicMember)
		c.start(seeds, 0)
		m := c.add(1, publicMember)[0]
		log := slog.New(slog.DiscardHandler)
		m.node = &cluster.Node{
			Transport: &mtls.Transport{
				Credentials: m.credentials, Network: &slowProxy{m.host, seeds[0].host.Addr}, Logger: log,
				DialTimeout: 30 * time.Second, HandshakeTimeout: 30 * time.Second,
			},
			ListenAddr: "0.0.0.0" + wholeListenPort, Seeds: []string{balancerAddress}, DialTimeout: 30 * time.Second, Logger: log,
		}
		must(0, m.node.Start())
		time.Sleep(10 * time.Second)
		if !m.lists(seeds[0]) {
			c.t.Error("the node has not joined")
		}
	})
}

// stalledDial returns two members after the first has dialled the second in vain. That will answer in 5 s.
func (c *crowd) stalledDial() (from, to *crowdMember, target *node.Node) {
	c.add(1, publicMember) // never runs, so that the others do not meet
	pair := c.add(2, publicMember)
	c.start(pair, 0)
	c.members = pair
	from, to = pair[0], pair[1]
	c.net.SetConditions(100*time.Millisecond, 0, 0)
	time.AfterFunc(250*time.Millisecond, func() { to.hold(10 * time.Second) }) // after the ClientHello has left
	target = &node.Node{Hosts: []string{to.host.Addr.String() + wholeListenPort}}
	if _, err := from.node.Server().Dial(c.t.Context(), target); err == nil {
		c.t.Fatal("the first Dial has succeeded")
	}
	return from, to, target
}

func (m *crowdMember) hold(d time.Duration) {
	m.host.Impair(netsim.Impairment{HeldUntil: time.Now().Add(d)})
}

func TestCongestion_LaterCallerEndsTheExtension(t *testing.T) {
	tier.Integration(t)
	for _, cancels := range []bool{true, false} {
		withCrowd(t, seeded.Scenario(t, 1), func(c *crowd) {
			from, to, target := c.stalledDial()
			time.Sleep(time.Second) // the back-off
			ctx, cancel := context.WithTimeout(c.t.Context(), 2*time.Second)
			defer cancel()
			if cancels {
				time.AfterFunc(time.Second, cancel)
			}
			_, err := from.node.Server().Dial(ctx, target)
			time.Sleep(8 * time.Second)
			if connected := from.node.Server().Peer(to.node.ID().ID) != nil; connected == cancels {
				c.t.Errorf("after Dial = %v, connected = %v", err, connected)
			}
		})
	}
}

func TestCongestion_SlowPeerMayBeSilentAtFirst(t *testing.T) {
	tier.Integration(t)
	withCrowd(t, seeded.Scenario(t, 1), func(c *crowd) {
		from, to, target := c.stalledDial()
		time.Sleep(8 * time.Second)
		lease := must(from.node.Server().Dial(c.t.Context(), target))
		defer lease.Release()
		began := time.Now()
		to.hold(time.Minute)
		<-lease.Peer().Done()
		if took := time.Since(began); took < 20*time.Second || took > 30*time.Second {
			c.t.Errorf("the session has closed after %v, want 20 to 30 s", took)
		}
	})
}

// The first messages of the handshakes fill the link for longer than a call waits without congestion.
func TestCongestion_CallToAllBeforeAnyAnswer(t *testing.T) {
	tier.Integration(t)
	withCrowd(t, seeded.Scenario(t, 1), func(c *crowd) {
		c.add(1, publicMember)
		laptop := c.add(1, memberPlan{clusterRole, netsim.PortRestricted})
		c.add(30, device)
		c.form()
		c.limit(30, laptop)
		ctx, cancel := context.WithTimeout(c.t.Context(), 25*time.Second)
		defer cancel()
		var failure error
		for reply := range laptop[0].node.Service("echo").RequestAll(ctx, nil) {
			if reply.Err != nil {
				failure = reply.Err
			}
		}
		if failure != nil && ctx.Err() == nil {
			c.t.Errorf("RequestAll has given up before its deadline: %v", failure)
		}
	})
}

func TestCongestion_IsAWarning(t *testing.T) {
	tier.Integration(t)
	withCrowd(t, seeded.Scenario(t, 1), func(c *crowd) {
		c.add(1, publicMember)
		laptop := c.add(1, memberPlan{clusterRole, netsim.PortRestricted})
		c.add(30, device)
		c.form()
		c.limit(80, laptop)
		warns := func() bool {
			return slices.ContainsFunc(laptop[0].node.Problems(), func(p cluster.NodeProblem) bool {
				return p.Kind == cluster.ProblemCongestion && !p.NotReady
			})
		}
		c.wantAllAnswer(laptop[0], time.Minute)
		during := warns()
		time.Sleep(45 * time.Second)
		if after := warns(); !during || after {
			c.t.Errorf("the status has the warning: %v after the call, and %v later; want only the first", during, after)
		}
	})
}

func TestCongestion_WaitOutlastsASlowUpload(t *testing.T) {
	tier.Integration(t)
	withCrowd(t, seeded.Scenario(t, 1), func(c *crowd) {
		server, client := c.add(1, publicMember)[0], c.add(1, device)[0]
		c.form()
		listener := must(server.node.Listen(transferPort, "transfers"))
		near := must(client.node.Dial(c.t.Context(), fmt.Sprint(server.name, ":", transferPort))).(*port.Conn)
		far := must(listener.Accept())
		c.limit(16, c.members[:1])
		data := make([]byte, 40_000) // for 20 s
		must(near.Write(data))
		must(0, near.CloseWrite())
		must(0, near.Wait(c.t.Context()))
		c.crash(c.members[1:])
		if n, err := io.ReadFull(far, data); err != nil {
			c.t.Errorf("Wait has succeeded, but only %d bytes have arrived: %v", n, err)
		}
	})
}

// Drain gives up on the silent sender, whose message then arrives while Shutdown waits for a subscriber.
func TestCongestion_ShutdownFinishesLateMessage(t *testing.T) {
	tier.Integration(t)
	withCrowd(t, seeded.Scenario(t, 1), func(c *crowd) {
		sender, receiver := c.add(1, publicMember)[0], c.add(1, device)[0]
		c.form()
		ctx, results := c.t.Context(), make(chan error, 1)
		must(0, receiver.node.Handle(messagePort, "jobs", port.Send, port.HandlerFunc(func(ctx context.Context, _ *port.Message) ([]byte, error) {
			results <- netsim.Sleep(ctx, 5*time.Second)
			return nil, nil
		})))
		must(sender.node.Topics().Subscribe("news"))
		time.Sleep(5 * time.Second)
		client := must(sender.node.ConnectTo(ctx, receiver.name, messagePort))
		sender.hold(5 * time.Second)
		must(0, client.Send(ctx, nil))
		must(0, receiver.node.Topics().Publish(ctx, "news", nil))
		must(0, receiver.node.Shutdown(ctx))
		if len(results) == 0 || <-results != nil {
			c.t.Error("Shutdown has succeeded, but the handler has not finished")
		}
	})
}

func TestCongestion_LateHelloIsNoRejection(t *testing.T) {
	tier.Integration(t)
	for _, stops := range []bool{false, true} {
		withCrowd(t, seeded.Scenario(t, 1), func(c *crowd) {
			c.noTCP = true
			pair := c.add(2, publicMember)
			c.form()
			seed := pair[0].host.Addr.String() + wholeListenPort
			session := must(pair[1].node.Transport.Dial(c.t.Context(), &node.Node{Hosts: []string{seed}}))
			time.Sleep(time.Second)
			if stops {
				must(0, pair[0].node.Close())
			}
			time.Sleep(5 * time.Second)
			_, err := session.Hello(c.t.Context(), p2p.Hello{}, func(p2p.Hello) error { return nil })
			if cause := gossip.NewJoinError(seed, err).Cause; err == nil || cause != gossip.NoAnswer {
				c.t.Errorf("Hello = %v with the cause %s, want no answer", err, cause)
			}
		})
	}
}

var congestionEvent = eventKind{"congestion", 0, func(e *worldEvent) {
	link := e.net.AddLink(16, linkQueue, e.target.host)
	e.wait()
	link.Remove()
}}

// newCongestedPlan adds two faults to a history: the link of a member is slow, and meanwhile all processes may restart.
func newCongestedPlan(seed uint64) *wholePlan {
	p := drawPlan(seed, placeFleet, func(r *rand.Rand) []memberPlan { return placeMembers(r, clusterRole, everyNAT...) })
	p.Faults = true
	r := rand.New(rand.NewPCG(seed, 1))
	slow := eventPlan{eventKind: congestionEvent, member: drawOne(r, 0, r.IntN(len(p.members)))}
	slow.at = drawOne(r, 0, drawBelow(r, 20*time.Second))
	slow.lasts = time.Second + drawBelow(r, 30*time.Second)
	p.events = append(p.events, slow)
	kill := eventKinds[slices.IndexFunc(eventKinds, func(k eventKind) bool { return k.name == "kill" })]
	for member := range drawOne(r, 0, len(p.members)) {
		p.events = append(p.events, eventPlan{eventKind: kill, member: member, at: slow.at + slow.lasts/2, lasts: time.Second})
	}
	return p
}
