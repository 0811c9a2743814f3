package p2p_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/loopback"
	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/node"
	"kith/p2p"
	"kith/p2p/p2ptest"
)

func TestDial_SharesOneSession(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		a, b := server(t, nw, "a", nil), server(t, nw, "b", nil)
		var peers sync.Map
		var callers sync.WaitGroup
		for i := range 100 {
			callers.Go(func() {
				to := at(nw, "b")
				if i%2 == 0 { // half of them only know the address
					to = &node.Node{Hosts: to.Hosts}
				}
				l, err := a.Dial(t.Context(), to)
				if err != nil {
					t.Error(err)
					return
				}
				peers.Store(l.Peer(), true)
			})
		}
		callers.Wait()
		n := 0
		peers.Range(func(any, any) bool { n++; return true })
		if n != 1 || len(a.Peers()) != 1 || len(b.Peers()) != 1 {
			t.Errorf("%d different peers, %d and %d connected; want 1, 1, 1", n, len(a.Peers()), len(b.Peers()))
		}
	})
}

func TestDial_ManyCallersOfADeadNode(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		a := server(t, nw, "a", func(s *p2p.Server) { s.DialTimeout = 5 * time.Second })
		nw.Crash("b")
		start := time.Now()
		var callers sync.WaitGroup
		for range 1000 {
			callers.Go(func() {
				if _, err := a.Dial(t.Context(), at(nw, "b")); err == nil {
					t.Error("Dial of a dead node = nil")
				}
				if d := time.Since(start); d > 5*time.Second {
					t.Errorf("a caller waited %v, want at most 5s", d)
				}
			})
		}
		callers.Wait()
		if st := a.Stats(); st.Dials != 1 {
			t.Errorf("%d dials for 1000 callers, want 1", st.Dials)
		}
		again := time.Now()
		if _, err := a.Dial(t.Context(), at(nw, "b")); !errors.Is(err, p2p.ErrBackOff) || time.Since(again) != 0 {
			t.Errorf("the next Dial = %v after %v, want ErrBackOff at once", err, time.Since(again))
		}
		a.Retry(at(nw, "b").ID)
		if _, err := a.Dial(t.Context(), at(nw, "b")); errors.Is(err, p2p.ErrBackOff) {
			t.Errorf("Dial after Retry = %v, want a new attempt", err)
		}
		time.Sleep(time.Second)
		if _, err := a.Dial(t.Context(), at(nw, "b")); errors.Is(err, p2p.ErrBackOff) {
			t.Errorf("Dial a second later = %v, want a new attempt", err)
		}
	})
}

func TestDial_ShortDeadlinesShareOneDial(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		a := server(t, nw, "a", func(s *p2p.Server) { s.DialTimeout = 3 * time.Second })
		b := at(nw, "b")
		nw.Crash("b")
		for range 20 {
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			if _, err := a.Dial(ctx, b); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("Dial = %v, want DeadlineExceeded", err)
			}
			cancel()
		}
		if st := a.Stats(); st.Dials != 1 {
			t.Errorf("%d dials, want 1", st.Dials)
		}
		time.Sleep(1100 * time.Millisecond)
		if _, err := a.Dial(t.Context(), b); !errors.Is(err, p2p.ErrBackOff) {
			t.Errorf("Dial after the first one has failed = %v, want ErrBackOff", err)
		}
	})
}

func TestDial_BackOffAfterAFailure(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		a := server(t, nw, "a", func(s *p2p.Server) { s.DialTimeout = 3 * time.Second })
		b := at(nw, "b")
		nw.Crash("b")
		_, err := a.Dial(t.Context(), b)
		if err == nil || !strings.Contains(err.Error(), "p2ptest: a: dial b:1: ") {
			t.Errorf("Dial = %v, want the error of the transport", err)
		}
		if _, err := a.Dial(t.Context(), b); !errors.Is(err, p2p.ErrBackOff) {
			t.Errorf("the next Dial = %v, want ErrBackOff", err)
		}
	})
}

