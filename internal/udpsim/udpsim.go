// Package udpsim simulates a link between two homes, which carries only UDP, for tests of QUIC's congestion control
// on virtual time. Unlike package netsim, it never reorders packets, which QUIC would take for losses.
package udpsim

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"
)

// A Link connects hosts. Its fields apply to each direction, and must not change after the first call of Host.
type Link struct {
	Mbit   float64
	Trip   time.Duration // the shortest round trip
	Queue  time.Duration // packets that would wait longer are dropped
	Jitter time.Duration // the largest random delay of a packet
	Seed   uint64

	mu         sync.Mutex // protects the fields below, and those of hosts and sockets
	random     *rand.Rand
	sockets    []*socket
	loss       float64
	blocked    bool
	bytes      int
	handshakes int
}

// SetLoss sets the share of the packets that are lost.
func (l *Link) SetLoss(loss float64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.loss = loss
}

// Lose loses a share of the packets for a time, and then none.
func (l *Link) Lose(loss float64, d time.Duration) {
	l.SetLoss(loss)
	time.Sleep(d)
	l.SetLoss(0)
}

// Pause lets no packet begin its way for a time. They wait in the queue.
func (l *Link) Pause(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.sockets {
		if resume := time.Now().Add(d); s.host.busyUntil.Before(resume) {
			s.host.busyUntil = resume
		}
	}
}

// BlockHandshakes drops or passes the packets of QUIC handshakes.
func (l *Link) BlockHandshakes(blocked bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.blocked = blocked
}

// Sent returns all bytes and the packets of handshakes, including lost ones.
func (l *Link) Sent() (bytes, handshakes int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bytes, l.handshakes
}

// A Host is an mtls.Network without TCP.
type Host struct {
	link          *Link
	addr, outside netip.Addr
	busyUntil     time.Time // when its queue is empty
}

// Host adds a host with an IP address.
func (l *Link) Host(addr string) *Host {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.random == nil {
		l.random = rand.New(rand.NewPCG(l.Seed, 0))
	}
	ip := netip.MustParseAddr(addr)
	return &Host{link: l, addr: ip, outside: ip}
}

// Renumber changes the address at which others see the host, as its router would. Packets to the old one are lost.
func (h *Host) Renumber(addr string) {
	h.link.mu.Lock()
	defer h.link.mu.Unlock()
	h.outside = netip.MustParseAddr(addr)
}

// DialContext always fails.
func (h *Host) DialContext(context.Context, string, string) (net.Conn, error) {
	return nil, errors.ErrUnsupported
}

// Listen always fails.
func (h *Host) Listen(context.Context, string, string) (net.Listener, error) {
	return nil, errors.ErrUnsupported
}

// ListenPacket uses only the port of the address.
func (h *Host) ListenPacket(_ context.Context, network, address string) (net.PacketConn, error) {
	addr, err := net.ResolveUDPAddr(network, address)
	if err != nil {
		return nil, err
	}
	l := h.link
	l.mu.Lock()
	defer l.mu.Unlock()
	if addr.Port == 0 {
		addr.Port = 50000 + len(l.sockets)
	}
	s := &socket{host: h, port: uint16(addr.Port), packets: make(chan packet, maxInFlight), closed: make(chan struct{})}
	l.sockets = append(l.sockets, s)
	return s, nil
}

// maxInFlight is the largest congestion window of quic-go, in packets.
const maxInFlight = 10_000

type socket struct {
	net.PacketConn // nil: quic-go calls no other methods
	host           *Host
	port           uint16
	packets        chan packet
	closed         chan struct{}
	once           sync.Once
}

type packet struct {
	data []byte
	from netip.AddrPort
	due  time.Time
}

func (s *socket) outside() netip.AddrPort { return netip.AddrPortFrom(s.host.outside, s.port) }

func (s *socket) LocalAddr() net.Addr {
	return net.UDPAddrFromAddrPort(netip.AddrPortFrom(s.host.addr, s.port))
}

func (s *socket) ReadFrom(b []byte) (int, net.Addr, error) {
	select {
	case p := <-s.packets:
		time.Sleep(time.Until(p.due))
		return copy(b, p.data), net.UDPAddrFromAddrPort(p.from), nil
	case <-s.closed:
		return 0, nil, os.ErrDeadlineExceeded
	}
}

func (s *socket) WriteTo(b []byte, addr net.Addr) (int, error) {
	const headers, longHeader = 28, 0x80 // of IPv4 and UDP; RFC 9000, section 17.2
	h, l := s.host, s.host.link
	l.mu.Lock()
	defer l.mu.Unlock()
	l.bytes += len(b)
	isHandshake := b[0]&longHeader != 0
	if isHandshake {
		l.handshakes++
	}
	to := slices.IndexFunc(l.sockets, func(o *socket) bool { return o.outside() == addr.(*net.UDPAddr).AddrPort() })
	wait := max(time.Until(h.busyUntil), 0)
	if to < 0 || wait > l.Queue || (isHandshake && l.blocked) || l.random.Float64() < l.loss {
		return len(b), nil
	}
	h.busyUntil = time.Now().Add(wait + time.Duration(float64(len(b)+headers)*8000/l.Mbit))
	delay := l.Trip/2 + time.Duration(l.random.Int64N(int64(l.Jitter)+1))
	select {
	case l.sockets[to].packets <- packet{slices.Clone(b), s.outside(), h.busyUntil.Add(delay)}:
	default:
	}
	return len(b), nil
}

func (s *socket) Close() error {
	s.once.Do(func() { close(s.closed) })
	return nil
}

// SetReadDeadline closes the socket, because quic-go calls it only to stop its reader.
func (s *socket) SetReadDeadline(time.Time) error { return s.Close() }

func (s *socket) SetReadBuffer(int) error  { return nil } // quic-go logs a warning without these two
func (s *socket) SetWriteBuffer(int) error { return nil }
