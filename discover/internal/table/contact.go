package table

import (
	"encoding/binary"
	"math/bits"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"kith/crypto"
	"kith/node"
)

// A Contact is a node and the address at which it receives packets.
type Contact struct {
	ID  node.ID
	Key *crypto.PublicKey
	// Addr is the UDP address. An IPv4 address is never mapped to IPv6.
	Addr netip.AddrPort
	// TCP is the port for connections, or 0 if unknown.
	TCP uint16
	// Record is the node's record, or nil if unknown.
	Record *node.Record
}

// FromRecord returns the Contact in a record, with the first UDP address that may accepts, or
// false.
func FromRecord(r *node.Record, may func(netip.AddrPort) bool) (Contact, bool) {
	all := r.UDP()
	i := slices.IndexFunc(all, may)
	if i < 0 {
		return Contact{}, false
	}
	c := Contact{ID: node.V4ID(r.Key()), Key: r.Key(), Addr: all[i], Record: r}
	c.TCP = c.recordedTCP()
	return c, true
}

// recordedTCP returns the TCP port in the record for the address family of Addr.
func (c *Contact) recordedTCP() uint16 {
	for _, a := range c.Record.TCP() {
		if a.Addr().Is4() == c.Addr.Addr().Is4() {
			return a.Port()
		}
	}
	return 0
}

// Learn sets Record to r if r belongs to the node and is newer.
func (c *Contact) Learn(r *node.Record) {
	if r == nil || !r.Signed() || *r.Key() != *c.Key || (c.Record != nil && c.Record.Seq() >= r.Seq()) {
		return
	}
	c.Record = r
	here := func(a netip.AddrPort) bool { return a.Addr() == c.Addr.Addr() }
	// A record with neither a port nor this address comes from a node that does not know its own
	// address yet, so keep the port.
	if tcp := c.recordedTCP(); tcp != 0 || slices.ContainsFunc(r.UDP(), here) {
		c.TCP = tcp
	}
}

// Node returns the contact as a node.Node. The address from which the node has answered comes
// first, followed by those in its record, except implausible ones, so that a peer cannot make us
// dial hosts in our own network.
func (c *Contact) Node() *node.Node {
	n := node.NewV4(c.Key, net.JoinHostPort(c.Addr.Addr().String(), strconv.Itoa(int(c.TCP))))
	n.Record = c.Record
	if c.TCP != c.Addr.Port() {
		n.UDP = c.Addr.Port()
	}
	if c.Record == nil {
		return n
	}
	for _, a := range c.Record.TCP() {
		if host := a.String(); Plausible(c.Addr.Addr(), a) && !slices.Contains(n.Hosts, host) {
			n.Hosts = append(n.Hosts, host)
		}
	}
	return n
}

// Distance returns the distance between two IDs in bits: 0 if they are equal, 256 if their first
// bits differ.
func Distance(a, b node.ID) int {
	for i := range a {
		if x := a[i] ^ b[i]; x != 0 {
			return 8*(len(a)-i) - bits.LeadingZeros8(x)
		}
	}
	return 0
}

func nearer(target, a, b *node.ID) bool {
	for i := range target {
		if a[i] != b[i] {
			return a[i]^target[i] < b[i]^target[i]
		}
	}
	return false
}

// Sort sorts contacts by their distance from the target and removes duplicates, in place.
func Sort(all []Contact, target node.ID) []Contact {
	slices.SortStableFunc(all, func(a, b Contact) int {
		switch {
		case nearer(&target, &a.ID, &b.ID):
			return -1
		case a.ID == b.ID:
			return 0
		}
		return 1
	})
	return slices.CompactFunc(all, func(a, b Contact) bool { return a.ID == b.ID })
}

// A network is a range of addresses that a single person can easily control: a /24 of IPv4 or a /48
// of IPv6. The number of nodes in each is limited, so that an attacker cannot fill a table. Zero
// stands for all local networks, which have no limit: many honest nodes can be close together
// there.
type network uint64

func networkOf(a netip.Addr) network {
	switch {
	case local(a):
		return 0
	case a.Is4():
		b := a.As4()
		return 1<<63 | network(binary.BigEndian.Uint32(b[:])>>8)
	}
	b := a.As16()
	return 1<<62 | network(binary.BigEndian.Uint64(b[:])>>16)
}

func local(a netip.Addr) bool { return a.IsLoopback() || a.IsPrivate() || a.IsLinkLocalUnicast() }

// labNetwork is reserved for tests of networks (RFC 2544). Nodes inside it may report each other.
var labNetwork = netip.MustParsePrefix("198.18.0.0/15")

// reservedNetworks are reserved for documentation, benchmarks and future use. The unspecified
// address and multicast are checked separately.
var reservedNetworks = [...]netip.Prefix{
	netip.MustParsePrefix("0.0.0.0/8"),
	netip.MustParsePrefix("192.0.0.0/24"),
	netip.MustParsePrefix("192.0.2.0/24"),
	labNetwork,
	netip.MustParsePrefix("198.51.100.0/24"),
	netip.MustParsePrefix("203.0.113.0/24"),
	netip.MustParsePrefix("240.0.0.0/4"),
	netip.MustParsePrefix("64:ff9b::/96"), // translated IPv4 addresses, which may be private ones
	netip.MustParsePrefix("64:ff9b:1::/48"),
	netip.MustParsePrefix("100::/64"),
	netip.MustParsePrefix("2001:db8::/32"),
	netip.MustParsePrefix("fec0::/10"),
}

// lowPort is the highest port that is reserved for other services, to which an attacker may want us
// to send packets.
const lowPort = 1024

// Plausible reports whether the node by may report a node at address a to us, or we to it. Local
// addresses are accepted only from local nodes, and loopback addresses only from this machine.
func Plausible(by netip.Addr, a netip.AddrPort) bool {
	ip := a.Addr()
	switch {
	case !ip.IsValid() || ip.Is4In6() || ip.Zone() != "" || a.Port() <= lowPort:
		return false
	case ip.IsUnspecified() || ip.IsMulticast():
		return false
	case ip.IsLoopback():
		return by.IsLoopback()
	case !node.Public(ip):
		return !node.Public(by)
	}
	for _, p := range reservedNetworks {
		if p.Contains(ip) {
			return p == labNetwork && p.Contains(by)
		}
	}
	return true
}
