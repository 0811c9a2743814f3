package e2e

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"kith/internal/tier"
	"kith/port"
)

// Each request is handled once, and both processes stay below the memory limit.
func TestRequest_TenThousandInFlight(t *testing.T) {
	tier.Integration(t)
	const n, memory = 10_000, 300 << 20
	dir := newCA(t, "a", "b")
	b := startRemote(t, nil, peerConfig{Dir: dir, Name: "b"})
	a := startRemote(t, nil, peerConfig{Dir: dir, Name: "a"})
	var from answer
	var burst sync.WaitGroup
	burst.Go(func() {
		from = a.ask(question{Do: "burst", To: b.node.String(), Port: portGate, N: n, Size: 1024})
	})
	eventually(t, maxWait, "all are in flight", func() bool {
		s := b.ask(question{Do: "state"}).Ports[portGate]
		return s.Running+s.Waiting == n
	})
	b.ask(question{Do: "release"})
	burst.Wait()
	if from.Answered != n || len(from.Failures) > 0 {
		t.Errorf("%d answered, want %d: %v", from.Answered, n, from.Failures)
	}
	to := b.ask(question{Do: "state"})
	if to.Distinct != n || to.Duplicates != 0 {
		t.Errorf("%d requests were handled, %d of them more than once; want %d, each once", to.Distinct, to.Duplicates, n)
	}
	for name, peak := range map[string]uint64{"nat client": from.Peak, "callee": to.Peak} {
		if !raced && (peak == 0 || peak > memory) {
			t.Errorf("the %s used %d MiB of memory, want at most %d", name, peak>>20, memory>>20)
		}
	}
}

// The port accepts a limited number of requests. Further ones fail immediately with ErrBusy, and
// other ports still work.
func TestRequest_StalledHandler(t *testing.T) {
	tier.Integration(t)
	const n, bound = 17_000, 16_384 + 192 // in the queue and with the workers
	dir := newCA(t, "a", "b")
	b := startRemote(t, nil, peerConfig{Dir: dir, Name: "b"})
	a, _ := startPeer(t, peerConfig{Dir: dir, Name: "a"})
	gate, one := a.connect(t, b.node, portGate), a.connect(t, b.node, portEcho)
	var busy, answered, others atomic.Int64
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 2*maxWait)
			defer cancel()
			switch _, err := gate.Request(ctx, numbered(i, 8)); {
			case errors.Is(err, port.ErrBusy):
				busy.Add(1)
			case err == nil:
				answered.Add(1)
			default:
				others.Add(1)
			}
		})
	}
	eventually(t, maxWait, "the excess requests are rejected", func() bool {
		s := b.ask(question{Do: "look"}).Ports[portGate]
		return busy.Load() >= n-bound && s.Running+s.Waiting+int(busy.Load()) == n
	})
	echo(t, one, "another port")
	b.ask(question{Do: "release"})
	all.Wait()
	if others.Load() > 0 || answered.Load()+busy.Load() != n {
		t.Errorf("%d answered, %d busy, %d other errors; want %d answered or busy", answered.Load(), busy.Load(), others.Load(), n)
	}
}

// The caller gets the text of the panic, and other requests are not affected.
func TestRequest_PanickingHandler(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	dir := newCA(t, "a", "b")
	b := startRemote(t, nil, peerConfig{Dir: dir, Name: "b"})
	a, _ := startPeer(t, peerConfig{Dir: dir, Name: "a"})
	c, one := a.connect(t, b.node, portPanic), a.connect(t, b.node, portEcho)
	for range 300 { // more than there are workers
		_, err := c.Request(t.Context(), []byte("oh no"))
		var remote *port.RemoteError
		if !errors.As(err, &remote) || remote.Message != "panic: oh no" {
			t.Fatalf("Request = %v, want the text of the panic", err)
		}
	}
	echo(t, one, "still there")
}

