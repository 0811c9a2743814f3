package port

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"kith/internal/operr"
	"kith/internal/safetext"
	"kith/node"
	"kith/p2p"
)

// A Conn is a connection to or from a port of mode [Stream]: a net.Conn that carries bytes in both
// directions over the session of the two nodes, beside its other calls. [Mux.Dial] and the listener of
// [Mux.Listen] return it.
//
// If the peer closes it, Read returns what has arrived and then io.EOF, and Write fails with EPIPE. If
// the session ends, or the peer resets the connection, Read returns what has arrived, and both then
// fail with ECONNRESET and the reason. As in package net, the errors of Read and Write are of type
// *net.OpError, except for io.EOF. A connection that is not used keeps its session open.
type Conn struct {
	link   *link
	id     uint32
	opener bool     // this node has dialled
	number uint16   // of the port
	svc    *service // the port, if the peer has dialled
	quota  *quota
	lease  *p2p.Lease   // keeps this session open, also when another one has replaced it
	users  atomic.Int32 // the application and, on the acceptor's side, the peer; see release

	opened  *frame    // accepts a connection of ListenDeferred; nil for others
	decided sync.Once // sends opened, or the refusal

	queue  sendQueue // bytes to send, and the end; in this order
	window window    // for received bytes

	mu       sync.Mutex // protects the fields below; taken after link.mu
	readable sync.Cond  // signalled when a Read may continue
	writable sync.Cond  // signalled when a Write or CloseWrite may continue
	opening  chan error // receives the result of the dial, then nil
	received []*buffer  // data for Read, from begin on
	begin    int
	want     []byte // of a waiting Read, which gets the first data directly; nil if there is none
	got      int    // bytes in want
	unowed   int    // bytes read, but not yet reported to the window
	writing  bool   // a Write is running
	sent     bool   // the session has accepted all of its queued data
	closed   bool   // by this side
	ended    bool   // this side sends nothing more
	read     uint64 // bytes that Read has returned
	written  uint64 // bytes that Write has accepted
	promised bool   // see promisesClose
	receipt  uint64 // of the acceptor, set with writeErr
	readErr  error  // after the data in received
	writeErr error
	readBy   deadline
	writeBy  deadline
}

// The life of a connection; each half is open until its end, or broken by leave, close or the end of
// the session. The number of the stream is free when leave has been sent and received.
//
//	          opener                                acceptor
//	Dial      open, with a largest reply of 0 ───▶
//	                                          ◀───  opened
//	Write     bytes                           ◀──▶  reply bytes
//	          reply credit                    ◀──▶  credit, when half a window has been read
//	CloseWrite  end                           ◀──▶  reply end
//	Close     end, leave                      ───▶
//	          leave                           ◀──▶  reply end, close

const (
	// maxConns limits the connections that a peer has opened, on all of its sessions.
	maxConns = 10_000
	// connBudget limits the sum of the windows for connections of a peer. When it is used up, further
	// connections get minConnWindow.
	connBudget    = 64 << 20
	minConnWindow = 16 << 10
	// maxPost is the size of the largest Write that is copied to the session at once. A queued Write waits
	// for the session's writer, which then makes a system call for each one. With 16 KiB, the 32 KiB of
	// io.Copy have a fifth less throughput.
	maxPost = 64 << 10
	// reportRead is how much is read before the window is told, so that small Reads do not use the lock
	// of the link. It must be less than minConnWindow/2 - smallSize.
	reportRead = 2 << 10
)

var (
	errPeerReset  = &connError{syscall.ECONNRESET, nil}
	errPeerClosed = &connError{syscall.EPIPE, nil}
)

// A connError is the error of a connection that the peer or the session has ended. It is not
// net.ErrClosed, which means that this side has closed it.
type connError struct {
	errno syscall.Errno
	cause error // may be nil
}

func (e *connError) Error() string {
	text := "connection reset"
	switch e.errno {
	case syscall.EPIPE:
		text = "the peer has closed the connection"
	case syscall.ECONNREFUSED:
		return "the service is unavailable: " + e.cause.(*RemoteError).Message
	}
	if e.cause != nil {
		text += ": " + operr.Text(e.cause)
	}
	return text
}

func (e *connError) Is(target error) bool { return target == e.errno }

func (e *connError) Unwrap() error {
	if errors.Is(e.cause, net.ErrClosed) {
		return nil
	}
	return e.cause
}

// opError converts an error to the type that package net returns, from which database drivers decide whether
// to retry.
func (c *Conn) opError(op string, err error) error {
	if err == nil || err == io.EOF {
		return err
	}
	return &net.OpError{Op: op, Net: network, Addr: c.RemoteAddr(), Err: err}
}

const network = "kith"

