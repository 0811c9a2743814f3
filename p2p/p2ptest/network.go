package p2ptest

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"kith/node"
)

// A Network connects hosts. The zero Network has no delay and loses nothing. Its fields are read
// when the first Transport is created; then use the Set methods. Call Close at the end.
//
// Messages behave as on TCP. They stay in order, and a lost frame arrives 200 ms later, or after
// repeated losses 600 ms, 1.4 s, 3 s or 6.2 s. After the sixth loss the session fails with a network
// error. A session that receives nothing fails after 7 s, and so does a dial. While a peer's
// protocol has not read 256 KiB, WriteMsg waits; other protocols are not affected.
//
// All methods are safe for concurrent use.
type Network struct {
	// Seed determines all random decisions.
	Seed uint64
	// Delay is the minimum time in one direction, and Jitter the maximum that is added to it.
	Delay, Jitter time.Duration
	// Loss is the fraction of lost frames, datagrams and dials, from 0 to 1.
	Loss float64
	// Reorder is the fraction of datagrams that arrive at least 1 ms late, so that later ones
	// overtake them, as Jitter may do too. Duplicate is the fraction that arrive twice.
	Reorder, Duplicate float64
	// Bandwidth is how many bytes per second one direction of a session carries; 0 is unlimited.
	// Messages are not divided, so large ones delay those behind them.
	Bandwidth int
	// NoDirect and NoDatagrams are the initial values of the Transport's fields.
	NoDirect, NoDatagrams bool
	// Relay makes a second network, whose Transports are for p2p.Server.Relay: its sessions report
	// that they run through this node, they have no addresses, and a node is dialled by its ID.
	Relay node.ID

	mu          sync.Mutex // protects the fields below; locked before that of a link
	initialized bool
	closed      bool
	cond        conditions // of new hosts
	noUDP       bool       // SetDatagrams(false)
	transports  []*Transport
	hosts       map[string]*host
	byAddr      map[netip.Addr]*host
	aliases     map[string][]string
	conns       map[*conn]struct{}
	blocked     map[[2]string]bool // from, to
	groups      map[string]int     // of Partition; nil if there is none
}

func (n *Network) initLocked() {
	if n.initialized {
		return
	}
	n.initialized = true
	n.cond = conditions{n.Delay, n.Jitter, n.Loss, n.Reorder, n.Duplicate, n.Bandwidth}
	n.hosts = make(map[string]*host)
	n.byAddr = make(map[netip.Addr]*host)
	n.aliases = make(map[string][]string)
	n.conns = make(map[*conn]struct{})
	n.blocked = make(map[[2]string]bool)
}

// Close closes all sessions and listeners and waits for their goroutines. The network cannot be used
// again.
func (n *Network) Close() error {
	n.mu.Lock()
	n.initLocked()
	n.closed = true
	transports, conns := n.transports, n.connsLocked()
	n.mu.Unlock()
	for _, t := range transports {
		t.stop(errNetworkClosed)
	}
	for _, c := range conns {
		for _, s := range c.ends {
			s.end(errNetworkClosed, nil, true)
			s.loops.Wait()
		}
	}
	return nil
}

// Transport returns the process on the named host, the same one until Kill or Crash stops it. The
// name is an IP address or anything that can precede the colon in an address. The host's ID and
// address depend only on the name; if two names would have the same address, the later host gets
// the next one.
func (n *Network) Transport(name string) *Transport {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.initLocked()
	h := n.hostLocked(name)
	if h.current != nil {
		return h.current
	}
	t := &Transport{NoDirect: n.NoDirect, NoDatagrams: n.NoDatagrams, net: n, host: h, key: Key(name)}
	t.ctx, t.stop = context.WithCancelCause(context.Background())
	if n.closed {
		t.stop(errNetworkClosed)
	}
	h.current, h.crashed = t, false
	n.transports = append(n.transports, t)
	return t
}

// Addr returns the address of a host.
func (n *Network) Addr(name string) netip.Addr {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.initLocked()
	return n.hostLocked(name).addr
}

// Alias makes a name resolve to the given hosts, like an entry in the DNS. A dial tries them in
// order. Without hosts it removes the name.
func (n *Network) Alias(name string, hosts ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.initLocked()
	delete(n.aliases, name)
	if len(hosts) > 0 {
		n.aliases[name] = append([]string(nil), hosts...)
	}
}

// Ports from firstPort on are assigned if the caller does not choose one.
const firstPort = 49152

