package traversal

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"slices"
	"syscall"

	"kith/gossip"
	"kith/internal/dialrace"
	"kith/internal/sockerr"
	"kith/internal/traversal/internal/selfaddr"
	"kith/p2p"
)

// NoDirect returns why there is no direct session with a relayed peer, as a clause for people. It is empty
// if no cause is known yet.
func (a *Agent) NoDirect(peer *p2p.Peer) string {
	return noDirectPath(a.natInfo(), a.member(peer.ID()), peer.DirectErr())
}

// A natInfo is what this node knows about its own network.
type natInfo struct {
	gossip.Reach
	hosts []string // that it publishes
	own   []string // those of this machine, not of its router
}

func (a *Agent) natInfo() *natInfo {
	self := a.member(a.Self)
	info := &natInfo{Reach: self.Reach, hosts: self.Addresses}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, addr := range a.observed.Own() {
		info.own = append(info.own, addr.String())
	}
	return info
}

// noDirectPath prefers a cause in the networks of the two nodes to the error of the last dial, which is
// often just a timeout.
func noDirectPath(self *natInfo, member *gossip.Member, err error) string {
	why := cannotPunch(self, member)
	switch {
	case why != "":
		return why
	case !shareFamily(self.hosts, member.Addresses):
		return "one of the two has only IPv4, the other only IPv6"
	case member.Reach.PortPerPeer:
		return "its router uses a different port for each peer"
	case self.PortPerPeer:
		return "the router of this node uses a different port for each peer"
	case err != nil:
		return dialText(err)
	}
	return ""
}

// dialText replaces the error of a dial in which no address has answered by what that means.
func dialText(err error) string {
	if !isUnanswered(err) {
		return err.Error()
	}
	return "the routers let no packets through"
}

// isUnanswered reports whether every attempt of a dial has timed out or has found a closed port.
func isUnanswered(err error) bool {
	if t, ok := err.(net.Error); ok && t.Timeout() {
		return true
	}
	if all, ok := err.(interface{ Unwrap() []error }); ok {
		return !slices.ContainsFunc(all.Unwrap(), func(err error) bool { return err != nil && !isUnanswered(err) })
	}
	if inner := errors.Unwrap(err); inner != nil {
		return isUnanswered(inner)
	}
	return err == p2p.ErrBackOff || sockerr.Is(err, syscall.ECONNREFUSED) || err == dialrace.ErrRefused || err == dialrace.ErrNoAnswer
}

// cannotPunch returns why no hole can be punched between two members that others cannot dial, if that is
// certain. Members on the same network may still reach each other there.
func cannotPunch(self *natInfo, member *gossip.Member) string {
	switch {
	case len(self.Relays) == 0 || shareNetwork(self.own, member.Addresses):
		return ""
	case member.Reach.NoUDP:
		return "its network lets no UDP out"
	case self.NoUDP:
		return "the network of this node lets no UDP out"
	case self.PortPerPeer && member.Reach.PortPerPeer:
		return "the routers of both use a different port for each peer"
	}
	return ""
}

// shareNetwork reports whether both lists have an address in the same /24 of IPv4 or /64 of IPv6, the
// usual sizes of local networks.
func shareNetwork(a, b []string) bool {
	networks := make(map[netip.Prefix]bool)
	for _, h := range a {
		if p := networkOf(h); p.IsValid() {
			networks[p] = true
		}
	}
	return slices.ContainsFunc(b, func(h string) bool { return networks[networkOf(h)] })
}

// networkOf returns an invalid Prefix for a name.
func networkOf(host string) netip.Prefix {
	at, err := netip.ParseAddrPort(host)
	if err != nil {
		return netip.Prefix{}
	}
	return selfaddr.LocalNetwork(at.Addr())
}

// shareFamily reports whether both lists have an IPv4 or both an IPv6 address. An empty list and names
// may stand for either.
func shareFamily(a, b []string) bool {
	families := func(hosts []string) (v4, v6 bool) {
		for _, h := range hosts {
			at, err := netip.ParseAddrPort(h)
			v4 = v4 || err != nil || at.Addr().Is4()
			v6 = v6 || err != nil || at.Addr().Is6()
		}
		return cmp.Or(v4, len(hosts) == 0), cmp.Or(v6, len(hosts) == 0)
	}
	a4, a6 := families(a)
	b4, b6 := families(b)
	return (a4 && b4) || (a6 && b6)
}
