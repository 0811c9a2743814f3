// Package congestion is the congestion control for the dials of a member of a cluster.
//
// Handshakes that share a full link or processor time out together, and their repetitions keep it full. So a handshake
// that has reached its peer may finish after its deadline (extension.go), and a node whose peers answer late starts
// fewer (window.go, which has all the rules). Package p2p makes each attempt, direct or relayed, through a [Control].
// The transports find the attempt in their context.
package congestion

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"
)

// connectTime is how long an attempt keeps its turn without reaching the peer, and so what a dead one costs the others.
// TCP takes a SYN for lost after this time (RFC 6298).
const connectTime = time.Second

// A Control governs the attempts of one node. It is safe for concurrent use.
type Control struct {
	// IsGuest reports whether a Path.Peer is a guest, whose bad link must not slow down this node or cause a warning.
	// A node that dials only guests therefore detects no congestion, even on its own link. IsGuest may be nil, and is
	// set before the first attempt.
	IsGuest func(peer string) bool

	mu     sync.Mutex // protects the fields below and all tickets; never held while waiting
	window window
}

// A Governed is a p2p.Server's Relay, or a gossip's Dialer, whose node has a Control.
type Governed interface{ Congestion() *Control }

// Of returns the Control of a Governed, and otherwise nil.
func Of(v any) *Control {
	if g, ok := v.(Governed); ok {
		return g.Congestion()
	}
	return nil
}

// New returns a Control for dials with the given timeout.
func New(timeout time.Duration) *Control {
	return &Control{window: window{timeout: timeout, peers: make(map[string]*peer)}}
}

// Congested reports whether the node holds dials back because running peers are slow. It is false for a nil Control.
func (c *Control) Congested() (congested bool) {
	if c != nil {
		c.do(func(w *window, now time.Time) { congested = w.congested(now) })
	}
	return congested
}

// Recently reports whether handshakes have stalled in the last minute, and whether the node was congested then. Devices
// that have lost their host on a full link need that long to return.
func (c *Control) Recently() (stalled, congested bool) {
	c.do(func(w *window, now time.Time) {
		stalled = w.throttled(now.Add(-forgetAfter))
		congested = w.congested(now.Add(-forgetAfter))
	})
	return stalled, congested
}

func (c *Control) do(f func(*window, time.Time)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(&c.window, time.Now())
}

// Handshaking reports whether a handshake with a peer is in progress and within its deadline. It is false for a nil Control.
func (c *Control) Handshaking(peer string) (found bool) {
	if c != nil {
		c.do(func(w *window, _ time.Time) {
			p := w.peers[peer]
			found = p != nil && slices.ContainsFunc(p.tickets, func(t *ticket) bool { return t.stage == handshaking })
		})
	}
	return found
}

// Cancel ends the overdue handshakes with a peer. It does nothing for a nil Control.
func (c *Control) Cancel(peer string) {
	if c != nil {
		c.do(func(w *window, _ time.Time) { w.cancel(peer) })
	}
}

// An Attempt tries one Path.
type Attempt struct {
	ticket
	control    *Control
	waited     bool
	lapse      *time.Timer
	handshakes int // handshakes that have not failed; protected by Control.mu
}

type attemptKey struct{}

// Begin waits for a turn, or returns the error of ctx. It returns the context of the attempt, as [WithExtension] does.
// The caller must call End.
func (c *Control) Begin(ctx, life context.Context, path Path) (context.Context, *Attempt, error) {
	a := &Attempt{Path: path, control: c}
	a.guest = c.IsGuest != nil && c.IsGuest(path.Peer)
	if err := a.awaitTurn(ctx); err != nil {
		c.do(func(w *window, now time.Time) { w.end(&a.ticket, unknown, now) })
		return nil, nil, err
	}
	a.lapse = time.AfterFunc(connectTime, func() { a.advance(silent) })
	ctx, a.stop = WithExtension(context.WithValue(ctx, attemptKey{}, a), life)
	return ctx, a, nil
}

func (a *Attempt) awaitTurn(ctx context.Context) error {
	turn := make(chan struct{})
	a.granted = func() { close(turn) }
	a.control.do(func(w *window, now time.Time) {
		w.add(&a.ticket, now)
		a.waited = a.stage == waiting
	})
	for a.waited {
		select {
		case <-turn:
			return ctx.Err()
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(connectTime): // the congestion may have expired
			a.control.do(func(w *window, now time.Time) { w.offer(&a.ticket, now) })
		}
	}
	return nil
}

// Waited reports whether the attempt has spent a part of its time in waiting for a turn.
func (a *Attempt) Waited() bool { return a.waited }

func (a *Attempt) advance(to stage) {
	a.control.do(func(w *window, now time.Time) { w.advance(&a.ticket, to, now) })
}

func (a *Attempt) beginHandshake() {
	a.control.do(func(w *window, now time.Time) {
		a.handshakes++
		w.beginHandshake(&a.ticket, now)
	})
}

// failHandshake returns the attempt to the stage connecting, because its other addresses or relays may be silent.
func (a *Attempt) failHandshake() {
	a.control.do(func(w *window, now time.Time) {
		a.handshakes--
		if a.handshakes == 0 && a.stage == handshaking {
			w.move(&a.ticket, connecting, now)
			a.lapse.Reset(connectTime)
		}
	})
}

func (a *Attempt) answer() {
	a.control.do(func(w *window, now time.Time) { w.answer(&a.ticket, now) })
}

// End records the result of the attempt, and releases its turn.
func (a *Attempt) End(err error) {
	a.lapse.Stop()
	a.stop()
	result := failed
	switch {
	case err == nil:
		result = succeeded
	case errors.Is(err, context.Canceled):
		result = unknown
	case errors.Is(err, io.EOF) && a.Hosts != "": // the peer runs, and has given up first
		a.answer()
	}
	a.control.do(func(w *window, now time.Time) { w.end(&a.ticket, result, now) })
}

// attemptOf returns nil unless ctx comes from Begin.
func attemptOf(ctx context.Context) *Attempt {
	a, _ := ctx.Value(attemptKey{}).(*Attempt)
	return a
}

// Resolved records how many addresses the attempt of ctx has found.
func Resolved(ctx context.Context, addresses int) {
	if a := attemptOf(ctx); a != nil {
		a.control.do(func(*window, time.Time) { a.several = a.several || addresses > 1 })
	}
}

// MayHedge reports whether the attempt of ctx may try another address, carrier or relay beside a slow one.
func MayHedge(ctx context.Context) bool {
	may := true
	if a := attemptOf(ctx); a != nil {
		a.control.do(func(w *window, now time.Time) { may = w.mayHedge(&a.ticket, now) })
	}
	return may
}