// A host outlives the processes that run on it. Its fields are protected by Network.mu.
type host struct {
	name     string
	addr     netip.Addr
	cond     conditions
	current  *Transport // nil if no process runs
	crashed  bool       // Crash has stopped the last process, and no new one runs
	ports    map[uint16]*listener
	nextPort uint16
	dials    map[netip.AddrPort]int // number of dials from this host to each address
}

func (n *Network) hostLocked(name string) *host {
	if h := n.hosts[name]; h != nil {
		return h
	}
	addr, err := netip.ParseAddr(name)
	if err != nil {
		if name == "" || strings.ContainsAny(name, ":/[]@, ") {
			panic("p2ptest: invalid host name " + strconv.Quote(name))
		}
		addr = addrOf(name)
		for n.byAddr[addr] != nil || !usable(addr) {
			addr = addr.Next()
		}
	}
	h := &host{
		name: name, addr: addr, cond: n.cond, nextPort: firstPort,
		ports: make(map[uint16]*listener), dials: make(map[netip.AddrPort]int),
	}
	n.hosts[name], n.byAddr[addr] = h, h
	return h
}

// addrOf returns an address in 10.0.0.0/9. The other half of 10.0.0.0/8 is never assigned, so tests
// can use it for hosts that do not exist.
func addrOf(name string) netip.Addr {
	sum := sha256.Sum256([]byte(name))
	return netip.AddrFrom4([4]byte{10, sum[0] & 0x7f, sum[1], sum[2]})
}

func usable(addr netip.Addr) bool {
	last := addr.As4()[3]
	return last != 0 && last != 255
}

func (h *host) freePortLocked() uint16 {
	for {
		p := h.nextPort
		if h.nextPort++; h.nextPort == 0 {
			h.nextPort = firstPort
		}
		if h.ports[p] == nil {
			return p
		}
	}
}

func (h *host) stopLocked() {
	if h.current != nil {
		h.crashed = h.current.crashed
	}
	h.current = nil
	clear(h.ports)
}

func (h *host) checkListen(name string) error {
	addr, err := netip.ParseAddr(name)
	switch {
	case name == "" || name == h.name || name == "localhost":
		return nil
	case err == nil && (addr == h.addr || addr.IsUnspecified() || addr.IsLoopback()):
		return nil
	}
	return syscall.EADDRNOTAVAIL
}

func (n *Network) lookUp(from *host, hostport string) ([]netip.AddrPort, error) {
	name, port, err := splitHostPort(hostport)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	names := []string{name}
	if hosts := n.aliases[name]; hosts != nil {
		names = hosts
	}
	var found []netip.AddrPort
	for _, name := range names {
		addr, err := netip.ParseAddr(name)
		switch h := n.hosts[name]; {
		case h != nil:
			addr = h.addr
		case name == "localhost" || (err == nil && addr.IsLoopback()):
			addr = from.addr
		case err != nil:
			continue
		}
		found = append(found, netip.AddrPortFrom(addr.Unmap(), port))
	}
	if len(found) == 0 {
		return nil, &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
	}
	return found, nil
}

// relayPort is the port of all listeners of a network with Relay.
const relayPort = 1

// hostsOf returns the addresses at which nd is dialled.
func (n *Network) hostsOf(nd *node.Node) []string {
	if n.Relay.IsZero() {
		return nd.Hosts
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for name := range n.hosts {
		if ID(name) == nd.ID {
			return []string{net.JoinHostPort(name, strconv.Itoa(relayPort))}
		}
	}
	return nil
}

func splitHostPort(hostport string) (string, uint16, error) {
	name, text, err := net.SplitHostPort(hostport)
	if err != nil {
		return "", 0, err
	}
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("port %q is not a number from 0 to 65535", text)
	}
	return name, uint16(port), nil
}

// The order is the same in every run.
func (n *Network) connsLocked() []*conn {
	return slices.SortedFunc(maps.Keys(n.conns), func(c, d *conn) int {
		return cmp.Or(cmp.Compare(c.from.host.name, d.from.host.name),
			cmp.Compare(c.to.host.name, d.to.host.name), cmp.Compare(c.number, d.number))
	})
}

func (n *Network) updateLinksLocked() {
	for _, c := range n.connsLocked() {
		for _, s := range c.ends {
			s.in.update(n.conditionsLocked(s.peer.t, s.t), n.blockedLocked(s.peer.t, s.t))
			s.updateSilence()
		}
	}
}

func (n *Network) conditionsLocked(from, to *Transport) conditions {
	return from.host.cond.worst(to.host.cond)
}

func (n *Network) endEnded(c *conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if c.live--; c.live == 0 {
		delete(n.conns, c)
	}
}
