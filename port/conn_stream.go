package port

import (
	"errors"
	"io"
	"sync/atomic"

	"kith/p2p"
)

// A leg is the part of a connection that belongs to one session: a stream with its credit. A connection that
// is resumed gets a new leg, and ignores what still arrives on the old one.
type leg struct {
	conn        *Conn
	link        *link
	id          uint32
	firstCredit uint32      // that the peer gets when the connection is resumed on this leg
	lastSent    atomic.Bool // leave or close has been sent or queued
	lease       *p2p.Lease  // keeps this session open, also when another one has replaced it
	queue       sendQueue   // bytes to send, and the end; in this order
	window      window      // for received bytes

	// Protected by Conn.mu:
	sent   bool // the session has accepted all of the queued data
	lost   bool // the connection sends no more bytes on this leg, and may be resumed on another one
	excess int  // by how much unread bytes and credit of earlier legs exceed the window; see Conn.switchLegLocked
}

var errLegLost = errors.New("the connection has lost its session")

func newLeg(c *Conn, l *link) *leg {
	g := &leg{conn: c, link: l}
	g.queue.ordered = true
	grant := kindCredit
	if c.opener {
		grant = kindReplyCredit
	}
	l.initConnWindow(&g.window, grant)
	if l.newLease != nil {
		g.lease = l.newLease()
	}
	return g
}

// forget makes the link drop further frames of the stream.
func (g *leg) forget() {
	l := g.link
	legs := l.accepted
	if g.conn.opener {
		legs = l.dialled
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if legs[g.id] == g {
		delete(legs, g.id)
	}
}

// release returns the memory for received bytes to the peer's budget, and releases the session.
func (g *leg) release() {
	g.forget()
	g.link.mu.Lock()
	g.window.releaseBudget()
	g.link.mu.Unlock()
	g.conn.mu.Lock()
	g.takeExcessLocked(g.excess)
	g.conn.mu.Unlock()
	g.lease.Release()
}

// takeExcessLocked returns how many of n bytes that have been read earn the peer no credit.
func (g *leg) takeExcessLocked(n int) int {
	if n = min(n, g.excess); n > 0 {
		g.excess -= n
		g.link.quota.windows.Add(int64(n))
	}
	return n
}

func (g *leg) returnCredit(n int) {
	if n > 0 {
		g.link.returnCredit(&g.window, g.id, n)
	}
}

func (g *leg) onCredit(f *frame) { g.link.addCredit(&g.queue, f.window) }

// onBytes receives the data of a connection, or its end.
func (g *leg) onBytes(f *frame) error {
	c, end := g.conn, f.kind == kindEnd || f.kind == kindReplyEnd
	if !end {
		g.link.noteArrival(&g.window)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.leg.Load() != g:
	case end:
		if c.readErr == nil {
			c.readErr = io.EOF
		}
		c.readable.Broadcast()
	case !g.window.charge(len(f.body)):
		return &breach{"a connection exceeds the credit"}
	default:
		if c.svc != nil {
			c.svc.bytesIn.Add(uint64(len(f.body)))
		}
		if c.deliverLocked(f.body) {
			g.link.readWoken = true
		}
	}
	return nil
}

// write returns when the session has accepted b, when the leg is lost, or when stop returns an error. stop is
// called with Conn.mu held.
func (g *leg) write(b []byte, stop func(*Conn) error) (n int, err error) {
	k := g.conn.kind(kindBytes)
	for len(b) <= maxPost && n < len(b) {
		size := min(len(b)-n, g.link.maxBody)
		if !g.post(&frame{kind: k, id: g.id}, b[n:n+size], size) {
			break
		}
		n += size
	}
	if n == len(b) {
		return n, nil
	}
	queued, err := g.writeQueued(&outMessage{kind: k, id: g.id, data: b[n:], conn: g}, stop)
	return n + queued, err
}

// post writes a frame past the queue. It returns false if others wait, or if there is no credit or
// room.
func (g *leg) post(f *frame, body []byte, cost int) bool {
	l := g.link
	return l.reserveCredit(&g.queue, cost) && l.settleCredit(&g.queue, cost, l.tryPost(f, body))
}

// writeQueued lets the session's writer copy the data of o as credit and room permit.
func (g *leg) writeQueued(o *outMessage, stop func(*Conn) error) (n int, err error) {
	c, size := g.conn, len(o.data)
	c.mu.Lock()
	g.sent = false
	c.mu.Unlock()
	g.link.enqueue(&g.queue, o)
	c.mu.Lock()
	for !g.sent && err == nil {
		if err = stop(c); err == nil && g.lost {
			err = errLegLost
		} else if err == nil {
			c.writable.Wait()
		}
	}
	sent := g.sent
	c.mu.Unlock()
	if sent {
		return size, nil
	}
	if _, all := g.link.withdraw(o); all {
		return size, nil
	}
	return o.sent, err
}

// setSent is called with link.mu held when all of a queued Write is sent.
func (g *leg) setSent() {
	g.conn.mu.Lock()
	g.sent = true
	g.conn.writable.Broadcast()
	g.conn.mu.Unlock()
}

// sendInOrder sends a short frame after the bytes. If none wait, it is in the session when sendInOrder
// returns, so that it arrives even if the node is closed then.
func (g *leg) sendInOrder(f *frame) {
	if !g.post(f, f.body, 0) {
		g.link.enqueue(&g.queue, &outMessage{kind: f.kind, id: g.id, stream: g.id, code: f.code, detail: f.detail, data: f.body})
	}
}

func (g *leg) sendEnding(e ending) {
	if e.kind == kindLeave || e.kind == kindClose {
		g.lastSent.Store(true)
	}
	g.sendInOrder(&frame{kind: e.kind, id: g.id, code: codeClosed, detail: e.receipt, body: []byte(e.reason)})
}

// sessionEnded is called when the link has closed with err.
func (g *leg) sessionEnded(err error) {
	c := g.conn
	c.answer(err)
	if isFinal(err) && c.leg.Load() == g || !g.interrupt(err) {
		c.reset(err)
	}
}

// sessionReplaced moves a connection with resumption to the session that has replaced this one.
func (g *leg) sessionReplaced() {
	if g.conn.opener {
		g.interrupt(nil)
	}
}
