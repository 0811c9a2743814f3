package p2p

import (
	"fmt"
	"math"
	"slices"
	"time"

	"kith/internal/attach"
	"kith/node"
)

// This file shares MaxPeers between the swarms of a mesh and other peers, and at a relay between addresses.

var _ attach.Server = (*core)(nil)

func (c *core) SetSlots(s attach.Slots) {
	c.mu.Lock()
	defer c.mu.Unlock()
	old := c.swarm
	c.swarm = s
	for id := range old.Uses {
		c.recountLocked(id)
	}
	for id := range s.Uses {
		c.recountLocked(id)
	}
}

func (c *core) Dismiss(id node.ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.current(id)
	if n == nil || n.peer == nil || !c.isDispensableLocked(id) {
		return
	}
	onlyRelays := c.cfg.isRelay(id) && len(n.peer.protos) == len(c.cfg.mesh.Protocols)
	if onlyRelays || !c.trusted[id] {
		c.dismissLocked(id, DiscRequested)
	}
}

// displaces reports whether peers may lose their slots to others. Those of a relay may need it at any time.
func (c *config) displaces() bool { return c.mesh != nil && !c.mesh.Serves }

// isDispensableLocked reports whether a node has an open session, and is neither leased nor static.
func (c *core) isDispensableLocked(id node.ID) bool {
	isOpen := slices.ContainsFunc(c.slots.conns(id), func(n *conn) bool { return n.stage == open && !n.ending() })
	return c.cfg.displaces() && isOpen && !c.slots.isLeased(id) && !c.isStaticLocked(id)
}

// dismissLocked frees the slot of a node at once, and closes its sessions.
func (c *core) dismissLocked(id node.ID, reason error) {
	c.closeNodeLocked(id, reason, &c.loops)
	c.slots.byNode[id].yielded = true
	c.recountLocked(id)
}

var errDisplaced = &DisconnectError{Reason: DiscTooManyPeers, Text: "too many peers: a peer of a swarm makes room for another node"}

// checkAddressLocked applies a relay's limit for one address, also to a node that has a session from another.
func (c *core) checkAddressLocked(id node.ID, n *conn) error {
	m := c.cfg.mesh
	if m == nil || m.Sessions == 0 || c.slots.othersAt(addressOf(n), id) < m.Sessions {
		return nil
	}
	c.reportLimit("sessions per address", m.Sessions, n)
	return fmt.Errorf("%w: the relay has %d sessions with this address (open.relay_sessions, or Limits.Sessions in Go)", DiscTooManyPeers, m.Sessions)
}

// A room has the slots that other nodes use, and the limits that apply to a new one.
type room struct {
	used       slotCount
	limit      int
	maxCallers int
}

func (r room) fits() bool { return r.used.all < r.limit && r.used.callers < r.maxCallers }

func (c *core) isCallerLocked(id node.ID, n *conn) bool {
	return n.inbound && !c.swarm.Uses[id].Chosen && !c.isStaticLocked(id)
}

func (c *core) roomLocked(id node.ID, n *conn) room {
	r := room{used: c.slots.usedByOthers(id), limit: c.slotsLocked(id), maxCallers: math.MaxInt}
	if !c.isCallerLocked(id, n) {
		return r
	}
	if most := c.maxInbound(); most < r.limit {
		r.maxCallers = most
	}
	r.limit = max(1, r.limit-max(0, c.swarm.Reserved-r.used.chosen))
	return r
}

// mustDisplaceLocked reports whether n can only get the slot of another peer.
func (c *core) mustDisplaceLocked(n *conn) bool {
	id := n.session.Remote()
	return c.cfg.displaces() && !c.trusted[id] && !c.slots.holds(id) && !c.roomLocked(id, n).fits()
}

// makeRoomLocked finds a slot for a new node: a free one, that of an unneeded node, or that of a swarm's peer.
func (c *core) makeRoomLocked(id node.ID, n *conn) error {
	if c.isCallerLocked(id, n) && c.plan.wasChurned(target{id: id}, time.Now()) {
		return errChurned
	}
	r := c.roomLocked(id, n)
	if r.fits() || c.displaceUnneededLocked(n, r) {
		return nil
	}
	if r.used.callers >= r.maxCallers {
		return fmt.Errorf("%w: %d of %d inbound%s", DiscTooManyPeers, r.used.callers, r.maxCallers, peersSetting)
	}
	if other := c.displaceableLocked(id, !n.inbound || r.used.chosen > c.swarm.Reserved); !other.IsZero() {
		c.dismissLocked(other, errDisplaced)
		return nil
	}
	c.reportLimit("total sessions", c.cfg.MaxPeers, n)
	return fmt.Errorf("%w: %d of %d%s", DiscTooManyPeers, r.used.all, r.limit, peersSetting)
}

// displaceUnneededLocked dismisses unneeded nodes if n then fits, and reports whether it did. That can take
// several, because the dials of this node may have used reserved slots, which a caller must not inherit.
func (c *core) displaceUnneededLocked(n *conn, r room) bool {
	var leaving []node.ID
	for _, u := range c.unneededLocked(n.unused, !n.inbound) {
		counted := c.slots.byNode[u.id].counted
		if r.used.all >= r.limit || (r.used.callers >= r.maxCallers && counted.callers > 0) {
			r.used.add(counted, -1)
			leaving = append(leaving, u.id)
		}
	}
	if !r.fits() {
		return false
	}
	for _, id := range leaving {
		c.dismissLocked(id, errUnneeded)
	}
	return true
}

// displaceableLocked returns the peer that the swarms miss least, or zero. A node that this one has chosen for a
// swarm displaces no ring.
func (c *core) displaceableLocked(by node.ID, chosenToo bool) (ring node.ID) {
	for id, use := range c.swarm.Uses {
		switch {
		case !c.isDispensableLocked(id), id == by, c.trusted[id], use.Chosen && !chosenToo:
		case !use.Ring:
			return id
		case !c.swarm.Uses[by].Chosen:
			ring = id
		}
	}
	return ring
}

// reportLimit uses a goroutine, because the log's handler may call the Server.
func (c *core) reportLimit(limit string, value int, n *conn) {
	if m := c.cfg.mesh; m.Serves {
		c.loops.Go(func() { m.Limited(limit, value, addressOf(n).String()) })
	}
}
