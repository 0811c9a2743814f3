package mtls

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"kith/p2p"
)

// runningPair returns a session from a to b that has measured its round-trip time.
func runningPair(t *testing.T, a, b *Transport) (w *wire, dialled, accepted *session) {
	w, ca, cb := newWire()
	dialled, accepted = handshake(t, a, b, ca, cb)
	openBoth(t, dialled, accepted, twoChannels)
	t.Cleanup(func() { closeBoth(dialled, accepted) })
	time.Sleep(2 * time.Second)
	return w, dialled, accepted
}

func TestVerify(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		world := newWorld(t)
		w, s, _ := runningPair(t, world.transport("a"), world.transport("b"))
		if err := s.Verify(t.Context()); err != nil {
			t.Fatalf("Verify of a working session = %v", err)
		}
		w.pulled.Store(true)
		time.Sleep(time.Millisecond)
		ctx, cancel := context.WithTimeout(t.Context(), verifyWait/2)
		defer cancel()
		if err := s.Verify(ctx); err != context.DeadlineExceeded || s.Err() != nil {
			t.Fatalf("Verify with a short context = %v, and the session has ended with %v", err, s.Err())
		}
		began := time.Now()
		err := s.Verify(t.Context())
		if took := time.Since(began); !errors.Is(err, p2p.DiscReadTimeout) || s.Err() != err || took < verifyWait || took > verifyWait+2*verifyStep {
			t.Errorf("Verify of a silent session = %v after %v, want a timeout after %v", err, took, verifyWait)
		}
	})
}

func TestVerify_LostAddress(t *testing.T) {
	cfg := newWorld(t).transport("a").mustConfig(t)
	for addr, want := range map[string]bool{"127.0.0.1:1": false, "192.0.2.77:1": true} {
		s := &session{cfg: cfg, local: netip.MustParseAddrPort(addr)}
		if got := s.lostAddress(t.Context()); got != want {
			t.Errorf("lostAddress at %s = %v, want %v", addr, got, want)
		}
	}
}

func TestTransport_Source(t *testing.T) {
	to := netip.MustParseAddrPort("127.0.0.1:9")
	if got := new(Transport).Source(t.Context(), to); got != to.Addr() {
		t.Errorf("Source(%v) = %v", to, got)
	}
	if got := (&Transport{Network: new(system)}).Source(t.Context(), to); got.IsValid() {
		t.Errorf("Source(%v) = %v on a Network without that method, want none", to, got)
	}
}