func TestDial_EndsWhenAllCallersCancel(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		nw.SetDelay(time.Second, 0)
		a, b := server(t, nw, "a", nil), server(t, nw, "b", nil)
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second/2, cancel)
		if _, err := a.Dial(ctx, at(nw, "b")); !errors.Is(err, context.Canceled) {
			t.Errorf("Dial = %v, want Canceled", err)
		}
		l, err := a.Dial(t.Context(), at(nw, "b"))
		if err != nil {
			t.Fatalf("the next Dial = %v", err)
		}
		l.Peer().Disconnect(nil)
		if _, err := a.Dial(ctx, at(nw, "b")); !errors.Is(err, context.Canceled) || a.Stats().Dials != 2 {
			t.Errorf("Dial with an ended ctx = %v, %d dials in all; want Canceled, 2", err, a.Stats().Dials)
		}
		c := at(nw, "c")
		ctx, cancel = context.WithCancel(t.Context())
		time.AfterFunc(time.Second/2, cancel)
		a.Dial(ctx, c)
		synctest.Wait()
		if _, err := a.Dial(t.Context(), c); err == nil || errors.Is(err, p2p.ErrBackOff) {
			t.Errorf("Dial after a cancelled one = %v, want the error of the transport", err)
		}
		time.Sleep(time.Minute)
		if n := a.Stats().Connected + b.Stats().Connected; n != 2 {
			t.Errorf("%d peers were connected, want 1 on either side", n)
		}
	})
}

func TestDial_EndsAtClose(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		a := server(t, nw, "a", nil)
		b := at(nw, "b")
		nw.Crash("b")
		var waiting sync.WaitGroup
		waiting.Go(func() {
			start := time.Now()
			if _, err := a.Dial(t.Context(), b); !errors.Is(err, p2p.ErrClosed) || time.Since(start) != time.Second {
				t.Errorf("Dial = %v after %v, want ErrClosed after 1s", err, time.Since(start))
			}
		})
		time.Sleep(time.Second)
		a.Close()
		waiting.Wait()
	})
}

func TestDial_ByIDAndByAddressOnASlowNetwork(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		nw.SetDelay(1100*time.Millisecond, 0) // longer than duplicateTime and slowDial
		a := server(t, nw, "a", nil)
		server(t, nw, "b", nil)
		b := at(nw, "b")
		var both sync.WaitGroup
		for _, to := range []*node.Node{b, {Hosts: b.Hosts}} {
			both.Go(func() {
				if _, err := a.Dial(t.Context(), to); err != nil {
					t.Error(err)
				}
			})
		}
		both.Wait()
	})
}

func TestDial_BothSidesAtOnce(t *testing.T) {
	for seed := range uint64(50) {
		synctest.Test(t, func(t *testing.T) {
			nw := &p2ptest.Network{Seed: seeded.Seed(t, seed), Delay: 5 * time.Millisecond, Jitter: 20 * time.Millisecond}
			defer nw.Close()
			a, b := server(t, nw, "a", nil), server(t, nw, "b", nil)
			defer a.Close()
			defer b.Close()
			var both sync.WaitGroup
			var leases [2]*p2p.Lease
			for i, d := range []struct {
				s  *p2p.Server
				to string
			}{{a, "b"}, {b, "a"}} {
				both.Go(func() {
					l, err := d.s.Dial(t.Context(), at(nw, d.to))
					if err != nil {
						t.Errorf("seed %d: %v", seed, err)
					}
					leases[i] = l
				})
			}
			both.Wait()
			time.Sleep(time.Second)
			for i, l := range leases {
				if l == nil {
					continue
				}
				if err := l.Peer().Err(); err != nil {
					t.Errorf("seed %d: the session that Dial returned to side %d has ended: %v", seed, i, err)
				}
			}
			if len(a.Peers()) != 1 || len(b.Peers()) != 1 || a.Peers()[0].Inbound() == b.Peers()[0].Inbound() {
				t.Errorf("seed %d: %d and %d peers, want one shared session", seed, len(a.Peers()), len(b.Peers()))
			}
		})
	}
}

func TestDial_RestartedNodeReplacesItsOldSession(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		a := server(t, nw, "a", nil)
		old := server(t, nw, "b", func(s *p2p.Server) { s.Epoch = 1 })
		l, err := a.Dial(t.Context(), at(nw, "b"))
		if err != nil {
			t.Fatal(err)
		}
		// The new generation has another address, and the old session is still open.
		run := server(t, nw, "b", func(s *p2p.Server) { s.Epoch, s.ListenAddr = 2, "b:2" })
		if _, err := run.Dial(t.Context(), at(nw, "a")); err != nil {
			t.Fatalf("Dial of the later run = %v", err)
		}
		<-l.Peer().Done()
		if err := l.Peer().Err(); !errors.Is(err, p2p.DiscSuperseded) {
			t.Errorf("the old session ended with %v, want DiscSuperseded", err)
		}
		synctest.Wait()
		if p := a.Peer(old.Self().ID); p == nil || p.Ref().Generation != 2 {
			t.Errorf("a is connected to %v, want generation 2", p)
		}
		if _, err := old.Dial(t.Context(), at(nw, "a")); !errors.Is(err, p2p.DiscSuperseded) {
			t.Errorf("Dial of the earlier run = %v, want DiscSuperseded", err)
		}
	})
}

