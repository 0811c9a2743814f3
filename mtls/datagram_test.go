package mtls

import (
	"bytes"
	"encoding/hex"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/tier"
	"kith/p2p"
)

func TestDatagrams_OpenAndExchange(t *testing.T) {
	for _, asker := range []string{"dialling side", "accepting side"} {
		t.Run(asker, func(t *testing.T) {
			w := newWorld(t)
			dialled, accepted, as, bs := both(t, w.transport("a"), w.transport("b"))
			opener := as[0]
			if asker == "accepting side" {
				opener = bs[0]
			}
			g := opener.(p2p.Datagrams)
			if g.HaveDatagrams() || g.SendDatagram([]byte("x"), nil) {
				t.Error("datagrams are available before OpenDatagrams")
			}
			if err := g.OpenDatagrams(t.Context()); err != nil {
				t.Fatalf("OpenDatagrams() = %v", err)
			}
			if !g.HaveDatagrams() {
				t.Error("HaveDatagrams() = false after OpenDatagrams")
			}
			exchange(t, as[0], bs[0], "there")
			exchange(t, bs[0], as[0], "back")
			exchange(t, as[1], bs[1], "on the other channel")
			if !as[0].(p2p.Datagrams).SendDatagram(nil, make([]byte, g.MaxDatagram())) {
				t.Error("a datagram of MaxDatagram bytes was dropped")
			}
			if as[0].(p2p.Datagrams).SendDatagram(make([]byte, 1), make([]byte, g.MaxDatagram())) {
				t.Error("a datagram larger than MaxDatagram was accepted")
			}
			for _, s := range []p2p.Session{dialled, accepted} {
				waitFor(t, func() bool { return s.Stats().DatagramsOut > 0 })
				if st := s.Stats(); st.DatagramCarrier != "quic" || st.Carrier != "tcp" || st.DatagramsIn == 0 || st.DatagramsOut == 0 {
					t.Errorf("Stats() = %+v, want datagrams on quic", st)
				}
			}
		})
	}
}

// exchange repeats a datagram until it arrives. Repetitions of the earlier texts may still be on their way.
func exchange(t *testing.T, from, to p2p.MsgReadWriter, text string, earlier ...string) {
	t.Helper()
	got := make(chan string, 64)
	to.(p2p.Datagrams).OnDatagram(func(b []byte) {
		select {
		case got <- string(b):
		default:
		}
	})
	deadline := time.Now().Add(patience)
	for time.Now().Before(deadline) {
		from.(p2p.Datagrams).SendDatagram([]byte(text[:1]), []byte(text[1:]))
		select {
		case s := <-got:
			if slices.Contains(earlier, s) {
				continue
			}
			if s != text {
				t.Errorf("datagram %q, want %q", s, text)
			}
			return
		case <-time.After(10 * time.Millisecond):
		}
	}
	t.Errorf("no datagram arrived")
}