// After SIGTERM, running requests finish, new ones are rejected, and the process exits with 0.
func TestDrain_FinishesRequests(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	dir := newCA(t, "a", "b")
	b := startRemote(t, nil, peerConfig{Dir: dir, Name: "b"})
	a, _ := startPeer(t, peerConfig{Dir: dir, Name: "a"})
	gate, one := a.connect(t, b.node, portGate), a.connect(t, b.node, portEcho)
	echo(t, one, "before")
	wait := inFlight(t, b, gate, 300) // more than there are workers
	b.signal(syscall.SIGTERM)
	eventually(t, maxWait, "new requests are rejected", func() bool {
		_, err := one.Request(t.Context(), []byte("new"))
		if err != nil && !errors.Is(err, port.ErrDraining) {
			t.Fatalf("Request = %v, want %v", err, port.ErrDraining)
		}
		return err != nil
	})
	if _, err := a.mux.Connect(t.Context(), a.srv, b.node, 0, portEcho); !errors.Is(err, port.ErrDraining) {
		t.Errorf("Connect = %v, want %v", err, port.ErrDraining)
	}
	b.send(question{Do: "release"})
	wantErrors(t, wait(), nil)
	if code := b.exit(); code != 0 {
		t.Errorf("exit code %d, want 0", code)
	}
}

// Requests that do not finish delay the exit only for DrainTimeout.
func TestDrain_Timeout(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	dir := newCA(t, "a", "b")
	b := startRemote(t, nil, peerConfig{Dir: dir, Name: "b", DrainTimeout: 2 * time.Second})
	a, _ := startPeer(t, peerConfig{Dir: dir, Name: "a"})
	c := a.connect(t, b.node, portGate)
	wait := inFlight(t, b, c, 10)
	asked := time.Now()
	b.signal(syscall.SIGTERM)
	b.exit()
	for _, e := range wait() {
		if took := e.at.Sub(asked); !errors.Is(e.err, port.ErrClosed) || took < 2*time.Second {
			t.Errorf("Request = %v after %v, want %v after 2s", e.err, took, port.ErrClosed)
		}
	}
}

// Rule: connections leave no goroutines, files or memory behind in either process, whether the
// handshake was completed or not.
func TestConnections_LeaveNothingBehind(t *testing.T) {
	tier.Integration(t)
	n := 300
	if long() {
		n = 10_000
	}
	dir := newCA(t, "a", "b", "keep")
	b := startRemote(t, nil, peerConfig{Dir: dir, Name: "b"})
	a := startRemote(t, nil, peerConfig{Dir: dir, Name: "a"})
	visits := question{Do: "churn", To: b.node.String(), Port: portEcho, N: 20}
	a.ask(visits) // creates everything that is created only once
	connectAndClose(t, b, 20)
	settled := func(r *remote) answer { return r.ask(question{Do: "state"}) }
	eventually(t, maxWait, "the first connections are closed", func() bool { return settled(b).Server.Peers == 0 && settled(b).Server.Pending == 0 })
	before := map[*remote]answer{a: settled(a), b: settled(b)}
	visits.N = n
	if got := a.ask(visits); got.Answered != n {
		t.Errorf("%d of %d visits succeeded: %v", got.Answered, n, got.Failures)
	}
	connectAndClose(t, b, n)
	for r, was := range before {
		var now answer
		back := func() bool {
			now = settled(r)
			return now.Goroutines <= was.Goroutines+2 && now.FDs <= was.FDs+2 && now.Heap < was.Heap+2<<20
		}
		if err := await(t, maxWait, back); err != nil {
			t.Errorf("after %d visits: %d goroutines, %d descriptors, %d KiB; before: %d, %d, %d: %v",
				n, now.Goroutines, now.FDs, now.Heap>>10, was.Goroutines, was.FDs, was.Heap>>10, err)
		}
	}
}

// connectAndClose connects n times without a handshake. Each connection has another source address,
// because an address with many failed handshakes is blocked for a while.
func connectAndClose(t *testing.T, r *remote, n int) {
	t.Helper()
	for i := range n {
		d := net.Dialer{Timeout: maxWait, LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 7, byte(i>>8), byte(i))}}
		ctx, cancel := context.WithTimeout(t.Context(), maxWait)
		conn, err := d.DialContext(ctx, "tcp", r.node.Hosts[0])
		cancel()
		if err != nil {
			t.Fatal(fmt.Errorf("connection %d: %w", i, err))
		}
		conn.Close()
	}
}
