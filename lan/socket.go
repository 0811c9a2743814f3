package lan

import (
	"errors"
	"net"
	"net/netip"
	"syscall"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"

	"kith/internal/sockerr"
)

// port is the port of multicast DNS. All programs that listen there receive every message to the
// multicast groups.
const port = 5353

// group returns the address to which all messages on the link are sent.
func (l *link) group() netip.AddrPort {
	if l.own[0].Is4() {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte{224, 0, 0, 251}), port)
	}
	return netip.AddrPortFrom(netip.AddrFrom16([16]byte{0: 0xff, 1: 0x02, 15: 0xfb}), port)
}

// ErrPortInUse is the cause of a warning if another program uses the port of multicast DNS for
// itself. Most programs share it. The Discovery then still finds the nodes that answer its queries.
var ErrPortInUse = errors.New("another program uses UDP port 5353 and does not share it")

// sharing returns ErrPortInUse in place of the system's error for an address in use.
func sharing(err error) error {
	if sockerr.Is(err, syscall.EADDRINUSE) {
		return ErrPortInUse
	}
	return err
}

// A socket sends and receives messages on one link. A common socket for all links would stop
// working where containers come and go: Linux allows a socket 20 memberships
// (igmp_max_memberships), and counts those of removed interfaces.
type socket struct {
	*net.UDPConn
	link   *link
	source []byte // control message with the source address
	// oneShot means that the socket has a temporary port, because the port of multicast DNS is in
	// use. It receives only answers to its queries (RFC 6762, section 5.1).
	oneShot bool
}

// openSocket opens a socket for the port of multicast DNS.
func openSocket(l *link) (*socket, error) {
	own, err := listenOwn(l)
	if err != nil {
		return nil, err
	}
	own.Close()
	c, err := listenMulticast(l.ifi, l.group())
	if err != nil {
		return nil, sharing(err)
	}
	return newSocket(c, l, false)
}

func openOneShotSocket(l *link) (*socket, error) {
	c, err := listenOwn(l)
	if err != nil {
		return nil, err
	}
	return newSocket(c, l, true)
}

// listenOwn opens a temporary port at our address. This fails for the first seconds of an IPv6
// address, while the system checks that no other machine has it. Dials would fail too.
func listenOwn(l *link) (*net.UDPConn, error) {
	at := l.own[0]
	if at.Is6() && at.IsLinkLocalUnicast() {
		at = at.WithZone(l.ifi.Name)
	}
	return net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(at, 0)))
}

// newSocket takes over c. Other programs may require the TTL of 255 (RFC 6762, section 11).
func newSocket(c *net.UDPConn, l *link, oneShot bool) (*socket, error) {
	s := &socket{UDPConn: c, link: l, oneShot: oneShot}
	var err error
	if own := l.own[0]; own.Is4() {
		p := ipv4.NewPacketConn(c)
		err = errors.Join(p.SetMulticastInterface(l.ifi), p.SetMulticastLoopback(true), p.SetMulticastTTL(255), p.SetTTL(255))
		s.source = (&ipv4.ControlMessage{Src: own.AsSlice(), IfIndex: l.ifi.Index}).Marshal()
	} else {
		p := ipv6.NewPacketConn(c)
		err = errors.Join(p.SetMulticastInterface(l.ifi), p.SetMulticastLoopback(true), p.SetMulticastHopLimit(255), p.SetHopLimit(255))
		s.source = (&ipv6.ControlMessage{Src: own.AsSlice(), IfIndex: l.ifi.Index}).Marshal()
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return s, nil
}

// send sends a message from the first of our addresses on the link.
func (s *socket) send(b []byte, to netip.AddrPort) error {
	_, _, err := s.WriteMsgUDPAddrPort(b, s.source, to)
	return err
}
