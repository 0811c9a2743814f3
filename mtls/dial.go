package mtls

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"kith/internal/dialrace"
	"kith/node"
	"kith/p2p"
)

// Dial connects to the first address of n at which a node with n.ID answers, or, if the ID is zero,
// a node named SeedName. It looks up host names every time, and tries each address over TCP and, if
// that does not succeed soon, also over QUIC. It ignores addresses of this node itself.
//
// The peer may still reject us: Hello then returns its reason.
func (t *Transport) Dial(ctx context.Context, n *node.Node) (p2p.Session, error) {
	return t.dial(ctx, n, false)
}

// Punch is like Dial, but tries TCP and QUIC at all addresses at once. It is for a node behind a
// router that dials this one at the same time: the packets of each side open its own router for
// those of the other.
func (t *Transport) Punch(ctx context.Context, n *node.Node) (p2p.Session, error) {
	return t.dial(ctx, n, true)
}

// Probe connects to the addresses of n over TCP and closes the connections at once. So a node can find out
// whether others can dial it: it sees the connection; see tcpPending.OverTCP.
func (t *Transport) Probe(ctx context.Context, n *node.Node) {
	cfg, err := t.config()
	if err != nil {
		return
	}
	addrs, _ := lookUp(ctx, n.Hosts, cfg.tcpWait)
	var dials sync.WaitGroup
	for _, a := range addrs {
		dials.Go(func() {
			if conn, err := t.connectTCP(ctx, cfg, a); err == nil {
				conn.Close()
			}
		})
	}
	dials.Wait()
}

func (t *Transport) dial(ctx context.Context, n *node.Node, punch bool) (p2p.Session, error) {
	cfg, err := t.config()
	if err != nil {
		return nil, err
	}
	if len(n.Hosts) == 0 {
		return nil, fmt.Errorf("mtls: dial %s: %w", n, p2p.ErrNoAddress)
	}
	if n.ID == t.ID() {
		return nil, fmt.Errorf("mtls: dial %s: %w", strings.Join(n.Hosts, ","), p2p.DiscSelf)
	}
	ctx, cancel := context.WithTimeout(ctx, cfg.dial)
	defer cancel()
	routes, lookupErr := cfg.routes(ctx, n.Hosts)
	if len(routes) == 0 {
		return nil, lookupErr
	}
	turn, done := t.newTurn(n.ID)
	defer done()
	d := &dialler{t: t, cfg: cfg, peer: expectedPeer{id: n.ID}, turn: turn, punch: punch}
	if n.ID.IsZero() {
		d.peer.name = cfg.seedName
	}
	s, err := dialrace.Every(ctx, d.delay(), routes, d.dialRoute, discard)
	if err == nil {
		return s, nil
	}
	if failed, ok := err.(dialrace.Errors); ok {
		sortByText(failed)
	}
	if lookupErr != nil {
		err = dialrace.Errors{err, lookupErr}
	}
	return nil, err
}

