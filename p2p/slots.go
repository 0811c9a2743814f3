package p2p

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"kith/internal/quota"
	"kith/node"
)

// A slot is the share of MaxPeers that a node holds from the admission of its first session until the last one has
// closed. Whatever must apply to all sessions of a node finds them here. core.mu guards the fields.
type slot struct {
	conns   []*conn      // also retired and replaced ones, the oldest first
	inbound bool         // the node has dialled; a change of the path does not affect that
	dialled bool         // Dial has returned a lease
	yielded bool         // another node may have the slot while the sessions close
	counted slotCount    // its part of slotTable.used
	address netip.Prefix // at which slotTable.atAddress counts it
}

// A slotCount counts nodes that are not trusted.
type slotCount struct {
	all     int
	chosen  int // for a swarm, by this node
	callers int // have dialled this node, and are neither static nor peers of a swarm
}

func (a *slotCount) add(b slotCount, sign int) {
	a.all += sign * b.all
	a.chosen += sign * b.chosen
	a.callers += sign * b.callers
}

// A slotTable keeps running totals, so that an admission takes the same time with any number of peers. Counting them
// each time would take 50 million steps when 10,000 nodes reconnect.
type slotTable struct {
	byNode    map[node.ID]*slot
	used      slotCount
	atAddress map[netip.Prefix]int
}

func newSlotTable() slotTable {
	return slotTable{byNode: make(map[node.ID]*slot), atAddress: make(map[netip.Prefix]int)}
}

func (t *slotTable) count(s *slot, sign int) {
	t.used.add(s.counted, sign)
	if !s.address.IsValid() {
		return
	}
	t.atAddress[s.address] += sign
	if t.atAddress[s.address] == 0 {
		delete(t.atAddress, s.address)
	}
}

// usedByOthers counts the slots of all nodes but one.
func (t *slotTable) usedByOthers(id node.ID) slotCount {
	used := t.used
	if s := t.byNode[id]; s != nil {
		used.add(s.counted, -1)
	}
	return used
}

// othersAt counts the nodes other than id that have a direct session from an address.
func (t *slotTable) othersAt(address netip.Prefix, id node.ID) int {
	if s := t.byNode[id]; s != nil && s.address == address && address.IsValid() {
		return t.atAddress[address] - 1
	}
	return t.atAddress[address]
}

// conns returns the admitted connections of a node that have not been closed and removed yet.
func (t *slotTable) conns(id node.ID) []*conn {
	if s := t.byNode[id]; s != nil {
		return s.conns
	}
	return nil
}

// holds reports whether a node has a session that is not ending, so that a further one needs no free slot.
func (t *slotTable) holds(id node.ID) bool {
	return slices.ContainsFunc(t.conns(id), func(n *conn) bool { return !n.ending() })
}

// isLeased reports whether any session of a node has a lease.
func (t *slotTable) isLeased(id node.ID) bool {
	return slices.ContainsFunc(t.conns(id), func(n *conn) bool { return n.peer != nil && n.peer.leases > 0 })
}

// occupyLocked adds an admitted connection to the slot of its node.
func (c *core) occupyLocked(n *conn) {
	id := n.session.Remote()
	s := c.slots.byNode[id]
	if s == nil {
		s = new(slot)
		c.slots.byNode[id] = s
	}
	if !c.slots.holds(id) {
		s.inbound, s.dialled, s.yielded = n.inbound, false, false
	}
	s.conns = append(s.conns, n)
	c.recountLocked(id)
}

// vacateLocked removes a connection from its slot, if it has one.
func (c *core) vacateLocked(id node.ID, n *conn) {
	if s := c.slots.byNode[id]; s != nil {
		s.conns = slices.DeleteFunc(s.conns, func(o *conn) bool { return o == n })
		c.recountLocked(id)
	}
}

