// Package selfaddr determines from the sessions of a node at which addresses others reach it, and whether they can dial
// it. It does no I/O, and has no clock and no lock. Package traversal fills the [Table] and publishes the results.
package selfaddr

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"kith/node"
	"kith/p2p"
)

const (
	// minObservers members must see an address before it is advertised, because one could send the
	// others to an address of its choice. Behind a router there may be only one member outside: see
	// Table.Trust.
	minObservers = 2
	// maxOwn and maxOutside limit the addresses of this machine, and those at which members outside
	// see it. A record can have maxHosts.
	maxOwn     = 3
	maxOutside = 2
	maxHosts   = 8
	// observationTTL is for how long an observation counts after its session was closed.
	observationTTL = 10 * time.Minute
	// maxObservations bounds memory. The oldest observation is evicted, if possible one that is not believed.
	maxObservations = 256
)

// A Table determines at which addresses other members reach this node. It has no clock:
// callers pass the current time.
//
// Members on the same network dial the addresses of this machine, others the outside address of its
// router, so both are advertised. node.Local (node/observed.go) has stricter rules because any node
// can join an open network. Here the observers have certificates, or are configured relays.
type Table struct {
	Listening netip.AddrPort   // of the listener; may be set after the first observations
	mapped    []netip.AddrPort // external addresses that a router forwards to the listener
	trusted   map[node.ID]bool // members whose report needs no confirmation
	dialled   []dialledAddr    // addresses of this machine to which others have connected over TCP
	all       []*Observation
	last      SessionID

	OnlyTrusted bool // only the reports of trusted members count
	Advertised  bool // the addresses of this node are configured
}

// A SessionID numbers the sessions of a Table.
type SessionID uint64

// A dialledAddr is an address of this machine to which other nodes can connect.
type dialledAddr struct {
	addr         netip.Addr
	elsewhere    bool      // nodes outside of its network can
	fromInternet bool      // nodes at public addresses of other sites can
	during       SessionID // the latest session when one has last connected
}

// throughWebServer reports whether others have dialled a URL, which works whatever addresses this machine has.
func (d dialledAddr) throughWebServer() bool { return !d.addr.IsValid() }

// An Observation is how the latest direct session with one member shows this node.
type Observation struct {
	By      node.ID
	Session SessionID
	Seen    netip.AddrPort // as that member sees it; port 0 means that of the listener
	UDP     netip.AddrPort // the same for this node's UDP port, if the member has reported it
	Local   netip.Addr     // of the session
	Remote  netip.Addr     // the same of the member
	Dialled bool           // by this node
	TCP     bool
	Ended   time.Time // zero during the session
	Broken  bool      // the network has ended it

	calledBack bool // a TCP connection has arrived from remote at local during the session

	Source  netip.Addr // from which the system sends to remote, when it was last asked; zero: no route
	Listed  bool       // the member's record has remote
	doubted bool       // this node may have moved since, so the addresses do not count

	probe *Observation // how the member sees this node in the other family; may be nil

	// These are nil after the session, because they keep 65 kB of buffers.
	Peer      *p2p.Peer
	Datagrams p2p.Datagrams // of the session; nil if it has none
}

// Contradict compares a new session with the last one between the same addresses. If the member now sees
// this node at another address, the router has changed its own, and all observations of the old one are
// doubted. Otherwise they would outvote the new one until observationTTL.
func (o *Table) Contradict(now *Observation) (left netip.Addr, moved bool) {
	i := slices.IndexFunc(o.all, func(ob *Observation) bool {
		return ob.By == now.By && ob.Local == now.Local && ob.Remote == now.Remote && !ob.doubted
	})
	if i < 0 {
		return left, false
	}
	left = o.all[i].Seen.Addr()
	seen := Plain(now.Seen.Addr())
	if !left.IsValid() || !Dialable(seen) || seen == left {
		return left, false
	}
	o.doubt(left)
	return left, true
}

func (o *Table) doubt(seen netip.Addr) {
	for _, ob := range o.all {
		ob.doubted = ob.doubted || ob.Seen.Addr() == seen
	}
}

// SetSource records a new route for the sessions with a local address. They are doubted if it begins at
// another one.
func (o *Table) SetSource(local, source netip.Addr) {
	for _, ob := range o.all {
		if ob.Local == local {
			ob.Source = source
			ob.doubted = ob.doubted || (source.IsValid() && source != local)
		}
	}
}

