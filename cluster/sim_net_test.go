package cluster_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// A simNet is an in-memory network with TCP and UDP sockets, on virtual time. The seed determines
// what happens to the nth packet of a connection. A packet that TCP loses arrives later.
type simNet struct {
	seed uint64

	mu            sync.Mutex // protects the fields below; locked after that of a stream
	delay, jitter time.Duration
	loss          float64
	machines      map[netip.Addr]*machine
	routers       map[netip.Addr]*simRouter
	groups        map[netip.Addr]int   // machines reach only their own group; nil: all
	blocks        map[[2]*machine]bool // from, to
	impaired      map[netip.Addr]impairment
}

// An impairment applies to all packets from and to one machine.
type impairment struct {
	loss      float64
	heldUntil time.Time // packets wait until then, as for a process that is paused
}

func (m *machine) impair(with impairment) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.impaired[m.addr] = with
}

func newSimNet(seed uint64) *simNet {
	return &simNet{
		seed: seed, delay: time.Millisecond, jitter: 4 * time.Millisecond,
		machines: make(map[netip.Addr]*machine), blocks: make(map[[2]*machine]bool),
		impaired: make(map[netip.Addr]impairment),
	}
}

// partition lets machines reach only their own group. Those in no group form another one.
func (f *simNet) partition(groups ...[]*machine) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.groups = make(map[netip.Addr]int)
	for i, group := range groups {
		for _, m := range group {
			f.groups[m.addr] = i + 1
		}
	}
}

func (f *simNet) block(from, to *machine) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.blocks[[2]*machine{from, to}] = true
}

func (f *simNet) heal() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.groups = nil
	clear(f.blocks)
}

func (f *simNet) setConditions(delay, jitter time.Duration, loss float64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.delay, f.jitter, f.loss = delay, jitter, loss
}

func (f *simNet) passes(from, to *machine) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !from.crashed && !to.crashed && f.groups[from.addr] == f.groups[to.addr] && !f.blocks[[2]*machine{from, to}]
}

// A simPath decides what happens to the packets from one address to another.
type simPath struct { // protected by simNet.mu
	ends [2]netip.Addr
	rand *rand.Rand
	due  float64 // a packet is lost when this reaches 1
}

func (f *simNet) newPath(from, to netip.AddrPort) *simPath {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %v %v", f.seed, from, to))
	return &simPath{
		ends: [2]netip.Addr{from.Addr(), to.Addr()},
		rand: rand.New(rand.NewPCG(binary.BigEndian.Uint64(sum[:]), binary.BigEndian.Uint64(sum[8:]))),
		due:  float64(sum[16]) / 256,
	}
}

// loses reports whether the next packet is lost. Losses are evenly spaced: a share of 0.2 is every fifth packet.
//
// Independent losses can stall a connection for any time, and the order of goroutines decides which messages they
// hit: a member saw a reachable one dead in 3 of 1,750 partitions with one seed. They are left to the long tests, to
// the search with new seeds, and to gossip/sim, whose runs are exactly repeatable.
func (p *simPath) loses(share float64) bool {
	if long() || os.Getenv("KITH_SEED") != "" {
		return p.rand.Float64() < share
	}
	p.due += share
	if p.due < 1 {
		return false
	}
	p.due--
	return true
}

func (f *simNet) transit(path *simPath) (took time.Duration, lost bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	took = f.delay
	if f.jitter > 0 {
		took += time.Duration(path.rand.Int64N(int64(f.jitter)))
	}
	loss := f.loss
	for _, end := range path.ends {
		loss = max(loss, f.impaired[end].loss)
		took = max(took, time.Until(f.impaired[end].heldUntil))
	}
	return took, loss > 0 && path.loses(loss)
}

func (f *simNet) at(addr netip.Addr) *machine {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.machines[addr]
}

