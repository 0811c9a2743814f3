package mtls

import (
	"context"
	"crypto/x509"
	"errors"
	"net"
	"net/netip"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quic-go/quic-go/testutils/simnet"

	"kith/cert"
	"kith/internal/tier"
	"kith/node"
	"kith/p2p"
)

// This also works if TCP is blocked or switched off.
func TestQUIC_CarriesEverything(t *testing.T) {
	tier.Slow(t)
	w := newWorld(t)
	t.Run("TCP is blocked", func(t *testing.T) {
		b := w.transport("b")
		n, sessions := listenQUICOnly(t, b)
		testQUICOnly(t, w.transport("a"), n, sessions)
	})
	t.Run("NoTCP", func(t *testing.T) {
		a, b := w.transport("a"), w.transport("b")
		a.NoTCP, b.NoTCP = true, true
		n, sessions := listen(t, b)
		testQUICOnly(t, a, n, sessions)
	})
}

func testQUICOnly(t *testing.T, a *Transport, n *node.Node, sessions <-chan p2p.Session) {
	dialled := dialTo(t, a, n)
	greeting := make(chan p2p.Session)
	go func() { greeting <- nextSession(t, sessions) }()
	// The accepting side returns the session when its hello has arrived.
	var accepted p2p.Session
	var wg sync.WaitGroup
	wg.Go(func() {
		if _, err := dialled.Hello(t.Context(), p2p.Hello{Name: "a"}, accept); err != nil {
			t.Errorf("Hello() = %v", err)
		}
	})
	if accepted = <-greeting; accepted == nil {
		t.FailNow()
	}
	if _, err := accepted.Hello(t.Context(), p2p.Hello{Name: "b"}, accept); err != nil {
		t.Fatal(err)
	}
	wg.Wait()
	defer closeBoth(dialled, accepted)
	as, err := dialled.Open(twoChannels)
	if err != nil {
		t.Fatal(err)
	}
	bs, err := accepted.Open(twoChannels)
	if err != nil {
		t.Fatal(err)
	}
	testTraffic(t, as, bs)
	if err := as[0].(p2p.Datagrams).OpenDatagrams(t.Context()); err != nil {
		t.Errorf("OpenDatagrams() = %v", err)
	}
	exchange(t, as[0], bs[0], "datagram")
	if st := dialled.Stats(); st.Carrier != "quic" || st.DatagramCarrier != "quic" {
		t.Errorf("Stats() = %+v, want everything on quic", st)
	}
	dialled.Close(p2p.DiscIdle)
	<-accepted.Done()
	if err := accepted.Err(); !errors.Is(err, p2p.DiscIdle) {
		t.Errorf("Err() = %v, want the reason that was sent", err)
	}
}

// listenQUICOnly is like listen, at an address where TCP is blocked.
func listenQUICOnly(t testing.TB, tr *Transport) (*node.Node, <-chan p2p.Session) {
	t.Helper()
	n, sessions := listen(t, tr)
	return relayUDP(t, n), sessions
}

// relayUDP returns n with the address of a relay that forwards only UDP.
func relayUDP(t testing.TB, n *node.Node) *node.Node {
	t.Helper()
	front, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	back, err := net.Dial("udp", n.Hosts[0])
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	var mu sync.Mutex
	var client net.Addr
	wg.Go(func() {
		buf := make([]byte, 2000)
		for {
			k, from, err := front.ReadFrom(buf)
			if err != nil {
				return
			}
			if k < 20 {
				continue // not QUIC
			}
			mu.Lock()
			client = from
			mu.Unlock()
			back.Write(buf[:k])
		}
	})
	wg.Go(func() {
		buf := make([]byte, 2000)
		for {
			k, err := back.Read(buf)
			if errors.Is(err, net.ErrClosed) {
				return
			}
			mu.Lock()
			to := client
			mu.Unlock()
			if err == nil && to != nil {
				front.WriteTo(buf[:k], to)
			}
		}
	})
	t.Cleanup(func() {
		front.Close()
		back.Close()
		wg.Wait()
	})
	return &node.Node{ID: n.ID, Hosts: []string{front.LocalAddr().String()}}
}

