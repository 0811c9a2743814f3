package port

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"syscall"

	"kith/internal/safetext"
	"kith/node"
	"kith/p2p"
)

// A linkedConn is a *Conn as its link uses it. Only Mux.Dial and the listener of Mux.Listen create
// one, so the linker omits the code of connections from programs that call neither.
type linkedConn interface {
	// These methods handle the frames of the peer. onOpened and onClose are called if this side has
	// dialled, onLeave if it has accepted.
	onBytes(f *frame) error
	onCredit(f *frame)
	onOpened(f *frame)
	onClose(f *frame)
	onLeave()

	setSent()
	checkAccess()
	sessionEnded(err error)
}

// Dial opens a connection to a port of mode [Stream] of node n, with the arguments and errors of
// Connect, in a *net.OpError. If the node is absent, the first call fails at once and later ones wait for
// it, see Patience. If a port of [Mux.ListenDeferred] refuses the connection, the error is ECONNREFUSED and
// has a *RemoteError with the reason.
func (m *Mux) Dial(ctx context.Context, d p2p.Dialer, n *node.Node, generation uint64, number uint16) (*Conn, error) {
	m.setUp()
	ctx, cancel := context.WithTimeout(ctx, connectWait+max(m.Patience, 0))
	defer cancel()
	m.sent.begun.Add(1)
	cl := &Client{mux: m, dialer: d, node: n, generation: generation, number: number, ctx: ctx}
	c, err := cl.dialConn(ctx)
	first := err
	for r := new(redial); err != nil && cl.waitForNode(ctx, r, err); {
		c, err = cl.dialConn(ctx)
	}
	if err != nil {
		m.sent.errors.Add(1)
		cl.noteFailure(first)
		return nil, &net.OpError{Op: "dial", Net: network, Err: cl.wrapError("dial", err, true)}
	}
	m.sent.conns.Add(1)
	m.noteReachable(n.ID)
	return c, nil
}

// dialConn tries once more if the session ends in the meantime.
func (c *Client) dialConn(ctx context.Context) (*Conn, error) {
	for try := 0; ; try++ {
		l, release, err := c.dialLink(ctx)
		if err != nil {
			return nil, err
		}
		conn, err := l.dial(ctx, c.number, c.generation)
		release() // conn has a lease that stays on its session
		if err == nil || try > 0 || !errors.Is(err, ErrClosed) || ctx.Err() != nil {
			return conn, err
		}
	}
}

var tooManyDialled = fmt.Sprintf("%d connections are open on the session", maxConns)

func (l *link) dial(ctx context.Context, number uint16, generation uint64) (*Conn, error) {
	c := newConn(l, 0, number, true)
	c.users.Store(1)
	opened := make(chan error, 1)
	c.opening = opened
	if err := l.addDialled(c); err != nil {
		c.release()
		return nil, err
	}
	l.sendControl(&frame{kind: kindOpen, id: c.id, port: number, window: uint32(c.window.size), detail: generation})
	var err error
	select {
	case err = <-opened:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		c.Reset()
		return nil, err
	}
	return c, nil
}

func (l *link) addDialled(c *Conn) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return l.err
	}
	if len(l.dialled) >= maxConns {
		return wireError(codeBusy, 0, tooManyDialled)
	}
	c.id = l.newStreamLocked()
	l.dialled[c.id] = c
	return nil
}

// newStreamLocked returns an unused number for a stream of this side.
func (l *link) newStreamLocked() uint32 {
	id := l.nextStream
	for l.clientStreams[id] != nil || l.dialled[id] != nil {
		id++
	}
	l.nextStream = id + 1
	return id
}

func (l *link) forget(c *Conn) {
	l.mu.Lock()
	delete(l.dialled, c.id)
	l.mu.Unlock()
}

// findConn returns a connection that the peer or this side has opened, or nil.
func (l *link) findConn(id uint32, opener bool) linkedConn {
	l.mu.Lock()
	defer l.mu.Unlock()
	if opener {
		return l.dialled[id]
	}
	return l.accepted[id]
}

// onBytes receives the data of a connection, or its end.
func (c *Conn) onBytes(f *frame) error {
	if f.kind == kindEnd || f.kind == kindReplyEnd {
		c.endRead()
		return nil
	}
	c.link.noteArrival(&c.window)
	return c.deliver(f.body)
}

func (c *Conn) onCredit(f *frame) { c.link.addCredit(&c.queue, f.window) }

func (c *Conn) onOpened(f *frame) {
	if f.mode != Stream { // a peer of an earlier version
		c.answer(&ModeError{f.mode})
		return
	}
	c.mu.Lock()
	c.promised = f.max&promisesClose != 0
	c.mu.Unlock()
	c.onCredit(f)
	c.answer(nil)
}

func (c *Conn) onClose(f *frame) {
	text := safetext.Line(string(f.body), maxErrorText)
	err := wireError(f.code, f.detail, text)
	refusal := err
	if f.code == codeHandler {
		refusal = &connError{syscall.ECONNREFUSED, err}
	}
	if c.answer(refusal) {
		return
	}
	c.link.forget(c)
	c.link.sendControl(&frame{kind: kindLeave, id: c.id})
	if f.code == codeClosed {
		if len(f.body) == 0 {
			c.mu.Lock()
			c.receipt = f.detail
			c.mu.Unlock()
			c.end(errPeerReset, errPeerClosed)
			return
		}
		err = errors.New(text)
	}
	err = &connError{syscall.ECONNRESET, err}
	c.end(err, err)
}

// conns returns all connections of the link.
func (l *link) conns() []linkedConn {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.AppendSeq(slices.Collect(maps.Values(l.dialled)), maps.Values(l.accepted))
}

// endConns is called when the link has ended with err.
func (l *link) endConns(err error) {
	for _, c := range l.conns() {
		c.sessionEnded(err)
	}
}