// The callers get a session within a round trip.
func TestDial_EndsWhenTheNodeConnects(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		count := &dialCounter{Transport: nw.Transport("a")}
		a := server(t, nw, "a", func(s *p2p.Server) { s.Transport = count })
		to := at(nw, "b")
		nw.Crash("b")
		time.AfterFunc(3500*time.Millisecond, func() {
			b := server(t, nw, "b", nil)
			if _, err := b.Dial(t.Context(), at(nw, "a")); err != nil {
				t.Error(err)
			}
		})
		start := time.Now()
		l, err := a.Dial(t.Context(), to)
		if took := time.Since(start); err != nil || !l.Peer().Inbound() || took > 3600*time.Millisecond {
			t.Fatalf("Dial = %v after %v, want the inbound session after 3.5s", err, took)
		}
		synctest.Wait()
		if n := count.active.Load(); n != 0 {
			t.Errorf("%d dials are still running", n)
		}
		time.Sleep(10 * time.Second)
		if err := l.Peer().Err(); err != nil {
			t.Errorf("the session has ended: %v", err)
		}
	})
}

func TestDial_PeerReportsADuplicateThatDoesNotAppear(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		ln, err := nw.Transport("b").Listen(t.Context(), "b:1")
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			p, err := ln.Accept()
			if err != nil {
				return
			}
			if s, err := p.Handshake(t.Context()); err == nil {
				s.Hello(t.Context(), p2p.Hello{Version: [3]uint16{0, 1, 0}}, func(p2p.Hello) error { return p2p.DiscAlreadyConnected })
			}
		}()
		a := server(t, nw, "a", nil)
		start := time.Now()
		_, err = a.Dial(t.Context(), at(nw, "b"))
		if took := time.Since(start); !errors.Is(err, p2p.DiscAlreadyConnected) || took < time.Second || took > 1200*time.Millisecond {
			t.Errorf("Dial = %v after %v, want already connected after a second", err, took)
		}
	})
}

func TestRetry_StartsASecondAttempt(t *testing.T) {
	for _, back := range []time.Duration{2 * time.Second, 6970 * time.Millisecond} { // the first attempt fails after 7s
		bubble(t, func(t *testing.T, nw *p2ptest.Network) {
			b := at(nw, "b")
			f := &fakeDiscovery{hosts: map[node.ID][]string{b.ID: b.Hosts}}
			a := server(t, nw, "a", func(s *p2p.Server) { s.Discovery = []p2p.Discovery{f} })
			start := time.Now()
			time.AfterFunc(10*time.Millisecond, func() { a.Retry(b.ID) })
			time.AfterFunc(back, func() {
				server(t, nw, "b", nil)
				for range 5 {
					a.Retry(b.ID)
				}
			})
			gone := at(nw, "gone") // the former address of b
			nw.Crash("gone")
			l, err := a.Dial(t.Context(), &node.Node{ID: b.ID, Hosts: gone.Hosts})
			if took := time.Since(start); err != nil || took > back+100*time.Millisecond {
				t.Fatalf("Dial = %v after %v, want nil after %v and a round trip or two", err, took, back)
			}
			if n := a.Stats().Dials; n != 2 {
				t.Errorf("%d dials, want 2", n)
			}
			time.Sleep(20 * time.Second) // the first attempt fails
			if err := l.Peer().Err(); err != nil {
				t.Errorf("the session has ended: %v", err)
			}
		})
	}
}

func TestRetry_StartsAtMostOneAttempt(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		a := server(t, nw, "a", nil)
		b := at(nw, "b")
		nw.Crash("b")
		for i := range 5 {
			time.AfterFunc(time.Duration(i)*1200*time.Millisecond, func() { a.Retry(b.ID) })
		}
		a.Dial(t.Context(), b)
		if n := a.Stats().Dials; n != 2 {
			t.Errorf("%d dials, want 2", n)
		}
	})
}

// A dialCounter counts all dials and the running ones.
type dialCounter struct {
	p2p.Transport
	active, all atomic.Int32
}

func (c *dialCounter) Dial(ctx context.Context, n *node.Node) (p2p.Session, error) {
	c.all.Add(1)
	c.active.Add(1)
	defer c.active.Add(-1)
	return c.Transport.Dial(ctx, n)
}

