package cluster_test

import (
	"cmp"
	"context"
	"net/netip"
	"time"
)

// A simRouter is a home router in a simNet. Machines behind it reach the outside with its address, and
// each other directly. Terms of RFC 4787: a router has endpoint-independent mapping if it uses one
// outside port for all peers, and its filtering decides which packets it lets in.
type simRouter struct {
	addr netip.Addr
	kind natKind
	// refuses: it answers packets that it does not let in. Others drop them silently.
	refuses bool
	forward map[uint16]*machine // TCP and UDP ports
	// udpTimeout is how long after its last packet to a peer it lets that peer in. 0 means forever.
	udpTimeout time.Duration

	// Protected by simNet.mu.
	last uint16 // the last outside port that was assigned
	out  map[natFlow]uint16
	in   map[uint16]*natPort
}

type natKind int

const (
	fullCone       natKind = iota // one port for all peers, which lets in everyone
	portRestricted                // one port for all peers, which lets in those that were contacted
	symmetric                     // another port for each peer
	noUDP                         // TCP only
)

type natFlow struct {
	inside netip.AddrPort
	peer   netip.AddrPort // zero if one port is used for all
}

type natPort struct {
	inside    netip.AddrPort
	contacted map[netip.AddrPort]time.Time
}

func (r *simRouter) letsIn(p *natPort, from netip.AddrPort) bool {
	at, contacted := p.contacted[from]
	expired := r.udpTimeout > 0 && time.Since(at) > r.udpTimeout
	return r.kind == fullCone || (contacted && !expired)
}

// route adds a router to the network.
func (f *simNet) route(addr string, kind natKind) *simRouter {
	f.mu.Lock()
	defer f.mu.Unlock()
	r := &simRouter{addr: netip.MustParseAddr(addr), kind: kind, last: 50000, out: make(map[natFlow]uint16), in: make(map[uint16]*natPort)}
	if f.routers == nil {
		f.routers = make(map[netip.Addr]*simRouter)
	}
	f.routers[r.addr] = r
	return r
}

// placeBehind connects a machine to the network through a router; nil means directly.
func (m *machine) placeBehind(r *simRouter) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.router = r
}

// leave returns the source address of a UDP packet as the peer sees it, or false if the packet does
// not get out.
func (m *machine) leave(from, to netip.AddrPort) (netip.AddrPort, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := m.router
	if r == nil || m.machines[to.Addr()] != nil && m.machines[to.Addr()].router == r {
		return from, true
	}
	if r.kind == noUDP {
		return from, false
	}
	flow := natFlow{inside: from}
	if r.kind == symmetric {
		flow.peer = to
	}
	port, ok := r.out[flow]
	if !ok {
		port = from.Port() // most routers keep the port if it is free
		if r.kind == symmetric || r.in[port] != nil {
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
func (f *simNet) enter(from *machine, seenAs, to netip.AddrPort, udp bool) (m *machine, port uint16, refused bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if r := f.routers[to.Addr()]; r != nil {
		if m := r.forward[to.Port()]; m != nil {
			return m, to.Port(), false
		}
		if p := r.in[to.Port()]; udp && p != nil && f.machines[p.inside.Addr()].router == r && r.letsIn(p, seenAs) {
			return f.machines[p.inside.Addr()], p.inside.Port(), false
		}
		return nil, 0, r.refuses
	}
	m = f.machines[to.Addr()]
	if m == nil || m.router != nil && m.router != from.router {
		return nil, 0, false // private addresses are not routed
	}
	return m, to.Port(), false
}

// outsideAddr returns the source address of a TCP connection as the peer sees it.
func (m *machine) outsideAddr(from netip.AddrPort, peer *machine) netip.AddrPort {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.router == nil || peer.router == m.router {
		return from
	}
	m.router.last++
	return netip.AddrPortFrom(m.router.addr, m.router.last)
}

// renumber gives a router another outside address. Peers reset the TCP connections through it when they
// receive the next packet.
func (f *simNet) renumber(r *simRouter, addr string) {
	f.forget(r)
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.routers, r.addr)
	r.addr = netip.MustParseAddr(addr)
	f.routers[r.addr] = r
	for _, m := range f.machines {
		for c := range m.open {
			if m.router == r && c.peer.router != r {
				c.in.cut.Store(true)
				c.out.cut.Store(true)
				c.resets.Store(true)
			}
		}
	}
}

// roam connects a machine to another router. No packet of its TCP connections passes any more. It keeps
// the address that identifies it in the simNet, but Source returns the new one.
func (m *machine) roam(r *simRouter, addr string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.router, m.roamed = r, netip.MustParseAddr(addr)
	for c := range m.open {
		c.in.cut.Store(true)
		c.out.cut.Store(true)
	}
}

// Source is the optional method of mtls.Network.
func (m *machine) Source(context.Context, netip.AddrPort) netip.Addr {
	m.mu.Lock()
	defer m.mu.Unlock()
	return cmp.Or(m.roamed, m.addr)
}

// forget removes the mappings of a router, as a restart does.
func (f *simNet) forget(r *simRouter) {
	f.mu.Lock()
	defer f.mu.Unlock()
	clear(r.out)
	clear(r.in)
	r.last += 1000
}
