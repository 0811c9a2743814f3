package interop

import (
	"fmt"
	"testing"
	"time"

	"kith/interop/puppet"
)

type pair struct{ dialer, target kind }

func (p pair) String() string { return fmt.Sprintf("%s dials %s", p.dialer, p.target) }

// ourPairs include Kith. The others show that the tests themselves are correct.
var (
	ourPairs = []pair{{kith, geth}, {geth, kith}, {kith, js}, {js, kith}, {kith, kith}}
	pairs    = append(ourPairs[:5:5], pair{geth, geth}, pair{geth, js}, pair{js, geth})
)

// connect lets the first node of a dial that of b, and waits until all three protocols run.
func connect(a, b *process) {
	a.t.Helper()
	a.order(puppet.Order{Do: "dial", Enode: b.urls[0]})
	for _, proto := range []string{puppet.FooBar, puppet.Blob, puppet.Flood} {
		a.await("connection", puppet.Event{Event: puppet.Runs, Peer: b.ids[0], Proto: proto})
		b.await("connection", puppet.Event{Event: puppet.Runs, Peer: a.ids[0], Proto: proto})
	}
}

// The messages have all sizes and go in both directions.
func TestPeers_Messages(t *testing.T) {
	for _, p := range pairs {
		t.Run(p.String(), func(t *testing.T) {
			a, b := start(t, p.dialer, 1), start(t, p.target, 1)
			connect(a, b)
			testFooBar(t, a, b)
			testFooBar(t, b, a)
			for _, size := range []int{0, 1, 15, 16, 1 << 10, 1 << 16, 1 << 20} {
				testBlob(t, a, b, size, size%2 == 0)
				testBlob(t, b, a, size, size%2 == 0)
			}
			noisy := largest(5, true)
			if p.dialer == js || p.target == js {
				noisy = 4 << 20 // ethereumjs needs seconds for the largest message, and the peers would time out
			}
			zeros := largest(5, false)
			if p.dialer == kith && p.target == kith {
				zeros = 1<<24 - 2 - 8 // a secret session does not compress, and a literal of snappy has a head of 8 bytes
			}
			testBlob(t, a, b, zeros, false)
			testBlob(t, b, a, zeros, false)
			testBlob(t, a, b, noisy, true)
			testBlob(t, b, a, noisy, true)
			testFooBar(t, a, b)
			a.order(puppet.Order{Do: "drop", Peer: b.ids[0]})
			wantReason(t, b, a, 0)
		})
	}
}

// Other implementations ignore the offer of secret frames, and do not make it.
func TestPeers_Secret(t *testing.T) {
	for _, p := range ourPairs {
		t.Run(p.String(), func(t *testing.T) {
			a, b := start(t, p.dialer, 1), start(t, p.target, 1)
			connect(a, b)
			testFooBar(t, a, b)
			for ours, theirs := range map[*process]*process{a: b, b: a} {
				if ours.kind != kith {
					continue
				}
				e := ours.await("session", puppet.Event{Event: puppet.Secured, Peer: theirs.ids[0]})
				if want := theirs.kind == kith; e.Secret != want {
					t.Errorf("Secret() with %s = %v, want %v", theirs.kind, e.Secret, want)
				}
			}
		})
	}
}

// ethereumjs uses version 4 of the base protocol, which has no compression. For geth, see
// TestMalformed_Versions and TestLargestMessage_WithoutSnappy.
func TestPeers_WithoutSnappy(t *testing.T) {
	for _, p := range pairs {
		if (p.dialer == js) == (p.target == js) {
			continue
		}
		t.Run(p.String(), func(t *testing.T) {
			base := map[kind][]string{js: {"-base", "4"}}
			a, b := start(t, p.dialer, 1, base[p.dialer]...), start(t, p.target, 1, base[p.target]...)
			connect(a, b)
			testFooBar(t, a, b)
			testFooBar(t, b, a)
			for _, size := range []int{0, 1, 1 << 16, 1 << 20} {
				testBlob(t, a, b, size, true)
				testBlob(t, b, a, size, true)
			}
			a.order(puppet.Order{Do: "drop", Peer: b.ids[0]})
			if e := waitEnd(b, a); e.Reason != 0 { // even geth can read it, because it is correctly uncompressed
				t.Errorf("%s received reason %d (%s), want 0", b.kind, e.Reason, e.Why)
			}
		})
	}
}

// largest returns the maximum size of a payload. A frame holds 2^24-1 bytes including the code, and
// so does an uncompressed message. Snappy adds 5 bytes per 64 KiB of incompressible data, and the
// length.
func largest(base int, noise bool) int {
	switch {
	case base < 5:
		return 1<<24 - 2
	case noise:
		return 1<<24 - 2 - 5*256 - 4
	}
	return 1<<24 - 1
}

func testFooBar(t *testing.T, a, b *process) {
	t.Helper()
	a.order(puppet.Order{Do: "send", Peer: b.ids[0], Text: "foo"})
	b.await("foo", puppet.Event{Event: puppet.Got, Peer: a.ids[0], Proto: puppet.FooBar, Text: "foo"})
	a.await("bar", puppet.Event{Event: puppet.Got, Peer: b.ids[0], Proto: puppet.FooBar, Text: "bar"})
}

