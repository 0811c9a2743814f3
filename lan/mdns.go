package lan

import (
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"kith/node"
)

const (
	// maxNeighbours limits the remembered nodes. A further one replaces an arbitrary node. A hostile machine can fill
	// the list, and so cause a dial of maxAddrs private addresses for each entry in every nodeInterval, or more often
	// at addresses of the link that it can impersonate.
	maxNeighbours = 256
	// maxAddrs limits the remembered addresses of a node. The newest are kept.
	maxAddrs = 4
	// maxChecks is how many records are verified per second, half of them from one address. Others
	// are ignored, because nodes repeat their announcements.
	maxChecks = 50
	// maxKnown limits the known nodes that a query lists.
	maxKnown = 25
	// nodeInterval is how often Nodes returns a present node.
	nodeInterval = time.Minute
	// gatherDelay is the time from the first announcement of a node until Nodes returns it. The
	// node is announced separately for IPv4 and IPv6, and a failed dial of one address would delay
	// the next.
	gatherDelay = 100 * time.Millisecond

	// The node is announced announceCount times at the start, and later after a random delay in
	// response to queries, but at most once per announceInterval (RFC 6762, sections 6 and 8.3).
	announceCount      = 3
	announceInterval   = time.Second
	minDelay, maxDelay = 20 * time.Millisecond, 120 * time.Millisecond
	// The interval between queries doubles from minQueryInterval to maxQueryInterval (section 5.2).
	minQueryInterval, maxQueryInterval = time.Second, time.Hour
	// pollInterval replaces maxQueryInterval for a node that cannot receive the announcements of
	// new nodes.
	pollInterval = time.Minute
	// askInterval is the minimum time between the queries that Resolve causes, which many nodes may answer.
	askInterval = 10 * time.Second
	// resolveTime is longer than a node may delay its response: announceInterval and maxDelay.
	resolveTime = 1500 * time.Millisecond
)

// An mdns is the state of multicast DNS: when to send messages, and which nodes have been found.
// Callers pass the current time and the received messages.
type mdns struct {
	rng        *rand.Rand
	self       node.ID
	identify   func(announcement) *node.Node // returns nil if the announcement is not valid
	neighbours map[node.ID]*neighbour

	polling       bool // some announcements cannot be received
	nextQuery     time.Time
	asked         time.Time     // when ask has last brought a query forward
	queryInterval time.Duration // between nextQuery and the one after it
	nextAnnounce  time.Time     // zero: when there is a query
	lastAnnounce  time.Time
	repeats       int // how many announcements follow without a query

	checksSince time.Time
	checks      map[netip.Addr]int // records verified since then, by sender; the zero Addr has the total
}

// A neighbour is a node on one of our networks.
type neighbour struct {
	node  node.Node  // without Hosts
	text  string     // of its latest valid announcement
	addrs []seenAddr // the direct ones last, and of these the newest
	due   time.Time  // when take returns it next
}

// A seenAddr is an address at which a node was announced.
type seenAddr struct {
	addr    netip.AddrPort
	direct  bool // the announcement came from there
	expires time.Time
}

func newMDNS(self node.ID, identify func(announcement) *node.Node, rng *rand.Rand) *mdns {
	return &mdns{rng: rng, self: self, identify: identify, neighbours: make(map[node.ID]*neighbour), checks: make(map[netip.Addr]int)}
}

// restart schedules the queries and announcements of a new node, at the start and whenever our
// record or our networks have changed.
func (m *mdns) restart(now time.Time) {
	m.nextQuery, m.queryInterval = now.Add(m.delay()), minQueryInterval
	m.repeats = announceCount
	m.announceAt(now.Add(m.delay()))
}

// ask brings the next query forward, because a node is missing.
func (m *mdns) ask(now time.Time) {
	if now.Sub(m.asked) >= askInterval && m.nextQuery.Sub(now) > minQueryInterval {
		m.asked = now
		m.nextQuery = now.Add(m.delay())
	}
}

