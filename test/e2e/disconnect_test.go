package e2e

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"kith/internal/proctest"
	"kith/internal/tier"
	"kith/p2p"
	"kith/port"
)

type outcome struct {
	err error
	at  time.Time
}

// inFlight sends n requests to portGate, which does not answer them, and returns when the peer has
// received all. Its result waits for the outcomes.
func inFlight(t *testing.T, r *remote, c *port.Client, n int) (wait func() []outcome) {
	t.Helper()
	outcomes := make([]outcome, n)
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 2*maxWait)
			defer cancel()
			_, err := c.Request(ctx, numbered(i, 100))
			outcomes[i] = outcome{err, time.Now()}
		})
	}
	eventually(t, maxWait, "all requests arrive", func() bool {
		s := r.ask(question{Do: "look"}).Ports[portGate]
		return s.Running+s.Waiting == n
	})
	return func() []outcome {
		all.Wait()
		return outcomes
	}
}

// wantErrors checks that all requests returned the error want, which may be nil.
func wantErrors(t *testing.T, outcomes []outcome, want error) {
	t.Helper()
	for i, e := range outcomes {
		if !errors.Is(e.err, want) {
			t.Errorf("request %d: %v, want %v", i, e.err, want)
		}
		if t.Failed() {
			return
		}
	}
}

// wantSystemError checks that the operating system reported the end of the session, not a timeout.
func wantSystemError(t *testing.T, s p2p.Session) {
	t.Helper()
	if err := s.Err(); err == nil || errors.Is(err, p2p.DiscReadTimeout) {
		t.Errorf("the session ended with %v, want an error of the operating system", err)
	}
}

// The operating system closes the TCP connections of a killed process, so requests fail
// immediately.
func TestKilledPeer_TCP(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	dir := newCA(t, "a", "b")
	b := startRemote(t, nil, peerConfig{Dir: dir, Name: "b"})
	a, _ := startPeer(t, peerConfig{Dir: dir, Name: "a"})
	c := a.connect(t, b.node, portGate)
	session := a.srv.Peer(b.node.ID).Session()
	wait := inFlight(t, b, c, 1000)
	b.kill()
	wantErrors(t, wait(), port.ErrClosed)
	wantSystemError(t, session)
}

// Nothing announces the end of a killed process, so requests fail after a timeout of the session.
func TestKilledPeer_QUIC(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	h := newLab(t).host()
	dir := newCA(t, "a", "b")
	b := startRemote(t, h, peerConfig{Dir: dir, Name: "b"})
	h.rejectTCP()
	a, _ := startPeer(t, peerConfig{Dir: dir, Name: "a"})
	c := a.connect(t, b.node, portGate)
	if got := a.carrier(b.node.ID); got != "quic" {
		t.Fatalf("carrier %q, want quic", got)
	}
	wait := inFlight(t, b, c, 1000)
	b.kill()
	wantErrors(t, wait(), port.ErrClosed)
}

func TestDisconnectedPeer_RequestTimeout(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	h := newLab(t).host()
	dir := newCA(t, "a", "b")
	b := startRemote(t, h, peerConfig{Dir: dir, Name: "b"})
	a, _ := startPeer(t, peerConfig{Dir: dir, Name: "a"})
	c := a.connect(t, b.node, portGate)
	h.disconnect()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if _, err := c.Request(ctx, numbered(1, 8)); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Request = %v, want %v", err, context.DeadlineExceeded)
	}
}

// Requests in flight fail when the process is killed, and the next request reaches its successor.
func TestRestartedPeer_TCP(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	dir := newCA(t, "a", "b")
	b := startRemote(t, nil, peerConfig{Dir: dir, Name: "b", Listen: proctest.Address(t)})
	a, _ := startPeer(t, peerConfig{Dir: dir, Name: "a"})
	gate, one := a.connect(t, b.node, portGate), a.connect(t, b.node, portEcho)
	echo(t, one, "before")
	before, session := one.Peer().Generation, a.srv.Peer(b.node.ID).Session()
	wait := inFlight(t, b, gate, 100)
	b.kill()
	wantErrors(t, wait(), port.ErrClosed)
	wantSystemError(t, session)
	startRemote(t, nil, peerConfig{Dir: dir, Name: "b", Listen: b.node.Hosts[0]})
	echo(t, one, "after")
	if after := one.Peer().Generation; after <= before {
		t.Errorf("generation %d after %d", after, before)
	}
}