// Confirm lets an observation count again, because its session still works.
func (o *Table) Confirm(session SessionID) {
	for _, ob := range o.all {
		ob.doubted = ob.doubted && ob.Session != session
	}
}

// Routes returns an observation for each local address that is not doubted: the oldest, so that it is the
// same each time.
func (o *Table) Routes() (list []*Observation) {
	for _, ob := range o.all {
		if !ob.doubted && !slices.ContainsFunc(list, func(l *Observation) bool { return l.Local == ob.Local }) {
			list = append(list, ob)
		}
	}
	return list
}

// Add records a new session with a member. If this node has dialled over TCP, the port that the
// member sees is a temporary one, so only the address counts.
func (o *Table) Add(ob Observation) SessionID {
	o.last++
	ob.Session = o.last
	ob.Local = Plain(ob.Local)
	ob.Remote = Plain(ob.Remote)
	port := ob.Seen.Port()
	if ob.Dialled && ob.TCP {
		port = 0
	}
	ob.Seen = netip.AddrPortFrom(ob.Seen.Addr().Unmap().WithZone(""), port)
	if !Dialable(ob.Seen.Addr()) || !o.Believes(ob.By) {
		ob.Seen = netip.AddrPort{}
	}
	o.all = slices.DeleteFunc(o.all, func(old *Observation) bool { return old.By == ob.By })
	if len(o.all) >= maxObservations {
		i := max(0, slices.IndexFunc(o.all, func(old *Observation) bool { return !o.Believes(old.By) }))
		o.all = slices.Delete(o.all, i, i+1)
	}
	o.all = append(o.all, &ob)
	return ob.Session
}

// maxDialled bounds dialled. The oldest address is evicted.
const maxDialled = 16

// AddDialled records a TCP connection to an address of this machine.
func (o *Table) AddDialled(at, by netip.Addr) {
	at = Plain(at)
	for _, ob := range o.all {
		ob.calledBack = ob.calledBack || (ob.Ended.IsZero() && ob.Local == at && ob.Remote == Plain(by))
	}
	now := dialledAddr{at, !sameNetwork(at, Plain(by)), CrossesInternet(at, Plain(by)), o.last}
	i := slices.IndexFunc(o.dialled, func(d dialledAddr) bool { return d.addr == at })
	if i >= 0 {
		o.dialled[i].elsewhere = o.dialled[i].elsewhere || now.elsewhere
		o.dialled[i].fromInternet = o.dialled[i].fromInternet || now.fromInternet
		o.dialled[i].during = now.during
		return
	}
	if len(o.dialled) >= maxDialled {
		o.dialled = slices.Delete(o.dialled, 0, 1)
	}
	o.dialled = append(o.dialled, now)
}

// End records the end of a session. It has no effect if the member has a newer one.
func (o *Table) End(session SessionID, now time.Time, broken bool) {
	for _, ob := range o.all {
		if ob.Session == session {
			ob.Ended = now
			ob.Broken = broken
			ob.Peer, ob.Datagrams = nil, nil
		}
	}
}

// SetUDP records at which address a member sees this node's UDP port. If the session runs over QUIC and
// began at another address, that one is doubted as in Contradict, and returned.
func (o *Table) SetUDP(by node.ID, at netip.AddrPort) (left netip.Addr) {
	for _, ob := range o.all {
		if ob.By != by || !ob.Ended.IsZero() || !Dialable(at.Addr()) || !o.Believes(by) {
			continue
		}
		ob.UDP = netip.AddrPortFrom(at.Addr().Unmap(), at.Port())
		if !ob.TCP && ob.Seen.IsValid() && ob.Seen.Addr() != Plain(at.Addr()) {
			left = ob.Seen.Addr()
			o.doubt(left)
			ob.Seen = netip.AddrPortFrom(Plain(at.Addr()), at.Port())
			ob.doubted = false
		}
	}
	return left
}

// SetMapped replaces an external address that a router forwards; either may be invalid.
func (o *Table) SetMapped(old, at netip.AddrPort) {
	if i := slices.Index(o.mapped, old); i >= 0 {
		o.mapped = slices.Delete(slices.Clone(o.mapped), i, i+1)
	}
	if at.IsValid() {
		o.mapped = append(o.mapped, at)
	}
}

func (o *Table) expire(now time.Time) {
	o.all = slices.DeleteFunc(o.all, func(ob *Observation) bool { return !ob.Ended.IsZero() && now.Sub(ob.Ended) > observationTTL })
}