// The random delay prevents collisions between the responses of several nodes.
func (m *mdns) delay() time.Duration {
	return minDelay + time.Duration(m.rng.Int64N(int64(maxDelay-minDelay)))
}

// announceAt schedules an announcement at the given time, or later if announceInterval requires it,
// unless an earlier one is scheduled.
func (m *mdns) announceAt(at time.Time) {
	if earliest := m.lastAnnounce.Add(announceInterval); at.Before(earliest) {
		at = earliest
	}
	if m.nextAnnounce.IsZero() || at.Before(m.nextAnnounce) {
		m.nextAnnounce = at
	}
}

func (m *mdns) next() time.Time {
	if !m.nextAnnounce.IsZero() && m.nextAnnounce.Before(m.nextQuery) {
		return m.nextAnnounce
	}
	return m.nextQuery
}

// due returns which messages to send now, and schedules the next ones.
func (m *mdns) due(now time.Time) (query, announce bool) {
	if query = !now.Before(m.nextQuery); query {
		longest := maxQueryInterval
		if m.polling {
			longest = pollInterval
		}
		m.nextQuery, m.queryInterval = now.Add(m.queryInterval), min(2*m.queryInterval, longest)
	}
	if announce = !m.nextAnnounce.IsZero() && !now.Before(m.nextAnnounce); announce {
		m.lastAnnounce, m.nextAnnounce = now, time.Time{}
		if m.repeats--; m.repeats > 0 {
			m.announceAt(now.Add(announceInterval))
		}
	}
	return query, announce
}

// known returns the labels of nodes that need not respond to a query, and for how long.
func (m *mdns) known(now time.Time) map[string]time.Duration {
	all := make(map[string]time.Duration)
	for _, n := range m.neighbours {
		if left := n.expires().Sub(now); left >= longTTL/2 && len(all) < maxKnown {
			all[labelOf(n.node.ID)] = left
		}
	}
	return all
}

// receive processes a message. It reports whether take may have a new node or address to return.
func (m *mdns) receive(msg message, from netip.Addr, now time.Time) (found bool) {
	if msg.query != nil {
		m.announceAt(now.Add(m.delay()))
	}
	for _, a := range msg.announcements {
		if a.label == labelOf(m.self) {
			continue // our own message
		}
		addrs := a.dialable(from, now)
		if len(addrs) == 0 {
			continue
		}
		n := m.find(a, from, now)
		for _, at := range addrs {
			if soon := now.Add(gatherDelay); n != nil && n.update(at, a.goodbye) && soon.Before(n.due) {
				n.due, found = soon, true
			}
		}
	}
	return found
}

// dialable returns where to dial the announced node: at the address from which the message came if
// the message contains it. Otherwise a router has repeated the message from another network. Only
// addresses of private networks are used then, because the message may be forged.
func (a *announcement) dialable(from netip.Addr, now time.Time) (all []seenAddr) {
	expires := now.Add(longTTL)
	if slices.Contains(a.addrs, from.WithZone("")) {
		return []seenAddr{{netip.AddrPortFrom(from, a.port), true, expires}}
	}
	for _, addr := range a.addrs {
		if addr.IsPrivate() && len(all) < maxAddrs {
			all = append(all, seenAddr{netip.AddrPortFrom(addr, a.port), false, expires})
		}
	}
	return all
}

// find returns the announced neighbour, which it adds if necessary, or nil.
func (m *mdns) find(a announcement, from netip.Addr, now time.Time) *neighbour {
	for _, n := range m.neighbours {
		if n.text == a.text { // verified before
			return n
		}
	}
	if a.goodbye || !m.allowCheck(from, now) {
		return nil
	}
	found := m.identify(a)
	if found == nil || found.ID == m.self {
		return nil
	}
	n := m.neighbours[found.ID]
	if n == nil {
		m.makeRoom(now)
		n = &neighbour{due: now.Add(nodeInterval)}
		m.neighbours[found.ID] = n
	} else if found.Record != nil && found.Record.Seq() < n.node.Record.Seq() {
		return nil
	}
	n.text, n.node = a.text, *found
	return n
}