// An Addr is the address of one end of a connection: a node and a port, which is 0 at the end that has
// dialled.
type Addr struct {
	Node node.Ref // as authenticated by the session
	Name string   // in the node's certificate, see Mux.CallerName
	Port uint16
}

// Network returns "kith".
func (a Addr) Network() string { return network }

// String returns ID:PORT, which net.SplitHostPort can parse.
func (a Addr) String() string { return fmt.Sprintf("%s:%d", a.Node.ID, a.Port) }

func newConn(l *link, id uint32, number uint16, opener bool) *Conn {
	c := &Conn{link: l, id: id, number: number, opener: opener, quota: l.quota}
	c.readable.L, c.writable.L = &c.mu, &c.mu
	c.queue.ordered = true
	grant := kindCredit
	if opener {
		grant = kindReplyCredit
	}
	l.initConnWindow(&c.window, grant)
	if l.newLease != nil {
		c.lease = l.newLease()
	}
	return c
}

// LocalAddr returns an [Addr].
func (c *Conn) LocalAddr() net.Addr { return c.addr(c.link.mux.Self, "", !c.opener) }

// RemoteAddr returns an [Addr] with the peer's id and the name in its certificate.
func (c *Conn) RemoteAddr() net.Addr { return c.addr(c.link.peer, c.link.callerName(), c.opener) }

func (c *Conn) addr(n node.Ref, name string, acceptor bool) Addr {
	if !acceptor {
		return Addr{Node: n, Name: name}
	}
	return Addr{n, name, c.number}
}

// Read reads received bytes.
func (c *Conn) Read(b []byte) (int, error) {
	c.confirm()
	c.mu.Lock()
	n, err := c.readLocked(b)
	c.read += uint64(n)
	c.unowed += n
	owed := 0
	if c.unowed >= reportRead && c.readErr == nil {
		owed, c.unowed = c.unowed, 0
	}
	c.mu.Unlock()
	if owed > 0 {
		c.link.returnCredit(&c.window, c.id, owed)
	}
	return n, c.opError("read", err)
}

func (c *Conn) readLocked(b []byte) (int, error) {
	for {
		switch {
		case c.closed:
			return 0, ErrClosed
		case c.readBy.passed:
			return 0, os.ErrDeadlineExceeded
		case len(c.received) > 0:
			return c.takeLocked(b), nil
		case c.readErr != nil:
			return 0, c.readErr
		case len(b) == 0:
			return 0, nil
		case c.want != nil: // another Read is waiting
			c.readable.Wait()
			continue
		}
		c.want = b
		if c.link.lead != nil {
			c.mu.Unlock()
			c.link.lead.Lead((*connRead)(c))
			c.mu.Lock()
		}
		for c.mustWaitLocked() {
			c.readable.Wait()
		}
		n := c.got
		c.want, c.got = nil, 0
		c.readable.Broadcast() // the next Read may wait directly
		if n > 0 {
			return n, nil
		}
	}
}

// mustWaitLocked reports whether the Read that has set want cannot return yet.
func (c *Conn) mustWaitLocked() bool {
	return c.got == 0 && c.readErr == nil && !c.closed && !c.readBy.passed
}

func (c *Conn) takeLocked(b []byte) (n int) {
	for n < len(b) && len(c.received) > 0 {
		first := c.received[0]
		k := copy(b[n:], first.b[c.begin:])
		n += k
		if c.begin += k; c.begin == len(first.b) {
			first.recycle()
			c.received[0] = nil
			c.received, c.begin = c.received[1:], 0
		}
	}
	if len(c.received) == 0 {
		c.received = nil // idle connections use little memory
	}
	return n
}