func TestQUIC_SendsReasonForRejection(t *testing.T) {
	f := &forger{world: newWorld(t)}
	good := f.good()
	other := newWorld(t).transport("other")
	n, _ := listenQUICOnly(t, good)
	n.ID = node.ID{}
	// The client rejects the server.
	if _, err := other.Dial(t.Context(), n); cert.ReasonOf(err) != cert.UnknownAuthority {
		t.Errorf("Dial() by a node of another authority = %v, want %v", err, cert.UnknownAuthority)
	}
	// The server rejects the client.
	bad := &Transport{Credentials: f.changed(func(c *x509.Certificate) { c.ExtKeyUsage = nil }), Logger: quiet()}
	s, err := bad.Dial(t.Context(), n)
	if err == nil { // usually Hello returns the reason, but it may arrive earlier
		_, err = s.Hello(t.Context(), p2p.Hello{}, accept)
	}
	if d, ok := errors.AsType[*p2p.DisconnectError](err); !ok || !d.Remote || d.Reason != p2p.DiscRefused || !strings.Contains(d.Text, "extendedKeyUsage") {
		t.Errorf("Hello() = %v, want a refusal with a reason", err)
	}
}

func TestTransport_NoQUIC(t *testing.T) {
	w := newWorld(t)
	a, b := w.transport("a"), w.transport("b")
	b.NoQUIC = true
	_, _, as, bs := both(t, a, b)
	for _, rw := range []p2p.MsgReadWriter{as[0], bs[0]} {
		if err := rw.(p2p.Datagrams).OpenDatagrams(t.Context()); err == nil {
			t.Error("OpenDatagrams() = nil without QUIC")
		} else {
			t.Log(err)
		}
	}
	if len(b.sockets) != 0 {
		t.Error("a UDP socket is open")
	}
}

func TestSocket_ClosedByLastUser(t *testing.T) {
	w := newWorld(t)
	a, b := w.transport("a"), w.transport("b")
	ln, err := b.Listen(context.Background(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var accepted p2p.Session
	var wg sync.WaitGroup
	wg.Go(func() {
		p, err := ln.Accept()
		if err != nil {
			t.Error(err)
			return
		}
		accepted, _ = p.Handshake(context.Background())
	})
	dialled := dialTo(t, a, &node.Node{ID: b.ID(), Hosts: []string{ln.Addr().String()}})
	wg.Wait()
	as, bs := openBoth(t, dialled, accepted, twoChannels)
	if err := as[0].(p2p.Datagrams).OpenDatagrams(t.Context()); err != nil {
		t.Fatal(err)
	}
	exchange(t, as[0], bs[0], "x")
	ln.Close()
	exchange(t, as[0], bs[0], "after Close", "x")
	if ln, err = b.Listen(context.Background(), ln.Addr().String()); err != nil {
		t.Errorf("Listen() on the same port again = %v", err)
	} else {
		ln.Close()
	}
	closeBoth(dialled, accepted)
	waitFor(t, func() bool { return socketCount(a) == 0 && socketCount(b) == 0 })
}

func TestQUIC_KeepaliveEndsSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		a, b := w.transport("a"), w.transport("b")
		u := newUDPNet(t)
		from, at := u.socket(a), u.socket(b)
		l, stop := u.serve(b, at)
		x, y := u.pair(a, b, from, l)
		as, bs := openPair(t, x, y)
		time.Sleep(time.Minute)
		if x.Err() != nil || y.Err() != nil {
			t.Fatalf("Err() = %v and %v after an idle minute", x.Err(), y.Err())
		}
		u.blocked.Store(true)
		start := time.Now()
		for i, rw := range []p2p.MsgReadWriter{as[0], bs[0]} {
			if _, err := rw.ReadMsg(); !errors.Is(err, p2p.DiscReadTimeout) {
				t.Errorf("side %d: ReadMsg() = %v, want %v", i, err, p2p.DiscReadTimeout)
			}
		}
		if took := time.Since(start); took > 7*time.Second {
			t.Errorf("the session ended after %v, want at most 7s", took)
		}
		closeBoth(x, y)
		stop()
		a.release(from)
		b.release(at)
		u.net.Close()
	})
}