// A machine is the network of one process and stops with it. It implements mtls.Network.
type machine struct {
	*simNet
	addr     netip.Addr
	wildcard bool         // listeners do not show addr, so that the node has to find it out
	sent     atomic.Int64 // bytes written to TCP and UDP sockets
	meter    meter

	// Protected by simNet.mu.
	router          *simRouter // nil: on the internet
	roamed          netip.Addr // see roam
	killed, crashed bool
	port            uint16 // the last one that was assigned
	listeners       map[uint16]*listener
	sockets         map[uint16]*socket
	open            map[*conn]bool
}

// A meter counts the bytes of a machine with the headers of IPv4, UDP and TCP with timestamps.
type meter struct{ sent, received atomic.Int64 }

const (
	udpHeaders = 28
	tcpHeaders = 52
	synSize    = 60
	maxSegment = 1448
)

// countTCP counts a write of n bytes. It assumes that no acknowledgement travels with data.
func (m *meter) countTCP(peer *meter, n int) {
	segments := (n + maxSegment - 1) / maxSegment
	data := int64(n + segments*tcpHeaders)
	acks := int64((segments + 1) / 2 * tcpHeaders)
	m.sent.Add(data)
	peer.received.Add(data)
	peer.sent.Add(acks)
	m.received.Add(acks)
}

func (f *simNet) boot(addr netip.Addr) *machine {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := &machine{
		simNet: f, addr: addr, port: 40000,
		listeners: make(map[uint16]*listener), sockets: make(map[uint16]*socket), open: make(map[*conn]bool),
	}
	if old := f.machines[addr]; old != nil {
		m.port = old.port
	}
	f.machines[addr] = m
	return m
}

// kill terminates the process: the operating system closes its sockets.
func (m *machine) kill() {
	m.mu.Lock()
	m.killed = true
	listeners, sockets, conns := m.listeners, m.sockets, m.open
	m.listeners, m.sockets, m.open = nil, nil, nil
	m.mu.Unlock()
	for _, l := range listeners {
		l.once.Do(func() { close(l.done) })
	}
	for _, s := range sockets {
		s.once.Do(func() { close(s.done) })
	}
	for c := range conns {
		c.out.send(nil, syscall.ECONNRESET)
		c.abort(syscall.ECONNRESET)
	}
}

// crash cuts the machine's power: no other machine is notified.
func (m *machine) crash() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.crashed = true
}

// gone reports whether the process has exited. Its goroutines may still run, but cannot send.
func (m *machine) gone() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.killed
}

func (m *machine) assignPort(wanted uint16) uint16 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if wanted == 0 {
		m.port++
		return m.port
	}
	return wanted
}