func TestDial_AddressIsRetriedEverySecond(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		a := server(t, nw, "a", nil)
		seed := &node.Node{Hosts: at(nw, "b").Hosts}
		var up time.Time
		for range 60 { // package gossip dials seeds every second
			l, err := a.Dial(t.Context(), seed)
			if err == nil {
				if took := time.Since(up); took > 1100*time.Millisecond {
					t.Errorf("connected %v after the node was back, want about 1s", took)
				}
				l.Release()
				return
			}
			if up.IsZero() && a.Stats().Dials > 30 {
				up = time.Now()
				server(t, nw, "b", nil)
			}
			time.Sleep(time.Second)
		}
		t.Error("not connected after a minute")
	})
}

func TestDial_ReturnsTheReasonForARejection(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		server(t, nw, "b", func(s *p2p.Server) { s.MaxPeers = 1 })
		other := wait()
		other.Name = "other"
		c := server(t, nw, "c", func(s *p2p.Server) { s.Protocols = []p2p.Protocol{other} })
		a, d := server(t, nw, "a", nil), server(t, nw, "d", nil)
		if _, err := c.Dial(t.Context(), at(nw, "b")); !errors.Is(err, p2p.DiscUselessPeer) || !strings.Contains(err.Error(), "no shared protocol; offered: other/1") {
			t.Errorf("Dial without a shared protocol = %v", err)
		}
		if _, err := a.Dial(t.Context(), at(nw, "b")); err != nil {
			t.Fatal(err)
		}
		if _, err := d.Dial(t.Context(), at(nw, "b")); !errors.Is(err, p2p.DiscTooManyPeers) {
			t.Errorf("Dial of a full server = %v, want DiscTooManyPeers", err)
		}
		before := a.Stats().Dials
		if _, err := a.Dial(t.Context(), at(nw, "a")); !errors.Is(err, p2p.DiscSelf) || a.Stats().Dials != before {
			t.Errorf("Dial of ourselves = %v, want DiscSelf without an attempt", err)
		}
		for range 2 { // no back-off: the address may be known the next moment
			if _, err := a.Dial(t.Context(), &node.Node{ID: node.ID{9}}); !errors.Is(err, p2p.ErrNoAddress) || errors.Is(err, p2p.ErrBackOff) {
				t.Errorf("Dial without an address = %v, want ErrNoAddress", err)
			}
		}
	})
}

func TestDial_AsksTheResolver(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		b := at(nw, "b")
		f := &fakeDiscovery{hosts: map[node.ID][]string{b.ID: b.Hosts}}
		a := server(t, nw, "a", func(s *p2p.Server) { s.Discovery = []p2p.Discovery{f} })
		server(t, nw, "b", nil)
		if _, err := a.Dial(t.Context(), &node.Node{ID: b.ID}); err != nil {
			t.Error(err)
		}
		f.hosts[node.ID{}] = b.Hosts
		if _, err := a.Dial(t.Context(), new(node.Node)); !errors.Is(err, p2p.ErrNoAddress) {
			t.Errorf("Dial with neither ID nor Hosts = %v, want ErrNoAddress", err)
		}
	})
}

func TestDial_ErrorNamesTheNodeInHex(t *testing.T) {
	b := startRLPx(t, 2, func(s *p2p.Server) { s.MaxPeers = 1 })
	if _, err := startRLPx(t, 1, nil).Dial(withTimeout(t), b.Self()); err != nil {
		t.Fatal(err)
	}
	_, err := startRLPx(t, 3, nil).Dial(withTimeout(t), b.Self())
	want := fmt.Sprintf("p2p: dial %.8s at %s: peer said: too many peers", b.Self().ID.Hex(), b.Self().Hosts[0])
	if err == nil || err.Error() != want {
		t.Errorf("Dial = %v\nwant %s", err, want)
	}
	for ctx := withTimeout(t); len(b.Peers()) == 0 && ctx.Err() == nil; { // b shows the peer a little later
		runtime.Gosched()
	}
	if text, want := b.Peers()[0].String(), node.V4ID(rlpxKey(t, 1).Public()).Hex()[:8]+" at 127.0.0.1:"; !strings.HasPrefix(text, want) {
		t.Errorf("Peer.String() = %q, want %s…", text, want)
	}
}