// recountLocked updates the totals. Call it when a slot has changed, or whether its node is trusted, static or in a swarm.
func (c *core) recountLocked(id node.ID) {
	s := c.slots.byNode[id]
	if s == nil {
		return
	}
	c.slots.count(s, -1)
	s.counted, s.address = slotCount{}, netip.Prefix{}
	switch {
	case len(s.conns) == 0:
		delete(c.slots.byNode, id)
	case !s.yielded && !c.trusted[id]:
		s.counted, s.address = c.classifyLocked(id, s), s.latestAddress()
		c.slots.count(s, 1)
	}
}

func (c *core) classifyLocked(id node.ID, s *slot) slotCount {
	switch use, inSwarm := c.swarm.Uses[id]; {
	case use.Chosen:
		return slotCount{all: 1, chosen: 1}
	case !inSwarm && s.inbound && !c.isStaticLocked(id):
		return slotCount{all: 1, callers: 1}
	}
	return slotCount{all: 1}
}

// latestAddress returns the address of the latest direct session. Earlier ones are being closed.
func (s *slot) latestAddress() netip.Prefix {
	for _, n := range slices.Backward(s.conns) {
		if !n.relayed {
			return addressOf(n)
		}
	}
	return netip.Prefix{}
}

// addressOf returns the IPv4 address or the IPv6 /64 of a connection. It is invalid for a relayed one.
func addressOf(n *conn) netip.Prefix { return quota.Address(n.session.RemoteAddr().Addr()) }

// takeSlotLocked returns the reason why there is no slot for n. With a mesh it may take that of another peer.
func (c *core) takeSlotLocked(id node.ID, n *conn) error {
	if c.trusted[id] {
		return nil
	}
	if err := c.checkAddressLocked(id, n); err != nil {
		return err
	}
	switch {
	case c.slots.holds(id):
		return nil
	case c.cfg.mesh != nil:
		return c.makeRoomLocked(id, n)
	}
	return c.checkLimitsLocked(id, n.inbound)
}

// peersSetting ends the text of a DiscTooManyPeers for which MaxPeers is the cause.
const peersSetting = " (max_sessions, open.max_peers, or MaxPeers in Go)"

func (c *core) checkLimitsLocked(id node.ID, inbound bool) error {
	used := c.slots.usedByOthers(id)
	if limit := c.slotsLocked(id); used.all >= limit {
		if reserved := c.cfg.MaxPeers - limit; reserved > 0 {
			return fmt.Errorf("%w: %d of %d, %d reserved for static nodes%s", DiscTooManyPeers, used.all, c.cfg.MaxPeers, reserved, peersSetting)
		}
		return fmt.Errorf("%w: %d of %d%s", DiscTooManyPeers, used.all, limit, peersSetting)
	}
	if c.isStaticLocked(id) || !inbound {
		return nil
	}
	if limit := c.maxInbound(); used.callers >= limit {
		return fmt.Errorf("%w: %d of %d inbound%s", DiscTooManyPeers, used.callers, limit, peersSetting)
	}
	if c.plan.wasChurned(target{id: id}, time.Now()) {
		return errChurned
	}
	return nil
}

// slotsLocked returns how many of MaxPeers the node id may compete for. Each static node that is
// not connected has a reserved slot, but one is always left for others.
func (c *core) slotsLocked(id node.ID) int {
	if c.isStaticLocked(id) {
		return c.cfg.MaxPeers
	}
	missing := 0
	for t := range c.plan.static {
		if !t.id.IsZero() && t.id != id && c.slots.byNode[t.id] == nil && !c.trusted[t.id] {
			missing++
		}
	}
	return max(1, c.cfg.MaxPeers-missing)
}

// maxDialled returns how many of MaxPeers are for nodes that a Discovery finds.
func (c *core) maxDialled() int { return max(1, c.cfg.MaxPeers/c.cfg.DialRatio) }

// maxInbound limits the peers that dial us: the rest of MaxPeers, at least one, or all if nothing
// finds nodes for us.
func (c *core) maxInbound() int {
	if !c.cfg.hasSources() {
		return c.cfg.MaxPeers
	}
	return max(1, c.cfg.MaxPeers-c.maxDialled())
}