// DialContext implements mtls.Network.
func (m *machine) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	from := netip.AddrPortFrom(m.addr, m.assignPort(0))
	if network == "udp" {
		return newProbe(m, from, to), nil
	}
	path := m.newPath(from, to)
	for again := time.Second; ; again *= 2 {
		if m.gone() {
			return nil, syscall.ENETDOWN
		}
		c, wait, err := m.tryConnect(from, to, path)
		if c == nil && err == nil {
			wait = again
		}
		if e := sleep(ctx, wait); e != nil {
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
func (m *machine) tryConnect(from, to netip.AddrPort, path *simPath) (c net.Conn, wait time.Duration, err error) {
	m.meter.sent.Add(synSize)
	there, lost := m.transit(path)
	back, lostToo := m.transit(path)
	peer, port, refused := m.enter(m, from, to, false)
	if lost || lostToo || !refused && (peer == nil || !m.passes(m, peer) || !m.passes(peer, m)) {
		return nil, 0, nil
	}
	var l *listener
	if peer != nil {
		m.mu.Lock()
		l = peer.listeners[port]
		m.mu.Unlock()
	}
	if l == nil {
		return nil, there + back, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	near, far := connect(m, peer, from, to)
	near.local = netip.AddrPortFrom(m.Source(context.Background(), to), from.Port())
	far.remote, far.local = m.outsideAddr(from, peer), netip.AddrPortFrom(peer.addr, port)
	select {
	case l.queue <- far:
		return near, there + back, nil
	default:
		return nil, 0, nil
	}
}

func sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Listen implements mtls.Network.
func (m *machine) Listen(_ context.Context, _, address string) (net.Listener, error) {
	addr, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	addr = netip.AddrPortFrom(m.addr, m.assignPort(addr.Port()))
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
	m     *machine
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
	if l.m.wildcard {
		return &net.TCPAddr{IP: net.IPv4zero, Port: int(l.addr.Port())}
	}
	return net.TCPAddrFromAddrPort(l.addr)
}

// A conn is one end of a TCP connection.
type conn struct {
	m, peer *machine
	in, out *stream
	local   netip.AddrPort
	remote  netip.AddrPort
	resets  atomic.Bool // see renumber
}

func connect(m, peer *machine, from, to netip.AddrPort) (near, far *conn) {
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

func (c *conn) Read(b []byte) (int, error) { return c.in.read(b) }

func (c *conn) Write(b []byte) (int, error) {
	if now := c.m.at(c.peer.addr); now != c.peer && c.m.passes(c.m, now) {
		c.abort(syscall.ECONNRESET) // the restarted machine does not know the connection
	}
	if c.resets.Swap(false) {
		took, _ := c.m.transit(c.m.newPath(c.local, c.remote))
		time.AfterFunc(2*took, func() { c.abort(syscall.ECONNRESET) })
	}
	c.m.sent.Add(int64(len(b)))
	c.m.meter.countTCP(&c.peer.meter, len(b))
	return c.out.write(b)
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
	from, to *machine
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
}

// A segment is data in transit, or the end of the stream.
type segment struct {
	data  []byte
	end   error
	at    time.Time // when it arrives, unless packets do not pass then
	tries int
}

func newStream(from, to *machine, path *simPath) *stream {
	return &stream{from: from, to: to, path: path, change: make(chan struct{})}
}

func (h *stream) changedLocked() {
	close(h.change)
	h.change = make(chan struct{})
}

func (h *stream) send(data []byte, end error) {
	took, lost := h.from.transit(h.path)
	for n := 0; lost && n < 6; n++ {
		var more time.Duration
		more, lost = h.from.transit(h.path)
		took += retransmit<<n + more
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	at := time.Now().Add(took)
	if n := len(h.segments); n > 0 && at.Before(h.segments[n-1].at) {
		at = h.segments[n-1].at
	}
	h.segments = append(h.segments, segment{data: data, end: end, at: at})
	h.unread += len(data)
	h.changedLocked()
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

func (h *stream) set(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f()
	h.changedLocked()
}

// ListenPacket implements mtls.Network.
func (m *machine) ListenPacket(_ context.Context, _, address string) (net.PacketConn, error) {
	if address == ":0" {
		address = "0.0.0.0:0"
	}
	addr, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	s := &socket{
		m: m, addr: netip.AddrPortFrom(m.addr, m.assignPort(addr.Port())), queue: make(chan packet, 1024), done: make(chan struct{}),
		paths: make(map[netip.AddrPort]*simPath), change: make(chan struct{}),
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.killed || m.sockets[s.addr.Port()] != nil {
		return nil, syscall.EADDRINUSE
	}
	m.sockets[s.addr.Port()] = s
	return s, nil
}

// A socket is a UDP socket.
type socket struct {
	m     *machine
	addr  netip.AddrPort
	queue chan packet // when it is full, received packets are dropped
	done  chan struct{}
	once  sync.Once

	mu     sync.Mutex // protects the fields below
	paths  map[netip.AddrPort]*simPath
	readBy time.Time
	change chan struct{} // closed and replaced when readBy changes
}

type packet struct {
	from netip.AddrPort
	data []byte
}

func (s *socket) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		s.mu.Lock()
		by, change := s.readBy, s.change
		s.mu.Unlock()
		var late <-chan time.Time
		if !by.IsZero() {
			t := time.NewTimer(time.Until(by))
			defer t.Stop()
			late = t.C
		}
		select {
		case p := <-s.queue:
			return copy(b, p.data), net.UDPAddrFromAddrPort(p.from), nil
		case <-s.done:
			return 0, nil, net.ErrClosed
		case <-late:
			return 0, nil, os.ErrDeadlineExceeded
		case <-change:
		}
	}
}

func (s *socket) WriteTo(b []byte, to net.Addr) (int, error) {
	s.m.sent.Add(int64(len(b)))
	s.m.meter.sent.Add(int64(udpHeaders + len(b)))
	addr := to.(*net.UDPAddr).AddrPort()
	s.mu.Lock()
	path := s.paths[addr]
	if path == nil {
		path = s.m.newPath(s.addr, addr)
		s.paths[addr] = path
	}
	took, lost := s.m.transit(path)
	s.mu.Unlock()
	from, ok := s.m.leave(s.addr, addr)
	if lost || !ok || s.m.gone() {
		return len(b), nil
	}
	p := packet{from, append([]byte(nil), b...)}
	time.AfterFunc(took, func() {
		if peer, port, _ := s.m.enter(s.m, from, addr, true); peer != nil && s.m.passes(s.m, peer) {
			peer.meter.received.Add(int64(udpHeaders + len(p.data)))
			peer.receive(port, p)
		}
	})
	return len(b), nil
}

func (m *machine) receive(port uint16, p packet) bool {
	m.mu.Lock()
	s := m.sockets[port]
	m.mu.Unlock()
	if s == nil {
		return false
	}
	select {
	case s.queue <- p:
	default:
	}
	return true
}

func (s *socket) Close() error {
	s.m.mu.Lock()
	if s.m.sockets[s.addr.Port()] == s {
		delete(s.m.sockets, s.addr.Port())
	}
	s.m.mu.Unlock()
	s.once.Do(func() { close(s.done) })
	return nil
}

func (s *socket) LocalAddr() net.Addr { return net.UDPAddrFromAddrPort(s.addr) }

func (s *socket) SetDeadline(t time.Time) error { return s.SetReadDeadline(t) }

func (s *socket) SetWriteDeadline(time.Time) error { return nil }

func (s *socket) SetReadBuffer(int) error { return nil } // quic-go logs a warning without these methods

func (s *socket) SetWriteBuffer(int) error { return nil }

func (s *socket) SetReadDeadline(t time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.readBy = t
	close(s.change)
	s.change = make(chan struct{})
	return nil
}

// A probe is a connected UDP socket that only finds out whether the port is open.
type probe struct {
	net.Conn // nil: no other methods are called
	m        *machine
	from, to netip.AddrPort
	refused  chan struct{}
	done     chan struct{}
	once     sync.Once
}

func newProbe(m *machine, from, to netip.AddrPort) *probe {
	return &probe{m: m, from: from, to: to, refused: make(chan struct{}, 1), done: make(chan struct{})}
}

func (p *probe) Write(b []byte) (int, error) {
	took, lost := p.m.transit(p.m.newPath(p.from, p.to))
	time.AfterFunc(2*took, func() {
		from, ok := p.m.leave(p.from, p.to)
		peer, port, refused := p.m.enter(p.m, from, p.to, true)
		if lost || !ok || !refused && (peer == nil || !p.m.passes(p.m, peer) || !p.m.passes(peer, p.m) || peer.receive(port, packet{from, b})) {
			return
		}
		select {
		case p.refused <- struct{}{}:
		default:
		}
	})
	return len(b), nil
}

func (p *probe) Read([]byte) (int, error) {
	select {
	case <-p.refused:
		return 0, syscall.ECONNREFUSED
	case <-p.done:
		return 0, net.ErrClosed
	}
}

func (p *probe) Close() error {
	p.once.Do(func() { close(p.done) })
	return nil
}