// The packets of a session pass on every path, also if its MTU becomes smaller later.
func TestQUIC_SmallPackets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		a, b := w.transport("a"), w.transport("b")
		u := newUDPNet(t)
		from, at := u.socket(a), u.socket(b)
		l, stop := u.serve(b, at)
		x, y := u.pair(a, b, from, l)
		as, bs := openPair(t, x, y)
		for range 20 {
			for _, ends := range [][2]p2p.MsgReadWriter{{as[0], bs[0]}, {bs[1], as[1]}} {
				if err := ends[0].WriteMsg(p2p.Msg{Payload: make([]byte, 100<<10)}); err != nil {
					t.Fatal(err)
				}
				if _, err := ends[1].ReadMsg(); err != nil {
					t.Fatal(err)
				}
			}
		}
		if n := u.largest.Load(); n != 1200 {
			t.Errorf("the largest packet has %d bytes, want 1200", n)
		}
		closeBoth(x, y)
		stop()
		a.release(from)
		b.release(at)
		u.net.Close()
	})
}

// A restarted node answers packets of old connections with a stateless reset, so its peers notice
// at once.
func TestQUIC_RestartResetsConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		a, b := w.transport("a"), w.transport("b")
		u := newUDPNet(t)
		from, at := u.socket(a), u.socket(b)
		l, stop := u.serve(b, at)
		x, y := u.pair(a, b, from, l)
		as, _ := openPair(t, x, y)
		// b fails silently, and a new process takes over its address.
		u.blocked.Store(true)
		y.fail(errors.New("killed"))
		<-y.Done()
		stop()
		b.release(at)
		u.blocked.Store(false)
		conn := simnet.NewBlockingSimConn(at.conn.LocalAddr().(*net.UDPAddr), u.gate)
		u.AddNode(at.conn.LocalAddr(), conn)
		again := newSocket(conn, b.Credentials.Current())
		again.users = 1
		_, stop = u.serve(b, again)
		start := time.Now()
		if err := as[0].WriteMsg(p2p.Msg{Code: 1}); err != nil {
			t.Fatal(err)
		}
		_, err := as[0].ReadMsg()
		if took := time.Since(start); err == nil || took > time.Second {
			t.Errorf("ReadMsg() = %v after %v, want an error at once", err, took)
		}
		x.Close(nil)
		stop()
		a.release(from)
		b.release(again)
		u.net.Close()
	})
}

// QUIC is dialled from the listening port if the address there can reach the peer.
func TestFindSocket(t *testing.T) {
	own := networks{netip.MustParsePrefix("192.168.1.0/24"), netip.MustParsePrefix("fe80::/64")}
	for _, tt := range []struct {
		sockets    string // those of the node that listen are marked
		to, source string
		want       string
	}{
		{"[::]:1* ", "10.0.0.1", "192.168.1.2", "[::]:1"},
		{"[::]:1* ", "2001:db8::1", "", "[::]:1"},
		{"0.0.0.0:1* ", "10.0.0.1", "192.168.1.2", "0.0.0.0:1"},
		{"0.0.0.0:1* ", "2001:db8::1", "2001:db8::2", ""},
		{"[::]:2 [::]:1* ", "10.0.0.1", "192.168.1.2", "[::]:1"},
		{"[::]:2 127.0.0.1:1* ", "10.0.0.1", "192.168.1.2", "[::]:2"},
		{"[::]:2 127.0.0.1:1* ", "127.0.0.1", "127.0.0.1", "127.0.0.1:1"},
		{"192.168.1.2:1* ", "10.0.0.1", "192.168.1.2", "192.168.1.2:1"},
		{"192.168.1.2:1* ", "10.0.0.1", "192.168.1.3", "192.168.1.2:1"}, // two addresses of one interface
		{"192.168.1.2:1* ", "10.0.0.1", "172.16.0.1", ""},
		{"192.168.1.2:1* ", "10.0.0.1", "", "192.168.1.2:1"},
		{"192.168.1.2:1* ", "127.0.0.1", "", ""},
		{"192.168.1.2:1* ", "127.0.0.1", "127.0.0.1", ""},
		{"127.0.0.1:1* ", "192.168.1.2", "192.168.1.2", ""},
		{"192.168.1.2:1* ", "fe80::1%x", "fe80::2%x", ""},
		{"[fe80::2%x]:1* ", "fe80::1%x", "fe80::2%x", "[fe80::2%x]:1"},
		{"[fe80::2%x]:1* ", "fe80::1%y", "fe80::3%y", ""},
	} {
		tr := new(Transport)
		for text := range strings.FieldsSeq(tt.sockets) {
			text, listening := strings.CutSuffix(text, "*")
			tr.sockets = append(tr.sockets, &socket{local: netip.MustParseAddrPort(text), listening: listening})
		}
		source, _ := netip.ParseAddr(tt.source)
		got := ""
		if s := tr.findSocket(netip.MustParseAddr(tt.to), source, own); s != nil {
			got = s.local.String()
		}
		if got != tt.want {
			t.Errorf("findSocket(%s from %s) with %s = %q, want %q", tt.to, tt.source, tt.sockets, got, tt.want)
		}
	}
}