// allowCheck counts a record from this address and reports whether it may be verified now.
func (m *mdns) allowCheck(from netip.Addr, now time.Time) bool {
	if now.Sub(m.checksSince) >= time.Second {
		m.checksSince = now
		clear(m.checks)
	}
	var total netip.Addr
	if m.checks[total] == maxChecks || m.checks[from] == maxChecks/2 {
		return false
	}
	m.checks[total]++
	m.checks[from]++
	return true
}

func (m *mdns) makeRoom(now time.Time) {
	m.expire(now)
	for id := range m.neighbours {
		if len(m.neighbours) < maxNeighbours {
			return
		}
		delete(m.neighbours, id)
	}
}

// expire removes expired addresses and nodes without any.
func (m *mdns) expire(now time.Time) {
	maps.DeleteFunc(m.neighbours, func(_ node.ID, n *neighbour) bool {
		n.addrs = slices.DeleteFunc(n.addrs, func(a seenAddr) bool { return !now.Before(a.expires) })
		return len(n.addrs) == 0
	})
}

// update records that the node was announced at an address or has left it, and reports whether to
// dial it at once. A node has only one port on each host. Repeated announcements change no direct
// address, and hurry only the first dial, because they may name any machine.
func (n *neighbour) update(at seenAddr, goodbye bool) (urgent bool) {
	i := slices.IndexFunc(n.addrs, func(a seenAddr) bool { return a.addr.Addr() == at.addr.Addr() })
	if i >= 0 && n.addrs[i].direct && !at.direct {
		return false
	}
	newDirect := at.direct && (i < 0 || n.addrs[i].addr != at.addr)
	urgent = !goodbye && (len(n.addrs) == 0 || newDirect)
	if i >= 0 {
		n.addrs = slices.Delete(n.addrs, i, i+1)
	}
	if !goodbye {
		n.addrs = append(n.addrs, at)
		slices.SortStableFunc(n.addrs, func(a, b seenAddr) int { return rank(a.direct) - rank(b.direct) })
		n.addrs = n.addrs[max(0, len(n.addrs)-maxAddrs):]
	}
	return urgent
}

func (n *neighbour) expires() time.Time {
	if len(n.addrs) == 0 {
		return time.Time{}
	}
	return n.addrs[len(n.addrs)-1].expires
}

// hosts returns the addresses in the order to try them. Link-local ones are the last, because
// members of a cluster advertise the address at which they are dialled, and others may be further
// away.
func (n *neighbour) hosts() (hosts []string) {
	addrs := slices.Clone(n.addrs)
	slices.Reverse(addrs)
	slices.SortStableFunc(addrs, func(a, b seenAddr) int {
		return rank(a.addr.Addr().IsLinkLocalUnicast()) - rank(b.addr.Addr().IsLinkLocalUnicast())
	})
	for _, a := range addrs {
		hosts = append(hosts, a.addr.String())
	}
	return hosts
}

// take returns a node that is due. If there is none, it returns nil and when the next one will be,
// or the zero time if there are no nodes.
func (m *mdns) take(now time.Time) (*node.Node, time.Time) {
	m.expire(now)
	if len(m.neighbours) == 0 {
		return nil, time.Time{}
	}
	next := slices.MinFunc(slices.Collect(maps.Values(m.neighbours)), func(a, b *neighbour) int { return a.due.Compare(b.due) })
	if now.Before(next.due) {
		return nil, next.due
	}
	next.due = now.Add(nodeInterval)
	return next.withHosts(), time.Time{}
}

// get returns the node id, or nil if it is not present.
func (m *mdns) get(id node.ID, now time.Time) *node.Node {
	m.expire(now)
	if n := m.neighbours[id]; n != nil {
		return n.withHosts()
	}
	return nil
}

func (n *neighbour) withHosts() *node.Node {
	found := n.node
	found.Hosts = n.hosts()
	return &found
}