// Every datagram is counted once, as sent or as dropped, even if the connection is replaced
// meanwhile.
func TestDatagrams_AllAreCounted(t *testing.T) {
	w := newWorld(t)
	dialled, accepted, as, bs := both(t, w.transport("a"), w.transport("b"))
	from, to := as[0].(p2p.Datagrams), bs[0].(p2p.Datagrams)
	if err := from.OpenDatagrams(t.Context()); err != nil {
		t.Fatal(err)
	}
	to.OnDatagram(func([]byte) {})
	const n, size = 20_000, 64
	before := dialled.Stats()
	for i := range n {
		from.SendDatagram(make([]byte, size), nil)
		if i == n/2 {
			if err := dialled.(*session).attach(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
	var st p2p.SessionStats
	waitFor(t, func() bool {
		st = dialled.Stats()
		return st.DatagramsOut+st.DatagramsDropped >= n
	})
	if st.DatagramsOut+st.DatagramsDropped != n || st.DatagramsOut == 0 {
		t.Errorf("Stats() = %+v, want %d sent and dropped together", st, n)
	}
	if out := st.BytesOut - before.BytesOut; out < size*st.DatagramsOut {
		t.Errorf("%d bytes out with %d datagrams of %d", out, st.DatagramsOut, size)
	}
	waitFor(t, func() bool { return accepted.Stats().DatagramsIn > 0 })
	if st := accepted.Stats(); st.DatagramsIn > n || st.BytesIn < size*st.DatagramsIn {
		t.Errorf("Stats() = %+v for %d datagrams of %d", st, n, size)
	}
}

// The session continues, but closing it also stops the datagrams.
func TestDatagrams_ConnectionFails(t *testing.T) {
	w := newWorld(t)
	_, accepted, as, bs := both(t, w.transport("a"), w.transport("b"))
	g := as[0].(p2p.Datagrams)
	if err := g.OpenDatagrams(t.Context()); err != nil {
		t.Fatal(err)
	}
	exchange(t, as[0], bs[0], "before")
	grams := &accepted.(*session).datagrams
	grams.mu.Lock()
	conn := grams.conn.conn
	grams.mu.Unlock()
	conn.CloseWithError(0, "")
	waitFor(t, func() bool { return !g.HaveDatagrams() && !bs[0].(p2p.Datagrams).HaveDatagrams() })
	if st := accepted.Stats(); st.DatagramCarrier != "" || !strings.Contains(st.DatagramCarrierLost, "carrier lost") {
		t.Errorf("Stats() = %+v, want the reason why the connection was lost", st)
	}
	if err := as[0].WriteMsg(p2p.Msg{Code: 1}); err != nil {
		t.Errorf("WriteMsg() = %v after the datagram connection was lost", err)
	}
	if _, err := bs[0].ReadMsg(); err != nil {
		t.Errorf("ReadMsg() = %v after the datagram connection was lost", err)
	}
	if err := g.OpenDatagrams(t.Context()); err != nil {
		t.Errorf("OpenDatagrams() again = %v", err)
	}
	exchange(t, as[0], bs[0], "after", "before")
	accepted.Close(nil)
	waitFor(t, func() bool { return !g.HaveDatagrams() || !g.SendDatagram(nil, nil) })
	if err := g.OpenDatagrams(t.Context()); !errors.Is(err, net.ErrClosed) {
		t.Errorf("OpenDatagrams() on a closed session = %v", err)
	}
}

// The session continues, and both sides notice within seven seconds that there is no datagram
// connection.
func TestDatagrams_UDPBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		a, b := w.transport("a"), w.transport("b")
		u := newUDPNet(t)
		from, at := u.socket(a), u.socket(b)
		l, stop := u.serve(b, at)
		_, x, y, as, bs := attachedPair(t, u, a, b, from, l)
		time.Sleep(time.Minute)
		for i, rw := range []p2p.MsgReadWriter{as[0], bs[0]} {
			if !rw.(p2p.Datagrams).HaveDatagrams() {
				t.Errorf("side %d has no datagrams after an idle minute", i)
			}
		}
		u.blocked.Store(true)
		time.Sleep(7 * time.Second)
		for i, rw := range []p2p.MsgReadWriter{as[0], bs[0]} {
			if rw.(p2p.Datagrams).HaveDatagrams() {
				t.Errorf("side %d has datagrams 7s after UDP was blocked", i)
			}
		}
		if x.Err() != nil || y.Err() != nil {
			t.Errorf("Err() = %v and %v, want the session to continue", x.Err(), y.Err())
		}
		time.Sleep(10 * time.Minute)
		for i, s := range []*session{x, y} {
			s.datagrams.mu.Lock()
			if s.datagrams.delay != maxRetry {
				t.Errorf("side %d retries after %v, want %v once UDP has been blocked for long", i, s.datagrams.delay, maxRetry)
			}
			s.datagrams.mu.Unlock()
		}
		closeBoth(x, y)
		stop()
		a.release(from)
		b.release(at)
		u.net.Close()
	})
}

// quic-go never reduces the size of its packets, so they must fit a path that later leads through a tunnel.
func TestDatagrams_PathShrinks(t *testing.T) {
	tier.Slow(t)
	for side, name := range []string{"dialling side", "accepting side"} {
		t.Run(name, func(t *testing.T) {
			withDatagrams(t, 20*time.Millisecond, func(t *testing.T, u *udpNet, sender, receiver p2p.Datagrams) {
				if side == 1 {
					sender, receiver = receiver, sender
				}
				var arrived atomic.Int64
				receiver.OnDatagram(func([]byte) { arrived.Add(1) })
				send := func(d time.Duration) (share float64) {
					arrived.Store(0)
					sent := 0
					for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(2 * time.Millisecond) {
						for range 20 {
							sender.SendDatagram(make([]byte, 200), nil)
							sent++
						}
					}
					return float64(arrived.Load()) / float64(sent)
				}
				send(2 * time.Second)
				if n := u.largest.Load(); n != 1200 {
					t.Fatalf("the largest packet has %d bytes, want 1200", n)
				}
				u.mtu.Store(1232) // an MTU of 1280 with IPv6
				if share := send(time.Second); share < 0.9 {
					t.Errorf("%.2f of the datagrams arrive, want nearly all", share)
				}
			})
		})
	}
}