func TestSocket_RetryAboveLimit(t *testing.T) {
	w := newWorld(t)
	tr := w.transport("a")
	s := newSocket(simnet.NewSimConn(&net.UDPAddr{IP: net.IPv4(10, 0, 0, 1), Port: 1}, new(gate)), tr.Credentials.Current())
	ctxs := make([]context.CancelFunc, 0, maxPending)
	for i := range maxPending {
		if got, want := s.quic.VerifySourceAddress(nil), i > retryAbove; got != want {
			t.Fatalf("with %d pending handshakes a Retry is sent: %v, want %v", i, got, want)
		}
		ctx, cancel := context.WithCancel(t.Context())
		if _, err := s.handshakeStarted(ctx, nil); err != nil {
			t.Fatalf("handshake %d: %v", i, err)
		}
		ctxs = append(ctxs, cancel)
	}
	if _, err := s.handshakeStarted(t.Context(), nil); err == nil {
		t.Errorf("handshake %d was accepted", maxPending)
	}
	for _, cancel := range ctxs {
		cancel()
	}
	waitFor(t, func() bool { return s.pending.Load() == 0 })
}

// A gate drops all UDP packets while blocked is set, and those larger than mtu if that is not 0.
type gate struct {
	simnet.PerfectRouter
	blocked atomic.Bool
	muted   atomic.Uint32 // the number of a socket whose packets it blocks, from 1
	mtu     atomic.Int64
	largest atomic.Int64 // of the packets
}

func (g *gate) SendPacket(p simnet.Packet) error {
	n, mtu := int64(len(p.Data)), g.mtu.Load()
	isMuted := p.From.(*net.UDPAddr).IP.Equal(net.IPv4(10, 0, 0, byte(g.muted.Load())))
	if g.blocked.Load() || isMuted || mtu > 0 && n > mtu {
		return nil
	}
	g.largest.Store(max(n, g.largest.Load()))
	return g.PerfectRouter.SendPacket(p)
}

// A udpNet is a UDP network in memory with virtual time.
type udpNet struct {
	t *testing.T
	*gate
	net     simnet.Simnet
	n       byte
	latency time.Duration // of a packet
	system  *net.UDPConn  // see unfragmented
}

// quic-go looks for the path MTU only if the system does not fragment packets. It sets that on
// system, which sends nothing.
type unfragmented struct {
	*simnet.SimConn
	system *net.UDPConn
}

func (c *unfragmented) SyscallConn() (syscall.RawConn, error) { return c.system.SyscallConn() }

func newUDPNet(t *testing.T) *udpNet {
	u := &udpNet{t: t, gate: new(gate), latency: time.Millisecond}
	u.net.Router = u.gate
	var err error
	if u.system, err = net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { u.system.Close() })
	return u
}

// Open all ports before starting the network.
func (u *udpNet) socket(tr *Transport) *socket {
	if tr.Network == nil {
		tr.Network = new(path) // a test that dials again must not use the real network
	}
	u.n++
	conn := u.net.NewEndpoint(&net.UDPAddr{IP: net.IPv4(10, 0, 0, u.n).To4(), Port: 38080}, simnet.NodeBiDiLinkSettings{Latency: u.latency})
	s := newSocket(&unfragmented{conn, u.system}, tr.Credentials.Current())
	s.users = 1
	tr.sockets = append(tr.sockets, s)
	return s
}

