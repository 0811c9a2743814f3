package netsim

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// DialContext implements mtls.Network.
func (m *Machine) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	from := netip.AddrPortFrom(m.Addr, m.assignPort(0))
	if network == "udp" {
		return newProbe(m, from, to), nil
	}
	path := m.newPath(from, to)
	for again := time.Second; ; again *= 2 {
		if m.Gone() {
			return nil, syscall.ENETDOWN
		}
		c, wait, err := m.tryConnect(from, to, path)
		if c == nil && err == nil {
			wait = again
		}
		if e := Sleep(ctx, wait); e != nil {
			if c != nil {
				c.Close()
			}
			return nil, e
		}
		if c != nil || err != nil {
			return c, err
		}
	}
}

// tryConnect tries once. The caller learns the result after wait. Neither a connection nor an error
// means no answer.
func (m *Machine) tryConnect(from, to netip.AddrPort, path *simPath) (c net.Conn, wait time.Duration, err error) {
	m.Meter.Sent.Add(synSize)
	there, lost := m.transit(path)
	back, lostToo := m.transit(path)
	peer, port, refused := m.enter(m, from, to, false)
	if lost || lostToo || (!refused && (peer == nil || !m.passes(m, peer) || !m.passes(peer, m))) {
		return nil, 0, nil
	}
	var l *listener
	if peer != nil {
		queued, dropped := m.exchange(m, peer, synSize)
		if dropped {
			return nil, 0, nil
		}
		m.mu.Lock()
		if peer.paused {
			there, back = m.delay, m.delay
		}
		there += queued
		l = peer.listeners[port]
		m.mu.Unlock()
	}
	if l == nil {
		return nil, there + back, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	near, far := connect(m, peer, from, to)
	near.local = netip.AddrPortFrom(m.Source(context.Background(), to), from.Port())
	far.remote, far.local = m.outsideAddr(from, peer), netip.AddrPortFrom(peer.Addr, port)
	select {
	case l.queue <- far:
		return near, there + back, nil
	default:
		return nil, 0, nil
	}
}

// Pause holds the packets of a machine for d, but lets it accept connections, as the kernel of a stopped process does.
// Its timers keep running.
func (m *Machine) Pause(d time.Duration) {
	setPaused := func(paused bool) {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.paused = paused
	}
	m.Impair(Impairment{HeldUntil: time.Now().Add(d)})
	setPaused(true)
	time.AfterFunc(d, func() { setPaused(false) })
}

// Listen implements mtls.Network.
func (m *Machine) Listen(_ context.Context, _, address string) (net.Listener, error) {
	addr, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	addr = netip.AddrPortFrom(m.Addr, m.assignPort(addr.Port()))
	l := &listener{m: m, addr: addr, queue: make(chan net.Conn, 1024), done: make(chan struct{})}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.killed || m.listeners[addr.Port()] != nil {
		return nil, syscall.EADDRINUSE
	}
	m.listeners[addr.Port()] = l
	return l, nil
}

// A listener is a TCP listener.
type listener struct {
	m     *Machine
	addr  netip.AddrPort
	queue chan net.Conn
	done  chan struct{}
	once  sync.Once
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.queue:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.m.mu.Lock()
	delete(l.m.listeners, l.addr.Port())
	l.m.mu.Unlock()
	l.once.Do(func() { close(l.done) })
	return nil
}

func (l *listener) Addr() net.Addr {
	if l.m.Wildcard {
		return &net.TCPAddr{IP: net.IPv4zero, Port: int(l.addr.Port())}
	}
	return net.TCPAddrFromAddrPort(l.addr)
}

// A conn is one end of a TCP connection.
type conn struct {
	m, peer *Machine
	in, out *stream
	local   netip.AddrPort
	remote  netip.AddrPort
	resets  atomic.Bool // the peer answers the next packet with a reset
	probes  atomic.Pointer[net.KeepAliveConfig]
}

func connect(m, peer *Machine, from, to netip.AddrPort) (near, far *conn) {
	there, back := newStream(m, peer, m.newPath(from, to)), newStream(peer, m, m.newPath(to, from))
	near, far = &conn{m: m, peer: peer, in: back, out: there, local: from, remote: to}, &conn{m: peer, peer: m, in: there, out: back, local: to, remote: from}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range []*conn{near, far} {
		if c.m.open != nil {
			c.m.open[c] = true
		}
	}
	return near, far
}

func (c *conn) Read(b []byte) (int, error) {
	n, err := c.in.read(b)
	return n, wrapReset("read", err)
}

// wrapReset gives a reset the type that it has in package net.
func wrapReset(op string, err error) error {
	if err == syscall.ECONNRESET {
		return &net.OpError{Op: op, Net: "tcp", Err: err}
	}
	return err
}

// provokeReset resets the connection if the other end would answer a packet with that.
func (c *conn) provokeReset() {
	if now := c.m.at(c.peer.Addr); now != c.peer && c.m.passes(c.m, now) {
		c.abort(syscall.ECONNRESET) // the restarted machine does not know the connection
	}
	if c.resets.Swap(false) {
		took, _ := c.m.transit(c.m.newPath(c.local, c.remote))
		time.AfterFunc(2*took, func() { c.abort(syscall.ECONNRESET) })
	}
}

// SetKeepAliveConfig sends a probe after each Idle, whatever the traffic. Probes need no bandwidth and never time out.
func (c *conn) SetKeepAliveConfig(config net.KeepAliveConfig) error {
	c.probes.Store(&config)
	c.scheduleProbe(&config)
	return nil
}

func (c *conn) scheduleProbe(config *net.KeepAliveConfig) {
	time.AfterFunc(config.Idle, func() {
		if config.Enable && c.probes.Load() == config && !c.in.isClosed() {
			c.provokeReset()
			c.scheduleProbe(config)
		}
	})
}

func (c *conn) Write(b []byte) (int, error) {
	c.provokeReset()
	c.m.Sent.Add(int64(len(b)))
	c.m.Meter.countTCP(&c.peer.Meter, len(b))
	n, err := c.out.write(b)
	return n, wrapReset("write", err)
}

func (c *conn) abort(why error) {
	c.in.set(func() { c.in.closed = why })
	c.out.set(func() { c.out.stopped = why })
}

func (c *conn) CloseWrite() error {
	c.out.send(nil, io.EOF)
	return nil
}

func (c *conn) Close() error {
	c.CloseWrite()
	c.abort(net.ErrClosed)
	c.m.mu.Lock()
	defer c.m.mu.Unlock()
	delete(c.m.open, c)
	return nil
}

func (c *conn) LocalAddr() net.Addr { return net.TCPAddrFromAddrPort(c.local) }

func (c *conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.remote) }

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.set(func() { c.in.readBy = t })
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.set(func() { c.out.writeBy = t })
	return nil
}

