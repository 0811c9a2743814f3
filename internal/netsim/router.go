package netsim

import (
	"cmp"
	"context"
	"net/netip"
	"time"
)

// A Router is a home router in a Net. Machines behind it reach the outside with its address, and
// each other directly. Terms of RFC 4787: a router has endpoint-independent mapping if it uses one
// outside port for all peers, and its filtering decides which packets it lets in.
type Router struct {
	addr netip.Addr
	Kind NATKind
	// Refuses: it answers packets that it does not let in. Others drop them silently.
	Refuses bool
	forward map[uint16]*Machine // TCP and UDP ports
	// UDPTimeout is how long after its last packet to a peer it lets that peer in. 0 means forever.
	UDPTimeout time.Duration

	// Protected by Net.mu.
	last uint16 // the last outside port that was assigned
	out  map[natFlow]uint16
	in   map[uint16]*natPort
}

// A NATKind is how a router maps and filters UDP.
type NATKind int

const (
	FullCone       NATKind = iota // one port for all peers, which lets in everyone
	PortRestricted                // one port for all peers, which lets in those that were contacted
	Symmetric                     // another port for each peer
	NoUDP                         // TCP only
)

type natFlow struct {
	inside netip.AddrPort
	peer   netip.AddrPort // zero if one port is used for all
}

type natPort struct {
	inside    netip.AddrPort
	contacted map[netip.AddrPort]time.Time
}

func (r *Router) letsIn(p *natPort, from netip.AddrPort) bool {
	at, contacted := p.contacted[from]
	expired := r.UDPTimeout > 0 && time.Since(at) > r.UDPTimeout
	return r.Kind == FullCone || (contacted && !expired)
}

// Route adds a router to the network.
func (f *Net) Route(addr string, kind NATKind) *Router {
	f.mu.Lock()
	defer f.mu.Unlock()
	r := &Router{addr: netip.MustParseAddr(addr), Kind: kind, last: 50000, out: make(map[natFlow]uint16), in: make(map[uint16]*natPort)}
	if f.routers == nil {
		f.routers = make(map[netip.Addr]*Router)
	}
	f.routers[r.addr] = r
	return r
}

// PlaceBehind connects a machine to the network through a router; nil means directly.
func (m *Machine) PlaceBehind(r *Router) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.Router = r
}

// leave returns the source address of a UDP packet as the peer sees it, or false if the packet does
// not get out.
func (m *Machine) leave(from, to netip.AddrPort) (netip.AddrPort, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := m.Router
	if r == nil || (m.machines[to.Addr()] != nil && m.machines[to.Addr()].Router == r) {
		return from, true
	}
	if r.Kind == NoUDP {
		return from, false
	}
	flow := natFlow{inside: from}
	if r.Kind == Symmetric {
		flow.peer = to
	}
	port, ok := r.out[flow]
	if !ok {
		port = from.Port() // most routers keep the port if it is free
		if r.Kind == Symmetric || r.in[port] != nil {
			r.last++
			port = r.last
		}
		r.out[flow] = port
		r.in[port] = &natPort{from, make(map[netip.AddrPort]time.Time)}
	}
	r.in[port].contacted[to] = time.Now()
	return netip.AddrPortFrom(r.addr, port), true
}

// enter returns the machine and the port that a packet to the address reaches. refused means that
// the sender is notified that the port is closed.
func (f *Net) enter(from *Machine, seenAs, to netip.AddrPort, udp bool) (m *Machine, port uint16, refused bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if r := f.routers[to.Addr()]; r != nil {
		if m := r.forward[to.Port()]; m != nil {
			return m, to.Port(), false
		}
		if p := r.in[to.Port()]; udp && p != nil && f.machines[p.inside.Addr()].Router == r && r.letsIn(p, seenAs) {
			return f.machines[p.inside.Addr()], p.inside.Port(), false
		}
		return nil, 0, r.Refuses
	}
	m = f.machines[to.Addr()]
	if m == nil || (m.Router != nil && m.Router != from.Router) {
		return nil, 0, false // private addresses are not routed
	}
	return m, to.Port(), false
}

// outsideAddr returns the source address of a TCP connection as the peer sees it.
func (m *Machine) outsideAddr(from netip.AddrPort, peer *Machine) netip.AddrPort {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.Router == nil || peer.Router == m.Router {
		return from
	}
	m.Router.last++
	return netip.AddrPortFrom(m.Router.addr, m.Router.last)
}

// Renumber gives a router another outside address. Peers reset the TCP connections through it when they
// receive the next packet.
func (f *Net) Renumber(r *Router, addr string) {
	f.Forget(r)
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.routers, r.addr)
	r.addr = netip.MustParseAddr(addr)
	f.routers[r.addr] = r
	for _, m := range f.machines {
		for c := range m.open {
			if m.Router == r && c.peer.Router != r {
				c.in.cut.Store(true)
				c.out.cut.Store(true)
				c.resets.Store(true)
			}
		}
	}
}

// Roam connects a machine to another router. No packet of its TCP connections passes any more. It keeps
// the address that identifies it in the Net, but Source returns the new one.
func (m *Machine) Roam(r *Router, addr string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.Router, m.roamed = r, netip.MustParseAddr(addr)
	for c := range m.open {
		c.in.cut.Store(true)
		c.out.cut.Store(true)
	}
}

// SetSource changes the address that Source returns, without disturbing any connection.
func (m *Machine) SetSource(addr netip.Addr) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.roamed = addr
}

// Source is the optional method of mtls.Network.
func (m *Machine) Source(context.Context, netip.AddrPort) netip.Addr {
	m.mu.Lock()
	defer m.mu.Unlock()
	return cmp.Or(m.roamed, m.Addr)
}

// StopFiltering makes a router let in everyone. A symmetric one stays as it is, because its mappings would break.
func (f *Net) StopFiltering(r *Router) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if r.Kind != Symmetric {
		r.Kind = FullCone
	}
}

// Forget removes the mappings of a router, as a restart does.
func (f *Net) Forget(r *Router) {
	f.mu.Lock()
	defer f.mu.Unlock()
	clear(r.out)
	clear(r.in)
	r.last += 1000
}