// serve accepts QUIC connections until the returned function is called.
func (u *udpNet) serve(tr *Transport, sock *socket) (*listener, func()) {
	u.t.Helper()
	cfg := tr.mustConfig(u.t)
	ql, err := tr.listenQUIC(cfg, sock)
	if err != nil {
		u.t.Fatal(err)
	}
	l := &listener{t: tr, cfg: cfg, socket: sock, quic: ql, unidentified: make(chan struct{}, maxUnidentified), conns: make(chan p2p.Pending)}
	l.ctx, l.stop = context.WithCancel(context.Background())
	l.loops.Go(l.acceptQUIC)
	return l, func() {
		l.stop()
		ql.Close()
		l.loops.Wait()
	}
}

func (u *udpNet) pair(a, b *Transport, from *socket, l *listener) (dialled, accepted *session) {
	u.t.Helper()
	dialled, err := a.dialQUICFrom(u.t.Context(), a.mustConfig(u.t), from, l.socket.conn.LocalAddr(), expectedPeer{id: b.ID()})
	if err != nil {
		u.t.Fatal(err)
	}
	a.retain(from)
	var wg sync.WaitGroup
	wg.Go(func() {
		if _, err := dialled.Hello(u.t.Context(), p2p.Hello{}, accept); err != nil {
			u.t.Errorf("Hello() = %v", err)
		}
	})
	p, err := (<-l.conns).Handshake(u.t.Context())
	if err != nil {
		u.t.Fatal(err)
	}
	accepted = p.(*session)
	if _, err := accepted.Hello(u.t.Context(), p2p.Hello{}, accept); err != nil {
		u.t.Fatal(err)
	}
	wg.Wait()
	return dialled, accepted
}

func openPair(t *testing.T, a, b *session) (as, bs []p2p.MsgReadWriter) {
	t.Helper()
	as, err := a.Open(twoChannels)
	if err != nil {
		t.Fatal(err)
	}
	if bs, err = b.Open(twoChannels); err != nil {
		t.Fatal(err)
	}
	return as, bs
}

// A cancelled dial tries to complete its handshake, unless it is known that nobody will answer.
func TestQUIC_CancelledDialEnds(t *testing.T) {
	for cause, want := range map[error]time.Duration{context.Canceled: closeTimeout, errPortClosed: 0} {
		synctest.Test(t, func(t *testing.T) {
			u, a := newUDPNet(t), newWorld(t).transport("a")
			from := u.socket(a)
			defer u.net.Close()
			defer a.release(from)
			ctx, cancel := context.WithCancelCause(t.Context())
			time.AfterFunc(time.Millisecond, func() { cancel(cause) })
			nobody := &net.UDPAddr{IP: net.IPv4(10, 0, 0, 99), Port: 38080}
			if _, err := a.dialQUICFrom(ctx, a.mustConfig(t), from, nobody, expectedPeer{}); !errors.Is(err, cause) {
				t.Errorf("dial = %v, want %v", err, cause)
			}
			cancelled := time.Now()
			from.dials.Wait()
			if took := time.Since(cancelled); took != want {
				t.Errorf("the dial continued for %v after %q, want %v", took, cause, want)
			}
		})
	}
}

// The socket of a listener outlives many dials, so it must not keep those that were cancelled.
func TestQUIC_CancelledDialIsReleased(t *testing.T) {
	tier.Slow(t)
	a := newWorld(t).transport("a")
	listen(t, a)
	silent, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	type key struct{}
	value, released := new([64]byte), make(chan struct{})
	runtime.AddCleanup(value, func(c chan struct{}) { close(c) }, released)
	ctx, cancel := context.WithCancel(context.WithValue(context.Background(), key{}, value))
	go func() {
		silent.ReadFrom(make([]byte, 2048))
		cancel()
	}()
	if _, err := a.dialQUIC(ctx, a.mustConfig(t), addrPort(silent.LocalAddr()), expectedPeer{}); err == nil {
		t.Fatal("the dial of a silent socket has succeeded")
	}
	for limit := time.After(time.Minute); ; runtime.GC() {
		select {
		case <-released:
			return
		case <-limit:
			t.Fatal("the context of a cancelled dial is still in memory")
		case <-time.After(100 * time.Millisecond):
		}
	}
}