// deliver receives bytes of the peer. The session's reader calls it.
func (c *Conn) deliver(p []byte) error {
	if !c.window.charge(len(p)) {
		return &breach{"a connection exceeds the credit"}
	}
	if c.svc != nil {
		c.svc.bytesIn.Add(uint64(len(p)))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || c.readErr != nil {
		return nil
	}
	wake := c.want != nil && c.got == 0
	if c.want != nil && len(c.received) == 0 {
		n := copy(c.want[c.got:], p)
		c.got += n
		p = p[n:]
	}
	for len(p) > 0 {
		last := len(c.received) - 1
		if last < 0 || len(c.received[last].b) == cap(c.received[last].b) {
			c.received = append(c.received, newBuffer(max(len(p), 2<<10)))
			last++
		}
		to := c.received[last]
		n := min(len(p), cap(to.b)-len(to.b))
		to.b = append(to.b, p[:n]...)
		p = p[n:]
	}
	if wake {
		c.link.readWoken = true
		c.readable.Broadcast()
	}
	return nil
}

// Write sends b. It returns when the session has accepted all of it. After a deadline, n is the number
// of bytes that were sent.
func (c *Conn) Write(b []byte) (n int, err error) {
	c.confirm()
	c.mu.Lock()
	err = c.beginWriteLocked()
	c.mu.Unlock()
	if err != nil {
		return 0, c.opError("write", err)
	}
	for len(b) <= maxPost && n < len(b) {
		k := min(len(b)-n, c.link.maxBody)
		if !c.post(c.kind(kindBytes), b[n:n+k]) {
			break
		}
		n += k
	}
	if n < len(b) {
		var k int
		k, err = c.writeQueued(b[n:])
		n += k
	}
	c.endWrite(n)
	if c.svc != nil {
		c.svc.bytesOut.Add(uint64(n))
	} else {
		c.link.mux.sent.bytes.Add(uint64(n))
	}
	return n, c.opError("write", err)
}

// beginWriteLocked waits until no other Write is running. If it succeeds, endWrite must be called.
func (c *Conn) beginWriteLocked() error {
	for {
		if err := c.writeErrLocked(); err != nil {
			return err
		}
		if !c.writing {
			c.writing = true
			return nil
		}
		c.writable.Wait()
	}
}

func (c *Conn) endWrite(n int) {
	c.mu.Lock()
	c.written += uint64(n)
	c.writing = false
	c.writable.Broadcast()
	c.mu.Unlock()
}

func (c *Conn) writeErrLocked() error {
	switch {
	case c.closed:
		return ErrClosed
	case c.ended:
		return errWriteClosed
	case c.writeBy.passed:
		return os.ErrDeadlineExceeded
	}
	return c.writeErr
}

var errWriteClosed = fmt.Errorf("port: write after CloseWrite: %w", syscall.EPIPE)

// kind returns the kind of a frame from this side, given that of the opener.
func (c *Conn) kind(k kind) kind {
	if c.opener {
		return k
	}
	return k + kindReplyBytes - kindBytes
}

// post writes a frame past the queue. It returns false if others wait, or if there is no credit or
// room.
func (c *Conn) post(k kind, body []byte) bool {
	l := c.link
	return l.reserveCredit(&c.queue, len(body)) &&
		l.settleCredit(&c.queue, len(body), l.tryPost(&frame{kind: k, id: c.id}, body))
}

// writeQueued lets the session's writer copy b as credit and room permit.
func (c *Conn) writeQueued(b []byte) (n int, err error) {
	o := &outMessage{kind: c.kind(kindBytes), id: c.id, data: b, conn: c}
	c.mu.Lock()
	c.sent = false
	c.mu.Unlock()
	c.link.enqueue(&c.queue, o)
	c.mu.Lock()
	for !c.sent && err == nil {
		if err = c.writeErrLocked(); err == nil {
			c.writable.Wait()
		}
	}
	sent := c.sent
	c.mu.Unlock()
	if sent {
		return len(b), nil
	}
	if _, all := c.link.withdraw(o); all {
		return len(b), nil
	}
	return o.sent, err
}

// setSent is called with link.mu held when all of a queued Write is sent.
func (c *Conn) setSent() {
	c.mu.Lock()
	c.sent = true
	c.writable.Broadcast()
	c.mu.Unlock()
}

// CloseWrite sends the end of the data: when the peer has read everything, its Read returns io.EOF.
// Reading remains possible. It fails if the end cannot be sent, because the session has ended or the peer has
// reset the connection for a reason.
func (c *Conn) CloseWrite() error {
	c.confirm()
	broken, ok := c.endWriting(true, false)
	if !ok {
		return ErrClosed
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if broken && c.writeErr != errPeerClosed {
		return c.opError("close", c.writeErr)
	}
	return nil
}

// endWriting makes Writes fail, waits until the last one has returned, and sends the end if complete is
// set. It reports whether the peer has left already. ok is false if the connection was closed before.
func (c *Conn) endWriting(complete, closing bool) (left, ok bool) {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return false, false
	}
	complete = complete && !c.ended
	c.ended = true
	if closing {
		c.closeLocked()
	}
	c.writable.Broadcast()
	for c.writing {
		c.writable.Wait()
	}
	left = c.writeErr != nil
	c.mu.Unlock()
	if complete && !left {
		c.finish(c.kind(kindEnd), 0, "")
	}
	return left, true
}

// finish sends a frame after the bytes. If none wait, it is in the session when finish returns, so that
// it arrives even if the node is closed then.
func (c *Conn) finish(k kind, receipt uint64, reason string) {
	f := frame{kind: k, id: c.id, code: codeClosed, detail: receipt, body: []byte(reason)}
	l := c.link
	if l.reserveCredit(&c.queue, 0) && l.settleCredit(&c.queue, 0, l.tryPost(&f, f.body)) {
		return
	}
	l.enqueue(&c.queue, &outMessage{kind: k, id: c.id, stream: c.id, code: codeClosed, detail: receipt, data: f.body})
}

// Close closes the connection in both directions. What has been written still arrives; unread data is
// dropped.
func (c *Conn) Close() error { return c.close(true, "") }

// Reset closes the connection so that the peer's Read fails with ECONNRESET, instead of returning
// io.EOF as if the data were complete. Proxies call it when the other connection has failed.
func (c *Conn) Reset() error { return c.close(false, "") }

// ResetFor is like Reset, and the errors of the peer contain the reason, of at most 1 KiB. Only the
// side that has accepted the connection can send one.
func (c *Conn) ResetFor(reason string) error { return c.close(false, reason) }

func (c *Conn) close(complete bool, reason string) error {
	if complete {
		c.confirm()
	} else {
		c.refuse(codeHandler, cmp.Or(reason, "the connection was reset"))
	}
	left, ok := c.endWriting(complete, true)
	if !ok {
		return ErrClosed
	}
	switch {
	case left:
	case c.opener:
		c.finish(kindLeave, 0, "")
	case complete:
		c.finish(kindClose, c.bytesRead()+1, "")
	default:
		c.finish(kindClose, resetReceipt, safetext.Clip(reason, maxErrorText))
	}
	if c.opener {
		c.link.forget(c)
	}
	c.release()
	return nil
}

func (c *Conn) bytesRead() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.read
}