// Hosts returns the addresses to advertise: those that a router forwards, those that members outside
// see, and those of this machine. Addresses that work only on one network or machine are last.
func (o *Table) Hosts(now time.Time) []string {
	o.expire(now)
	all := slices.Concat(o.mapped, o.outside(), o.onInternet(), o.Own())
	slices.SortStableFunc(all, func(a, b netip.AddrPort) int { return cmp.Compare(scope(a.Addr()), scope(b.Addr())) })
	var hosts []string
	for _, a := range all {
		if !slices.Contains(hosts, a.String()) {
			hosts = append(hosts, a.String())
		}
	}
	return hosts[:min(len(hosts), maxHosts)]
}

func scope(a netip.Addr) int {
	switch {
	case a.IsLoopback():
		return 2
	case a.IsLinkLocalUnicast():
		return 1
	}
	return 0
}

// Own returns the address of the listener, or if it listens on all addresses of the machine, those
// that sessions use.
func (o *Table) Own() []netip.AddrPort {
	if at := o.Listening; !at.Addr().IsUnspecified() {
		return []netip.AddrPort{at}
	}
	own := o.ranked(func(ob *Observation) netip.AddrPort { return netip.AddrPortFrom(ob.Local, 0) }, 1)
	return own[:min(len(own), maxOwn)]
}

// outside returns the addresses at which enough members see this node, or else the one that a
// trusted member sees. A router that uses a different port for each peer has no useful one.
func (o *Table) outside() []netip.AddrPort {
	all := o.confirmed(func(ob *Observation) netip.AddrPort {
		if ob.UDP.IsValid() {
			return ob.UDP
		}
		return ob.Seen
	}, !o.PortPerPeer())
	return all[:min(len(all), maxOutside)]
}

// confirmed returns the addresses with enough observers, or else, if one may do, the one that a
// trusted member sees.
func (o *Table) confirmed(addr func(*Observation) netip.AddrPort, oneMayDo bool) []netip.AddrPort {
	if o.Listening.Addr().IsLoopback() {
		return nil
	}
	all := o.ranked(addr, minObservers)
	if len(all) > 0 || !oneMayDo {
		return all
	}
	all = o.ranked(func(ob *Observation) netip.AddrPort {
		if !o.trusted[ob.By] {
			return netip.AddrPort{}
		}
		return addr(ob)
	}, 1)
	return all[:min(len(all), 1)]
}

// PortPerPeer reports whether the router uses a different outside port for each peer, so that no
// hole can be punched.
func (o *Table) PortPerPeer() bool {
	ports := make(map[netip.Addr]uint16)
	for _, ob := range o.all {
		if !ob.UDP.IsValid() || !ob.Ended.IsZero() || ob.doubted {
			continue
		}
		if port, ok := ports[ob.UDP.Addr()]; ok && port != ob.UDP.Port() {
			return true
		}
		ports[ob.UDP.Addr()] = ob.UDP.Port()
	}
	return false
}

// Reachable reports whether members elsewhere can dial this node: one has, over TCP, at an address
// outside of this machine's router, or at one of this machine if there is no router. A connection over
// QUIC is no proof, because it may have come through a hole that this node had punched.
func (o *Table) Reachable(now time.Time) bool {
	o.expire(now)
	if slices.ContainsFunc(o.dialled, dialledAddr.throughWebServer) {
		return true
	}
	routers := o.Routers()
	if len(routers) == 0 {
		return slices.ContainsFunc(o.dialled, o.provesReachable)
	}
	return slices.ContainsFunc(o.all, func(ob *Observation) bool {
		return (ob.calledBack || (!ob.Dialled && ob.TCP)) && slices.Contains(routers, ob.Seen.Addr())
	})
}

// provesReachable reports whether the node still uses the address, and whether others than its neighbours
// can dial it there. A firewall may let only these in.
func (o *Table) provesReachable(d dialledAddr) bool {
	var used, live, outside bool
	for _, ob := range o.all {
		if ob.Ended.IsZero() && ob.Local.Is4() == d.addr.Is4() {
			// No session that this node dials uses a floating address. But if one is older than the last connection to
			// that address, the node has not moved since.
			used = used || ob.Local == d.addr || (o.Advertised && ob.Session <= d.during)
			live = true
			outside = outside || !sameNetwork(ob.Local, ob.Remote)
		}
	}
	return (used || !live) && (d.elsewhere || !outside)
}

