package lan

import (
	"bytes"
	"net"
	"net/netip"
	"slices"
)

// A link is a network to which this machine is connected, for one address family.
type link struct {
	ifi  *net.Interface
	nets []netip.Prefix // our addresses there, with their subnets
	own  []netip.Addr   // those at which this node can be reached; the first is the source of messages
}

// maxLinks limits the sockets and goroutines on machines with hundreds of containers.
const maxLinks = 64

// findLinks returns the links on which a listener bound to listen can be reached. If interfaces is
// not empty, only those are considered.
func findLinks(listen netip.Addr, interfaces []string) (all []*link, err error) {
	found, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	for _, ifi := range found {
		usable := ifi.Flags&net.FlagUp != 0 && ifi.Flags&(net.FlagMulticast|net.FlagLoopback) != 0
		selected := len(interfaces) == 0 || slices.Contains(interfaces, ifi.Name)
		if !usable || !selected {
			continue
		}
		addrs, err := ifi.Addrs()
		if err != nil {
			continue // the interface was removed in the meantime
		}
		for _, supports := range []func(netip.Addr) bool{netip.Addr.Is4, netip.Addr.Is6} {
			if l := newLink(&ifi, addrs, supports, listen); len(l.own) > 0 {
				all = append(all, l)
			}
		}
	}
	return firstLinks(all), nil
}

// firstLinks returns at most maxLinks. The first to be left out are those with only link-local
// addresses, such as the interfaces that connect containers to a bridge, which is a link itself.
func firstLinks(all []*link) []*link {
	slices.SortStableFunc(all, func(a, b *link) int { return rank(a.linkLocal()) - rank(b.linkLocal()) })
	return all[:min(len(all), maxLinks)]
}

// rank returns the key by which to sort what has a property behind the rest.
func rank(property bool) int {
	if property {
		return 1
	}
	return 0
}

func newLink(ifi *net.Interface, addrs []net.Addr, supports func(netip.Addr) bool, listen netip.Addr) *link {
	l := &link{ifi: ifi}
	for _, a := range addrs {
		p, err := netip.ParsePrefix(a.String())
		if err != nil || !supports(p.Addr()) {
			continue
		}
		l.nets = append(l.nets, p)
		if accepts(listen, p.Addr()) && p.Addr() != netip.IPv6Loopback() { // which has no multicast
			l.own = append(l.own, p.Addr())
		}
	}
	// All machines on the link can reach a link-local IPv6 address, but only few an IPv4 one.
	slices.SortStableFunc(l.own, func(a, b netip.Addr) int {
		return rank(a.IsLinkLocalUnicast() != a.Is6()) - rank(b.IsLinkLocalUnicast() != b.Is6())
	})
	return l
}

// accepts reports whether a listener bound to listen accepts connections to our address a. The zero
// Addr counts as all addresses.
func accepts(listen, a netip.Addr) bool {
	switch {
	case !listen.IsValid() || listen == netip.IPv6Unspecified():
		return true
	case listen == netip.IPv4Unspecified():
		return a.Is4()
	}
	return listen == a
}

// linkLocal reports whether this node has only link-local addresses there.
func (l *link) linkLocal() bool {
	return !slices.ContainsFunc(l.own, func(a netip.Addr) bool { return !a.IsLinkLocalUnicast() })
}

// trusts reports whether to accept a message from a: from a machine on the link or, because some
// routers that repeat messages keep the source address, from a private network.
func (l *link) trusts(a netip.Addr) bool {
	if a.Zone() != "" {
		return a.Zone() == l.ifi.Name
	}
	return a.IsPrivate() || slices.ContainsFunc(l.nets, func(p netip.Prefix) bool { return p.Contains(a) })
}

// equal reports whether nothing has changed. A new interface may have the index and the name of one
// that was removed, but it has lost the membership in the multicast group.
func (l *link) equal(m *link) bool {
	return l.ifi.Index == m.ifi.Index && l.ifi.Name == m.ifi.Name && bytes.Equal(l.ifi.HardwareAddr, m.ifi.HardwareAddr) &&
		slices.Equal(l.nets, m.nets) && slices.Equal(l.own, m.own)
}