// sortByText makes the text of an error independent of the order in which addresses have failed, or in
// which a name server returns them.
func sortByText(errs []error) {
	slices.SortStableFunc(errs, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
}

// A dialler makes a session with one node.
type dialler struct {
	t     *Transport
	cfg   *config
	peer  expectedPeer
	turn  semaphore // see hedge.go
	punch bool      // see Punch
}

// delay is the time between the starts of two addresses. QUIC starts after twice the delay, because
// TCP with TLS takes two round trips. So it costs nothing on paths of up to 250 ms where TCP works.
func (d *dialler) delay() time.Duration {
	if d.punch {
		return 0
	}
	return dialrace.Delay
}

// discard closes a session that has come too late.
func discard(s *session) { s.fail(context.Canceled) }

// A race dials one address over TCP and over QUIC:
//
//	TCP   connects ──> TLS ──────────────> wins when it is ready
//	QUIC     (delay) ──> handshake ──────> wins if TCP fails, or is not ready soon after it
//
// TCP is preferred because a request over QUIC costs twice the CPU time.
type race struct {
	*dialler
	addr      netip.AddrPort
	stop      context.CancelCauseFunc // cancels both attempts
	connected chan struct{}           // closed when TCP is connected
	failed    chan struct{}           // closed when TCP has failed
	tcpErr    error                   // why TCP has failed
	quicErr   error                   // why QUIC has failed
}

func (d *dialler) dial(ctx context.Context, addr netip.AddrPort) (*session, error) {
	r := &race{dialler: d, addr: addr, connected: make(chan struct{}), failed: make(chan struct{})}
	ctx, r.stop = context.WithCancelCause(ctx)
	defer r.stop(nil)
	attempts := []func(context.Context) (*session, error){r.dialTCP, r.dialQUIC}
	switch {
	case d.cfg.noTCP:
		close(r.failed)
		attempts = attempts[1:]
	case d.cfg.noQUIC, dialrace.TCPSufficient(ctx):
		attempts = attempts[:1]
	}
	s, err := dialrace.Every(ctx, 2*d.delay(), attempts, func(ctx context.Context, dial func(context.Context) (*session, error)) (*session, error) {
		return dial(ctx)
	}, discard)
	if err == nil {
		return s, nil
	}
	switch {
	case r.tcpErr != nil && r.quicErr != nil:
		err = &dialrace.CarriersError{TCP: r.tcpErr, QUIC: r.quicErr}
	case r.tcpErr != nil:
		err = r.tcpErr
	case r.quicErr != nil:
		err = r.quicErr
	}
	return nil, fmt.Errorf("mtls: dial %v: %w", addr, err)
}

func (r *race) dialTCP(ctx context.Context) (*session, error) {
	start := time.Now()
	conn, err := r.t.connectTCP(ctx, r.cfg, r.addr)
	if err != nil {
		r.tcpFailed(err)
		if !r.punch && !ownNetworks().contain(r.addr.Addr()) {
			time.AfterFunc(refusedWait+4*time.Since(start), func() { r.stop(dialrace.ErrNoAnswer) })
		}
		return nil, err
	}
	close(r.connected)
	held := r.t.awaitTurn(ctx, r.cfg, r.turn)
	s, err := r.t.handshakeTCP(ctx, r.cfg, conn, r.peer)
	if err != nil {
		conn.Close()
		r.tcpFailed(dialrace.AfterConnect(err))
		if !r.punch && !errors.Is(err, context.DeadlineExceeded) {
			r.stop(nil) // a node has answered, so there is no point in trying QUIC
		}
	}
	if err != nil || held != r.turn { // the winner keeps the turn, so that no other handshake begins
		held.release()
	}
	return s, err
}

// refusedWait and four times the time that TCP took to fail are enough for a QUIC handshake with a
// busy node if a packet is lost. A node that has stopped is so reported soon. On near networks the
// system reports that the UDP port is closed.
const refusedWait = 500 * time.Millisecond

func (r *race) tcpFailed(err error) {
	r.tcpErr = err
	close(r.failed)
}

func (r *race) dialQUIC(ctx context.Context) (*session, error) {
	var hedge semaphore
	if !r.punch { // the packets of a punch must leave at once
		hedge = r.t.yield(ctx, r.cfg, r.turn)
		defer hedge.release()
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	s, err := r.t.dialQUIC(ctx, r.cfg, r.addr, r.peer)
	switch {
	case err == nil:
		if hedge == nil { // otherwise TCP has had its time
			r.waitForTCP(ctx)
		}
		return s, nil
	case errors.Is(err, context.DeadlineExceeded):
		err = dialrace.ErrNoAnswer
	case errors.Is(err, errQUICFull):
		err = &dialrace.BusyError{Err: err}
	}
	if !errors.Is(err, context.Canceled) {
		r.quicErr = err
	}
	return nil, err
}

// waitForTCP gives TCP the time to win although QUIC is ready: half of TCPWait to connect, in which
// the system repeats a lost packet, and as much for the TLS handshake, which stalls on a path that
// loses large packets. Behind a router, TCP usually cannot connect, so Punch waits only for TLS.
func (r *race) waitForTCP(ctx context.Context) {
	connected := r.connected
	if r.punch {
		select {
		case <-connected:
		default:
			return
		}
	}
	timer := time.NewTimer(r.cfg.tcpWait / 2)
	defer timer.Stop()
	for {
		select {
		case <-connected:
			connected = nil
			timer.Reset(r.cfg.tcpWait / 2)
		case <-timer.C:
			return
		case <-r.failed:
			return
		case <-ctx.Done(): // TCP has won, or the dial is over
			return
		}
	}
}