// Witnesses returns the members with an open session whose dial would show that this node is reachable: those beyond
// its router or on other networks, or its neighbours if it has no others.
func (o *Table) Witnesses() (ids []node.ID) {
	routers := o.Routers()
	var neighbours []node.ID
	for _, ob := range o.all {
		switch {
		case !ob.Ended.IsZero(), len(routers) > 0 && !slices.Contains(routers, ob.Seen.Addr()):
		case sameNetwork(ob.Local, ob.Remote):
			neighbours = append(neighbours, ob.By)
		default:
			ids = append(ids, ob.By)
		}
	}
	if len(ids) == 0 {
		return neighbours
	}
	return ids
}

// OnOneMachine reports whether all members with a session are on this machine.
func (o *Table) OnOneMachine() bool {
	return !slices.ContainsFunc(o.all, func(ob *Observation) bool { return !ob.Local.IsLoopback() })
}

// Routers returns the outside addresses that are not of this machine.
func (o *Table) Routers() (all []netip.Addr) {
	for _, a := range o.confirmed(func(ob *Observation) netip.AddrPort { return netip.AddrPortFrom(ob.Seen.Addr(), 0) }, true) {
		if !slices.ContainsFunc(o.all, func(ob *Observation) bool { return ob.Local == a.Addr() }) {
			all = append(all, a.Addr())
		}
	}
	return all
}

// ranked returns the addresses with enough observers, the most observed first.
func (o *Table) ranked(addr func(*Observation) netip.AddrPort, least int) []netip.AddrPort {
	observers := make(map[netip.AddrPort]int)
	for _, ob := range o.all {
		a := addr(ob)
		if a.Port() == 0 {
			a = netip.AddrPortFrom(a.Addr(), o.Listening.Port())
		}
		if Dialable(a.Addr()) && !ob.doubted {
			observers[a]++
		}
	}
	var all []netip.AddrPort
	for a, n := range observers {
		if n >= least {
			all = append(all, a)
		}
	}
	slices.SortStableFunc(all, func(a, b netip.AddrPort) int { return cmp.Or(cmp.Compare(observers[b], observers[a]), a.Compare(b)) })
	return all
}

// AddProbe attaches the result of a probe to the session with the same relay, with which it is doubted and expires.
func (o *Table) AddProbe(probe *Observation) {
	for _, ob := range o.all {
		if ob.By == probe.By && ob.Ended.IsZero() && o.Believes(ob.By) {
			ob.probe = probe
		}
	}
}

// onInternet returns the outside address in each family, by the rules of outside. Only members beyond the internet count
// here, so neither neighbours nor sessions in the other family outvote a single relay.
func (o *Table) onInternet() (addrs []netip.AddrPort) {
	for _, is4 := range []bool{true, false} {
		far := Table{Listening: o.Listening, trusted: o.trusted}
		for _, session := range o.all {
			for _, ob := range []*Observation{session, session.probe} {
				if ob != nil && !session.doubted && ob.Remote.Is4() == is4 && CrossesInternet(ob.Local, ob.Remote) {
					far.all = append(far.all, ob)
				}
			}
		}
		if outside := far.outside(); len(outside) > 0 {
			addrs = append(addrs, outside[0])
		}
	}
	return addrs
}

// Believes reports whether it counts at which address a peer sees this node.
func (o *Table) Believes(by node.ID) bool { return !o.OnlyTrusted || o.trusted[by] }

// Trust lets the report of a member count without confirmation, and reports whether that is new.
func (o *Table) Trust(id node.ID) bool {
	if o.trusted[id] || len(o.trusted) >= maxObservations {
		return false
	}
	if o.trusted == nil {
		o.trusted = make(map[node.ID]bool)
	}
	o.trusted[id] = true
	return true
}

// All returns the observations, the oldest first. The slice is valid until the table changes.
func (o *Table) All() []*Observation { return o.all }

// Last returns the latest result of Add.
func (o *Table) Last() SessionID { return o.last }

// WasDialled reports whether a node has connected over TCP.
func (o *Table) WasDialled() bool { return len(o.dialled) > 0 }

// WasDialledFromInternet reports whether a node at a public address of another site has.
func (o *Table) WasDialledFromInternet() bool {
	return slices.ContainsFunc(o.dialled, func(d dialledAddr) bool { return d.fromInternet })
}