// The new process closes the old session with a stateless reset.
func TestRestartedPeer_QUIC(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	h := newLab(t).host()
	dir := newCA(t, "a", "b")
	b := startRemote(t, h, peerConfig{Dir: dir, Name: "b"})
	h.rejectTCP()
	a, _ := startPeer(t, peerConfig{Dir: dir, Name: "a"})
	gate, one := a.connect(t, b.node, portGate), a.connect(t, b.node, portEcho)
	session := a.srv.Peer(b.node.ID).Session()
	wait := inFlight(t, b, gate, 100)
	b.kill()
	startRemote(t, h, peerConfig{Dir: dir, Name: "b", Listen: b.node.Hosts[0]})
	for i, e := range wait() {
		if !errors.Is(e.err, port.ErrClosed) {
			t.Fatalf("request %d: %v, want %v", i, e.err, port.ErrClosed)
		}
	}
	if err := session.Err(); err == nil || !strings.Contains(err.Error(), "stateless reset") {
		t.Errorf("session ended with %v, want a stateless reset", err)
	}
	echo(t, one, "after")
}

// Pings detect a disconnected peer on both transports and on both sides. The next request after the
// interruption reconnects.
func TestDisconnectedPeer_Reconnects(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	for _, carrier := range []string{"tcp", "quic"} {
		t.Run(carrier, func(t *testing.T) {
			t.Parallel()
			h := newLab(t).host()
			dir := newCA(t, "a", "b")
			b := startRemote(t, h, peerConfig{Dir: dir, Name: "b"})
			if carrier == "quic" {
				h.rejectTCP()
			}
			a, _ := startPeer(t, peerConfig{Dir: dir, Name: "a"})
			gate, one := a.connect(t, b.node, portGate), a.connect(t, b.node, portEcho)
			if got := a.carrier(b.node.ID); got != carrier {
				t.Fatalf("carrier %q, want %s", got, carrier)
			}
			session := a.srv.Peer(b.node.ID).Session()
			wait := inFlight(t, b, gate, 10)
			h.disconnect()
			wantErrors(t, wait(), port.ErrClosed)
			if err := session.Err(); !errors.Is(err, p2p.DiscReadTimeout) {
				t.Errorf("session ended with %v, want %v", err, p2p.DiscReadTimeout)
			}
			eventually(t, maxWait, "the other side closes its session", func() bool {
				return len(b.ask(question{Do: "state"}).Sessions) == 0
			})
			h.reconnect()
			echo(t, one, "after")
		})
	}
}

// Many concurrent callers cause one dial, and all get an error.
func TestUnreachablePeer_OneDial(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	h := newLab(t).host()
	dir := newCA(t, "a", "b")
	b := startRemote(t, h, peerConfig{Dir: dir, Name: "b"})
	h.disconnect()
	a, _ := startPeer(t, peerConfig{Dir: dir, Name: "a", DefaultTimeouts: true})
	const callers = 1000
	errs := make(chan error, callers)
	for range callers {
		go func() {
			_, err := a.mux.Connect(t.Context(), a.srv, b.node, 0, portEcho)
			errs <- err
		}()
	}
	eventually(t, maxWait, "all calls return", func() bool { return len(errs) == callers })
	for range callers {
		if <-errs == nil {
			t.Fatal("Connect = nil, want an error")
		}
	}
	if n := a.srv.Stats().Dials; n != 1 {
		t.Errorf("%d dials, want 1", n)
	}
}