// Short bursts give a sender too few losses to notice a smaller MTU.
func TestDatagrams_PathShrinksBetweenBursts(t *testing.T) {
	withDatagrams(t, time.Millisecond, func(t *testing.T, u *udpNet, sender, receiver p2p.Datagrams) {
		var arrived atomic.Int64
		receiver.OnDatagram(func([]byte) { arrived.Add(1) })
		for _, mtu := range []int64{0, 1340, 1232} {
			u.mtu.Store(mtu)
			arrived.Store(0)
			for range 10 {
				for range 50 {
					sender.SendDatagram(make([]byte, 200), nil)
				}
				time.Sleep(time.Second)
			}
			if n := arrived.Load(); n != 500 {
				t.Errorf("with a limit of %d bytes, %d of 500 datagrams arrive", mtu, n)
			}
		}
	})
}

func TestDatagrams_SilentConnectionIsGivenUp(t *testing.T) {
	withDatagrams(t, 20*time.Millisecond, func(t *testing.T, u *udpNet, sender, _ p2p.Datagrams) {
		send := func() {
			for range 750 {
				sender.SendDatagram(make([]byte, 1000), nil)
				time.Sleep(2 * time.Millisecond)
			}
		}
		send()
		if !sender.HaveDatagrams() {
			t.Fatal("a connection that works was given up")
		}
		u.blocked.Store(true)
		send()
		if sender.HaveDatagrams() {
			t.Error("datagrams still wait for the connection after 1.5 s without UDP")
		}
		u.blocked.Store(false)
	})
}

// withDatagrams runs test in virtual time on both ends of a session whose datagrams have this latency.
func withDatagrams(t *testing.T, latency time.Duration, test func(t *testing.T, u *udpNet, dialling, accepting p2p.Datagrams)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		a, b := w.transport("a"), w.transport("b")
		a.Network = new(path)
		u := newUDPNet(t)
		u.latency = latency
		from, at := u.socket(a), u.socket(b)
		l, stop := u.serve(b, at)
		_, x, y, as, bs := attachedPair(t, u, a, b, from, l)
		test(t, u, as[0].(p2p.Datagrams), bs[0].(p2p.Datagrams))
		closeBoth(x, y)
		stop()
		from.stop()
		a.release(from)
		b.release(at)
		u.net.Close()
	})
}

// attachedPair returns both ends of a session over a wire, with datagrams over u.
func attachedPair(t *testing.T, u *udpNet, a, b *Transport, from *socket, l *listener) (w *wire, x, y *session, as, bs []p2p.MsgReadWriter) {
	t.Helper()
	w, ca, cb := newWire()
	x, y = handshake(t, a, b, ca, cb)
	x.peer, y.peer = l.socket.local, from.local
	as, bs = openBoth(t, x, y, twoChannels)
	a.retain(from)
	if err := x.attachFrom(t.Context(), from, l.socket.conn.LocalAddr()); err != nil {
		t.Fatalf("attach = %v", err)
	}
	synctest.Wait()
	return w, x, y, as, bs
}

// However often a peer asks, we dial at most once per askInterval.
func TestHandleAsk_LimitsAttempts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		s, accepted := pipe(t, w.transport("a"), w.transport("b"))
		s.datagrams.opening = true // as if a dial were in progress, so that no other one starts
		answer := func() string {
			t.Helper()
			if err := s.datagrams.handleAsk(); err != nil {
				t.Errorf("asked() = %v", err)
			}
			s.mu.Lock()
			defer s.mu.Unlock()
			none := string(s.out.none)
			s.out.none = nil
			return none
		}
		for range 2 {
			if got := answer(); got != "" {
				t.Errorf("the first request is answered with %q", got)
			}
			for range 3 {
				time.Sleep(askInterval / 4)
				if got := answer(); got != errTooSoon.Error() {
					t.Errorf("a repeated request is answered with %q, want %q", got, errTooSoon)
				}
			}
			time.Sleep(askInterval / 4)
		}
		if err := accepted.datagrams.handleAsk(); err == nil {
			t.Error("handleAsk() = nil on the accepting side, want a protocol error")
		}
		var wg sync.WaitGroup
		wg.Go(func() { s.Close(nil) })
		accepted.Close(nil)
		wg.Wait()
	})
}