func (c *conn) SetDeadline(t time.Time) error {
	c.SetReadDeadline(t)
	return c.SetWriteDeadline(t)
}

const (
	retransmit = 200 * time.Millisecond // doubled after each further loss
	maxUnread  = 256 << 10              // bytes in one direction before Write waits for the reader
)

// A stream is one direction of a TCP connection.
type stream struct {
	from, to *Machine
	path     *simPath
	cut      atomic.Bool // nothing arrives any more

	mu       sync.Mutex    // protects the fields below
	change   chan struct{} // closed and replaced when anything below changes
	segments []segment
	unread   int
	closed   error // error of the reader, which has closed the connection
	stopped  error // error of the writer, which has closed the connection
	readBy   time.Time
	writeBy  time.Time
	sender
}

// A segment is data in transit, or the end of the stream.
type segment struct {
	data  []byte
	end   error
	at    time.Time // when it arrives, unless packets do not pass then
	tries int
}

func newStream(from, to *Machine, path *simPath) *stream {
	return &stream{from: from, to: to, path: path, change: make(chan struct{}), window: firstWindow}
}

func (h *stream) changedLocked() {
	close(h.change)
	h.change = make(chan struct{})
}

func (h *stream) send(data []byte, end error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.unsent) > 0 || h.from.linkBetween(h.from, h.to) != nil {
		h.enqueueLocked(data, end)
	} else {
		h.propagateLocked(segment{data: data, end: end}, 0)
	}
	h.unread += len(data)
	h.changedLocked()
}

// propagateLocked decides when a segment arrives that first spends some time in a queue.
func (h *stream) propagateLocked(s segment, queued time.Duration) {
	took, lost := h.from.transit(h.path)
	for n := 0; lost && n < 6; n++ {
		var more time.Duration
		more, lost = h.from.transit(h.path)
		took += retransmit<<n + more
	}
	s.at = time.Now().Add(queued + took)
	if n := len(h.segments); n > 0 && s.at.Before(h.segments[n-1].at) {
		s.at = h.segments[n-1].at
	}
	h.segments = append(h.segments, s)
}

// arrivedLocked returns the segment that can be read now, or how long to wait for it. 0 means until
// something changes.
func (h *stream) arrivedLocked() (s *segment, wait time.Duration) {
	if len(h.segments) == 0 {
		return nil, 0
	}
	s = &h.segments[0]
	if wait = time.Until(s.at); wait > 0 {
		return nil, wait
	}
	if h.cut.Load() || !h.from.passes(h.from, h.to) {
		wait = retransmit << min(s.tries, 9)
		s.at, s.tries = time.Now().Add(wait), s.tries+1
		return nil, wait
	}
	return s, 0
}

func (h *stream) read(b []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for {
		if h.closed != nil {
			return 0, h.closed
		}
		s, wait := h.arrivedLocked()
		switch {
		case s != nil && s.end != nil:
			return 0, s.end
		case s != nil:
			n := copy(b, s.data)
			s.data = s.data[n:]
			if len(s.data) == 0 {
				h.segments = h.segments[1:]
			}
			h.unread -= n
			h.changedLocked()
			return n, nil
		}
		if err := h.waitLocked(wait, h.readBy); err != nil {
			return 0, err
		}
	}
}

func (h *stream) write(b []byte) (int, error) {
	if err := h.waitForSpace(); err != nil {
		return 0, err
	}
	h.send(bytes.Clone(b), nil)
	return len(b), nil
}

// waitForSpace waits while too much data is unread. A closed reader discards everything.
func (h *stream) waitForSpace() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for h.stopped == nil && h.closed == nil && h.unread >= maxUnread {
		if err := h.waitLocked(0, h.writeBy); err != nil {
			return err
		}
	}
	return h.stopped
}

// waitLocked waits for a change, at most for d (0: no limit), and not past the deadline.
func (h *stream) waitLocked(d time.Duration, by time.Time) error {
	if !by.IsZero() {
		left := time.Until(by)
		if left <= 0 {
			return os.ErrDeadlineExceeded
		}
		if d == 0 || left < d {
			d = left
		}
	}
	change := h.change
	h.mu.Unlock()
	defer h.mu.Lock()
	if d == 0 {
		<-change
		return nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-change:
	case <-t.C:
	}
	return nil
}

func (h *stream) isClosed() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.closed != nil
}

func (h *stream) set(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f()
	h.changedLocked()
}