func (c *Conn) closeLocked() {
	c.closed = true
	for _, b := range c.received {
		b.recycle()
	}
	c.received = nil
	c.readBy.stop()
	c.writeBy.stop()
	c.wakeLocked(&c.readable)
}

// wakeLocked wakes the goroutines that wait for the condition, and a Read that receives messages itself.
func (c *Conn) wakeLocked(waiting *sync.Cond) {
	waiting.Broadcast()
	if c.link.lead != nil && c.want != nil && waiting == &c.readable {
		c.link.lead.Interrupt()
	}
}

// release is called when the application has closed the connection, and on the acceptor's side also
// when the peer has left. Until both have happened, the connection counts for the limits of the peer.
func (c *Conn) release() {
	if c.users.Add(-1) > 0 {
		return
	}
	c.link.mu.Lock()
	c.window.releaseBudget()
	c.link.mu.Unlock()
	c.lease.Release()
	if !c.opener {
		c.svc.conns.Add(-1)
		c.link.mux.connEnded(c.link)
	}
}

// answer ends the wait of a dial. It returns false if there is none.
func (c *Conn) answer(err error) bool {
	c.mu.Lock()
	opening := c.opening
	c.opening = nil
	c.mu.Unlock()
	if opening == nil {
		return false
	}
	opening <- err
	return true
}

// end records that the peer or the session has ended the connection.
func (c *Conn) end(readErr, writeErr error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.readErr == nil {
		c.readErr = readErr
	}
	if c.writeErr == nil {
		c.writeErr = writeErr
	}
	c.readable.Broadcast()
	c.writable.Broadcast()
}

// endRead records that the peer sends nothing more.
func (c *Conn) endRead() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.readErr == nil {
		c.readErr = io.EOF
	}
	c.readable.Broadcast()
}

// sessionEnded is called when the link has ended with err.
func (c *Conn) sessionEnded(err error) {
	c.answer(err)
	if s, ok := err.(*sessionError); ok {
		err = &connError{syscall.ECONNRESET, s.cause}
	}
	c.end(err, err)
	if !c.opener {
		c.link.leaveAccepted(c)
	}
}

// SetDeadline implements net.Conn.
func (c *Conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetReadDeadline implements net.Conn.
func (c *Conn) SetReadDeadline(t time.Time) error { return c.setDeadline(&c.readBy, &c.readable, t) }

// SetWriteDeadline implements net.Conn.
func (c *Conn) SetWriteDeadline(t time.Time) error { return c.setDeadline(&c.writeBy, &c.writable, t) }

// A deadline is protected by Conn.mu.
type deadline struct {
	timer  *time.Timer
	passed bool
}

func (d *deadline) stop() {
	if d.timer != nil {
		d.timer.Stop()
		d.timer = nil
	}
}

func (c *Conn) setDeadline(d *deadline, waiting *sync.Cond, t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return ErrClosed
	}
	d.stop()
	wait := time.Until(t)
	if d.passed = !t.IsZero() && wait <= 0; d.passed {
		c.wakeLocked(waiting)
	} else if !t.IsZero() {
		var timer *time.Timer
		timer = time.AfterFunc(wait, func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			if d.timer == timer { // not changed in the meantime
				d.timer, d.passed = nil, true
				c.wakeLocked(waiting)
			}
		})
		d.timer = timer
	}
	return nil
}