// Some addresses of a node may not work, for example of IPv4 or IPv6.
func TestDial_TriesAllHosts(t *testing.T) {
	closed := loopback.Refusing(t)
	dialler := byte(100)
	for _, ip := range []string{"127.0.0.1", "::1"} {
		if !loopback.Has(ip) {
			continue
		}
		b := startRLPx(t, 2, func(s *p2p.Server) { s.ListenAddr = net.JoinHostPort(ip, "0") })
		n := b.Self()
		for _, hosts := range [][]string{{closed, n.Hosts[0]}, {n.Hosts[0], closed}, {"nobody..invalid:1", closed, n.Hosts[0]}} {
			dialler++
			n.Hosts = hosts
			if _, err := startRLPx(t, dialler, nil).Dial(withTimeout(t), n); err != nil {
				t.Errorf("Dial of %v = %v", hosts, err)
			}
		}
	}
}

// Some addresses may not answer, and others may be those of other nodes.
func TestDial_TriesAllAddressesOfAName(t *testing.T) {
	tier.Integration(t) // it needs more addresses than 127.0.0.1
	if !loopback.Has("127.0.0.2") {
		t.Skip("SKIP addresses: no 127.0.0.2")
	}
	b := startRLPx(t, 2, func(s *p2p.Server) { s.ListenAddr = "127.0.0.3:0" })
	n := b.Self()
	_, port, _ := strings.Cut(n.Hosts[0], ":")
	startRLPx(t, 3, func(s *p2p.Server) { s.ListenAddr = "127.0.0.2:" + port })
	n.Hosts = []string{"nodes.example.:" + port}
	nameServer(t, netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr("127.0.0.2"), netip.MustParseAddr("127.0.0.3"))
	if _, err := startRLPx(t, 1, nil).Dial(withTimeout(t), n); err != nil {
		t.Errorf("Dial = %v", err)
	}
}

// Often all addresses of one family do not work, so they must not fill the 16 places of a dial.
func TestDial_AlternatesIPv6AndIPv4(t *testing.T) {
	networks := []netip.Prefix{netip.MustParsePrefix("127.0.0.0/24"), netip.MustParsePrefix("2001:db8::/64")}
	var addrs []netip.Addr
	for _, network := range networks {
		addr := network.Addr()
		for range 16 {
			addr = addr.Next()
			addrs = append(addrs, addr)
		}
	}
	nameServer(t, addrs...)
	var v4, v6 atomic.Int32
	s := startRLPx(t, 1, func(s *p2p.Server) {
		s.NetRestrict = networks // otherwise DialConn gets the name
		s.DialConn = func(_ context.Context, _ *node.Node, addr string) (net.Conn, error) {
			if netip.MustParseAddrPort(addr).Addr().Is4() {
				v4.Add(1)
			} else {
				v6.Add(1)
			}
			return nil, errors.New("no route")
		}
	})
	_, err := s.Dial(withTimeout(t), node.NewV4(rlpxKey(t, 2).Public(), "nodes.example.:30303"))
	if err == nil || v4.Load() != 8 || v6.Load() != 8 {
		t.Errorf("Dial = %v after %d IPv4 and %d IPv6 addresses, want an error after 8 of each", err, v4.Load(), v6.Load())
	}
}

// nameServer makes the default resolver return these addresses for every name.
func nameServer(t *testing.T, addrs ...netip.Addr) {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		buf := make([]byte, 512)
		for {
			n, from, err := conn.ReadFrom(buf)
			if err != nil {
				return
			}
			if n >= 12 {
				conn.WriteTo(answer(buf[:n], addrs), from)
			}
		}
	}()
	old := net.DefaultResolver
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "udp", conn.LocalAddr().String())
	}}
	t.Cleanup(func() {
		net.DefaultResolver = old
		conn.Close()
		<-done
	})
}

// answer responds to a DNS query (RFC 1035, section 4.1).
func answer(query []byte, addrs []netip.Addr) []byte {
	bits := map[uint16]int{1: 32, 28: 128} // of the types A and AAAA
	end := 12
	for query[end] != 0 { // the labels of the name
		end += 1 + int(query[end])
	}
	end += 5
	kind := binary.BigEndian.Uint16(query[end-4:])
	addrs = slices.DeleteFunc(slices.Clone(addrs), func(a netip.Addr) bool { return a.BitLen() != bits[kind] })
	out := append([]byte{query[0], query[1], 0x81, 0x80, 0, 1, 0, byte(len(addrs)), 0, 0, 0, 0}, query[12:end]...)
	for _, a := range addrs {
		out = append(out, 0xc0, 12, 0, byte(kind), 0, 1, 0, 0, 0, 0, 0, byte(a.BitLen()/8))
		out = append(out, a.AsSlice()...)
	}
	return out
}