func testBlob(t *testing.T, a, b *process, size int, noise bool) {
	t.Helper()
	a.order(puppet.Order{Do: "blob", Peer: b.ids[0], Size: size, Noise: noise})
	sent := a.await("sending", puppet.Event{Event: puppet.Sent, Peer: b.ids[0]})
	got := b.await("blob", puppet.Event{Event: puppet.Got, Peer: a.ids[0], Proto: puppet.Blob})
	if got.Sum != sent.Sum || got.Size != size || got.Code != 1 {
		t.Errorf("%s got %d bytes %s with code %d, want %d bytes %s with code 1", b.kind, got.Size, got.Sum, got.Code, size, sent.Sum)
	}
}

// wantReason checks the disconnect reason that p received. After the hellos, ethereumjs sends
// disconnect messages without compression, contrary to the specification; geth cannot read them,
// but Kith can.
func wantReason(t *testing.T, p, from *process, want int) {
	t.Helper()
	e := waitEnd(p, from)
	if p.kind == geth && from.kind == js {
		want = puppet.NoReason
	}
	if e.Reason != want {
		t.Errorf("%s received reason %d (%s) from %s, want %d", p.kind, e.Reason, e.Why, from.kind, want)
	}
}

func waitEnd(p, other *process) puppet.Event {
	p.t.Helper()
	return p.awaitFunc("end", func(e puppet.Event) bool {
		return (e.Event == puppet.Down || e.Event == puppet.Failed) &&
			(e.Peer == other.ids[0] || e.Peer == "") // Kith does not report which peer it rejected
	})
}

// full is the value of -max with which a node accepts one incoming connection. Geth reserves a
// place for outgoing ones.
var full = map[kind]string{kith: "1", geth: "2", js: "1"}

func TestDisconnect_TooManyPeers(t *testing.T) {
	for _, p := range ourPairs {
		t.Run(p.String(), func(t *testing.T) {
			a, c := start(t, p.dialer, 1), start(t, p.dialer, 1)
			b := start(t, p.target, 1, "-max", full[p.target])
			connect(a, b)
			c.order(puppet.Order{Do: "dial", Enode: b.urls[0]})
			wantReason(t, c, b, 4) // geth sends it before it has read the hello
			testFooBar(t, a, b)    // the first connection stays
		})
	}
}

func TestDisconnect_NoCommonProtocol(t *testing.T) {
	for _, p := range ourPairs {
		t.Run(p.String(), func(t *testing.T) {
			a, b := start(t, p.dialer, 1, "-protos", "one"), start(t, p.target, 1, "-protos", "other")
			a.order(puppet.Order{Do: "dial", Enode: b.urls[0]})
			for _, side := range [][2]*process{{a, b}, {b, a}} {
				// Both sides detect this by themselves, so the other one's message may arrive too
				// late.
				if e := waitEnd(side[0], side[1]); e.Reason != 3 && (e.Reason != puppet.NoReason || p.dialer != js && p.target != js) {
					t.Errorf("%s received reason %d (%s), want 3", side[0].kind, e.Reason, e.Why)
				}
			}
		})
	}
}

// Some nodes send their hello only after they have received one. Both sides compress messages then.
func TestDisconnect_AfterALateHello(t *testing.T) {
	s := dialRaw(t, start(t, kith, 1).urls[0], newKey(t))
	if code, data, _, err := s.Read(); err != nil || code != helloCode {
		t.Fatalf("Read = code %d, %x, %v, want a hello", code, data, err)
	}
	ours := s.validHello()
	ours.Caps = []capability{{"other", 1}}
	s.send(t, helloCode, encode(t, ours))
	s.SetSnappy(true)
	if reason := s.end(t); reason != 3 {
		t.Errorf("received reason %d, want 3", reason)
	}
}

func TestDisconnect_Shutdown(t *testing.T) {
	for _, p := range ourPairs {
		t.Run(p.String(), func(t *testing.T) {
			a, b := start(t, p.dialer, 1), start(t, p.target, 1)
			connect(a, b)
			b.order(puppet.Order{Do: "stop"})
			wantReason(t, a, b, 8)
		})
	}
}

func TestDisconnect_RunReturns(t *testing.T) {
	for _, p := range ourPairs {
		if p.target == js { // it has no Run
			continue
		}
		for text, want := range map[string]int{"nil": 8, "error": 0x10} {
			t.Run(p.String()+", "+text, func(t *testing.T) {
				a, b := start(t, p.dialer, 1), start(t, p.target, 1)
				connect(a, b)
				b.order(puppet.Order{Do: "fail", Peer: a.ids[0], Text: text})
				wantReason(t, a, b, want)
			})
		}
	}
}

// Pings keep idle connections open for longer than the read timeout.
func TestPeers_Idle(t *testing.T) {
	for _, p := range ourPairs {
		t.Run(p.String(), func(t *testing.T) {
			t.Parallel()
			a, b := start(t, p.dialer, 1), start(t, p.target, 1)
			connect(a, b)
			time.Sleep(40 * time.Second) // the processes use real time
			testFooBar(t, a, b)
			testFooBar(t, b, a)
		})
	}
}

func TestMalformed_NoPong(t *testing.T) {
	for _, k := range implementations {
		t.Run(string(k), func(t *testing.T) {
			t.Parallel()
			p := start(t, k, 1)
			s := dialRaw(t, p.urls[0], newKey(t))
			s.wire.SetDeadline(time.Now().Add(maxWait))
			s.exchangeHello(t, s.validHello())
			begin := time.Now()
			s.expect(t, pingCode)
			t.Logf("ping after %v", time.Since(begin))
			reason := s.end(t)
			t.Logf("reason %d after %v", reason, time.Since(begin))
			if took := time.Since(begin); took > maxWait {
				t.Errorf("given up after %v", took)
			}
		})
	}
}