// A datagram connection must prove that it belongs to the session and the same node.
func TestAttach_NeedsProof(t *testing.T) {
	w := newWorld(t)
	a, b, c := w.transport("a"), w.transport("b"), w.transport("c")
	dialled, accepted, _, _ := both(t, a, b)
	secret := dialled.(*session).secret
	for _, tt := range []struct {
		name  string
		by    *Transport
		spoil int // byte of the secret; -1: none
	}{{"another node that knows the secret", c, -1}, {"wrong name", a, 0}, {"wrong proof", a, 20}} {
		cfg := tt.by.mustConfig(t)
		fake := newSession(tt.by, cfg, dialled.(*session).conn, true, nil, b.ID(), netipAddr, dialled.RemoteAddr())
		fake.secret = secret
		if tt.spoil >= 0 {
			fake.secret[tt.spoil] ^= 1
		}
		err := fake.attach(t.Context())
		if d, ok := errors.AsType[*p2p.DisconnectError](err); !ok || !d.Remote || !strings.Contains(d.Text, "no session matches") {
			t.Errorf("%s: attach() = %v, want a refusal", tt.name, err)
		}
	}
	if accepted.(*session).datagrams.conn != nil {
		t.Error("a connection without proof was accepted")
	}
}

var netipAddr = addrPort(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})

// Reports limit the packs in flight even if packs are lost. If all reports are lost, the sender can
// continue after assumeLost.
func TestPacer(t *testing.T) {
	var from, to pacer
	pack := make([]byte, packHeader+datagramHeader)
	back := make([]byte, packHeader)
	for i := range 1000 {
		from.stamp(pack)
		if i%7 == 3 {
			continue // lost
		}
		if _, report := to.receive(pack); report {
			to.stamp(back)
			if news, again := from.receive(back); !news || again {
				t.Fatalf("pack %d: receive(report) = %v, %v, want true, false", i, news, again)
			}
		}
		if from.inFlight() > 2*reportEvery {
			t.Fatalf("pack %d: %d in flight, although reports arrive", i, from.inFlight())
		}
	}
	for range 500 {
		from.stamp(pack)
	}
	if from.inFlight() < 500 {
		t.Errorf("inFlight() = %d, want at least 500 without reports", from.inFlight())
	}
	from.assumeLost()
	if from.inFlight() != 0 {
		t.Errorf("inFlight() = %d after assumeLost", from.inFlight())
	}
	// Old reports and reports of packs that were never sent are ignored.
	to.stamp(back)
	if news, _ := from.receive(back); news {
		t.Error("an old report was accepted")
	}
	to.received = from.sent + 1
	to.stamp(back)
	if news, _ := from.receive(back); news || from.inFlight() < 0 {
		t.Error("a report of packs that were never sent was accepted")
	}
}

func TestPack_Golden(t *testing.T) {
	const golden = "00000008" + "00000003" + "01" + "0002" + "6869" + "02" + "0000"
	p := pacer{sent: 7, received: 3}
	b := make([]byte, packHeader)
	b = append(b, 1, 0, 2, 'h', 'i', 2, 0, 0)
	p.stamp(b)
	if got := hex.EncodeToString(b); got != golden {
		t.Errorf("pack %s, want %s", got, golden)
	}
	c, gram, rest, ok := splitDatagram(b[packHeader:])
	if !ok || c != 1 || string(gram) != "hi" {
		t.Errorf("splitDatagram() = %d, %q, %v", c, gram, ok)
	}
	if c, gram, rest, ok = splitDatagram(rest); !ok || c != 2 || len(gram) != 0 || len(rest) != 0 {
		t.Errorf("splitDatagram() = %d, %q, %v with %d left", c, gram, ok, len(rest))
	}
}

func FuzzPack(f *testing.F) {
	f.Add([]byte{0, 0, 1, 'x', 1, 0, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		var again []byte
		rest := b
		for len(rest) > 0 {
			c, gram, next, ok := splitDatagram(rest)
			if !ok {
				return
			}
			again = append(append(again, c, byte(len(gram)>>8), byte(len(gram))), gram...)
			rest = next
		}
		if !bytes.Equal(again, b) {
			t.Errorf("%x encoded again = %x", b, again)
		}
	})
}

// The first round trips of a connection may include the time for which a busy machine did not run either process.
func TestPacer_LimitOfANewConnection(t *testing.T) {
	var p pacer
	for sent := range firstPacks + 1 {
		if keptByQUIC := p.limit(16*time.Millisecond) <= 128; keptByQUIC != (sent < firstPacks) {
			t.Fatalf("after %d packs, %d may be in flight", sent, p.limit(16*time.Millisecond))
		}
		p.stamp(make([]byte, maxPack))
	}
}

func TestPacer_NewConnectionFillsALongPath(t *testing.T) {
	var p pacer
	if limit := p.limit(40 * time.Millisecond); limit < firstPacks {
		t.Errorf("%d packs may be in flight, want %d", limit, firstPacks)
	}
}
