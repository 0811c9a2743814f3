package traversal

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math/bits"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"kith/gossip"
	"kith/internal/roster"
	"kith/node"
)

// Reachability is a property of a pair. A server that its neighbours can dial names no relays, although members
// elsewhere reach it only through a gate: a relay that both sides can dial, but with which it need not have a session.

// targetEvery limits how often other members can make a relay dial the same member.
const targetEvery = 5 * time.Second

var (
	errNotLiving       = errors.New("it is no living member")
	errDialledRecently = errors.New("it was dialled recently")
)

// connectTarget is the relay.Relay.Connect of a cluster. DialDirect leaves the backoff of this node's own dials alone.
func (a *Agent) connectTarget(ctx context.Context, id node.ID) error {
	switch {
	case a.hasDirect(id):
		return nil // its protocols are starting
	case !isLiving(a.member(id)):
		return errNotLiving
	case !a.takeTargetDial(id, time.Now()):
		return errDialledRecently
	}
	lease, err := a.Server.DialDirect(ctx, &node.Node{ID: id})
	lease.Release() // the circuits keep the session open
	return err
}

func isLiving(m *gossip.Member) bool { return m.State == gossip.Alive || m.State == gossip.Suspect }

// takeTargetDial returns true once in targetEvery for each member.
func (a *Agent) takeTargetDial(id node.ID, now time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if now.Sub(a.targets[id]) < targetEvery {
		return false
	}
	maps.DeleteFunc(a.targets, func(_ node.ID, at time.Time) bool { return now.Sub(at) >= targetEvery })
	a.targets[id] = now
	return true
}

// A location is what the record of a member shows of its place in the network. It only orders attempts, because
// different sites use the same private addresses, and a firewall does not show.
type location struct {
	id          node.ID
	sites       []netip.Prefix
	all, public families
	hasName     bool
}

func locate(m *gossip.Member) location {
	l := location{id: m.ID}
	for _, host := range m.Addresses {
		at, err := netip.ParseAddrPort(host)
		switch ip := at.Addr(); {
		case err != nil: // a name or a URL
			l.hasName = true
			l.all, l.public = ipv4|ipv6, ipv4|ipv6
		case ip.IsGlobalUnicast() && !slices.Contains(l.sites, siteOf(ip)):
			l.sites = append(l.sites, siteOf(ip))
			l.all |= familyOf(ip)
			if node.Public(ip) {
				l.public |= familyOf(ip)
			}
		}
	}
	return l
}

func (l location) sharesSite(other location) bool {
	return slices.ContainsFunc(l.sites, func(p netip.Prefix) bool { return slices.Contains(other.sites, p) })
}

// siteOf returns the usual range of an office or a cloud network, whose subnets can dial each other.
func siteOf(ip netip.Addr) netip.Prefix {
	switch {
	case ip.Is6():
		return netip.PrefixFrom(ip, 48).Masked()
	case ip.IsPrivate():
		return netip.PrefixFrom(ip, 16).Masked()
	}
	return localNetwork(ip)
}

// crossesInternet reports whether a connection leads to a public address of another site.
func crossesInternet(local, remote netip.Addr) bool {
	return node.Public(remote) && siteOf(local) != siteOf(remote)
}

// asGate selects the relays that need none themselves, and that have a public address or connect two sites.
func asGate(m *gossip.Member) (location, bool) {
	l := locate(m)
	connects := l.public != 0 || len(l.sites) > bits.OnesCount8(uint8(l.all))
	return l, connects && m.State == gossip.Alive && m.Reach.Relay && len(m.Reach.Relays) == 0
}

// A gateList follows the gates of a cluster. It is safe for concurrent use.
type gateList struct {
	mu    sync.Mutex
	gates roster.Roster[location]
	named roster.Roster[[]node.ID]
}

func namedRelays(m *gossip.Member) ([]node.ID, bool) {
	return m.Reach.Relays, len(m.Reach.Relays) > 0 && !m.Light
}

// rankGates returns the other gates with a positive score, the highest first. Among equals, a gate that a member has
// named is first, because that proves that it can be dialled.
func (a *Agent) rankGates(score func(location) int) (ids []node.ID) {
	a.gates.mu.Lock()
	defer a.gates.mu.Unlock()
	scores := make(map[node.ID]int)
	for _, g := range a.gates.gates.Update(a.Gossip, asGate) {
		if n := score(g); n > 0 && g.id != a.Self {
			ids = append(ids, g.id)
			scores[g.id] = n
		}
	}
	if len(ids) <= 1 {
		return ids
	}
	named := make(map[node.ID]int)
	for _, id := range slices.Concat(a.gates.named.Update(a.Gossip, namedRelays)...) {
		named[id] = 1
	}
	rand.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	slices.SortFunc(ids, func(x, y node.ID) int { return cmp.Or(scores[y]-scores[x], named[y]-named[x]) })
	return ids
}

// How well an end of a circuit is connected with a gate, in the score of gatesTo.
const (
	byFamily = 4 // it has the family of a public address of the gate
	byPublic = 5 // the caller is a gate in that family; its private addresses may have no way out
	byCaller = 6 // the caller has a session with the gate, or is at its site
	byTarget = 8 // the target is at its site, and may have no other way out
)

// gatesTo returns the gates that most probably connect this node with a member, except for those that it has named.
func (a *Agent) gatesTo(m *gossip.Member) []node.ID {
	self, selfIsGate := asGate(a.member(a.Self))
	target, targetIsGate := asGate(m)
	if m.State == gossip.Unknown || (selfIsGate && targetIsGate && self.public&target.public != 0) {
		return nil
	}
	if targetIsGate && target.public != 0 {
		target.all = target.public // it keeps no session with a relay, so the gate must dial it
	}
	ids := a.rankGates(func(g location) int {
		if g.id == m.ID || slices.Contains(m.Reach.Relays, g.id) {
			return 0
		}
		from := max(
			scoreIf(g.public&self.all != 0, byFamily),
			scoreIf(selfIsGate && g.public&self.public != 0, byPublic),
			scoreIf(g.sharesSite(self) || a.hasDirect(g.id), byCaller),
		)
		to := max(scoreIf(g.public&target.all != 0, byFamily), scoreIf(g.sharesSite(target), byTarget))
		return from + to
	})
	return ids[:min(len(ids), maxRelays)]
}

func scoreIf(condition bool, score int) int {
	if condition {
		return score
	}
	return 0
}
