package p2p

import (
	"fmt"
	"net/netip"
	"time"

	"kith/internal/attach"
	"kith/internal/quota"
	"kith/node"
)

// This file shares MaxPeers between the swarms of a mesh and other peers, and at a relay between addresses.

var _ attach.Server[node.ID] = (*core)(nil)

func (c *core) SetSlots(s attach.Slots[node.ID]) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.swarm = s
}

func (c *core) Dismiss(id node.ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.dispensableLocked(id)
	if p == nil {
		return
	}
	onlyRelays := c.cfg.isRelay(id) && len(p.protos) == len(c.cfg.mesh.Protocols)
	if onlyRelays || !c.trusted[id] {
		c.dismissLocked(p, DiscRequested)
	}
}

// dispensableLocked returns the peer, or nil if the program uses it or it may need this node as a relay.
func (c *core) dispensableLocked(id node.ID) *Peer {
	n := c.current(id)
	if n == nil || n.peer == nil || n.ending() || n.peer.leases > 0 || c.isStaticLocked(id) || c.cfg.mesh.Serves {
		return nil
	}
	return n.peer
}

func (c *core) dismissLocked(p *Peer, reason error) {
	if n := c.conns[p.ID()]; n != nil && n.peer == nil { // would replace p, and so keep the slot
		delete(c.conns, p.ID())
		c.closeReplaced(n, DiscTooManyPeers)
	}
	p.closing = newDisconnectError(reason)
	c.loops.Go(func() { c.closePeer(p, reason) })
}

var errDisplaced = &DisconnectError{Reason: DiscTooManyPeers, Text: "too many peers: a peer of a swarm makes room for another node"}

// takeSlotLocked returns the reason why there is no slot for n. With a mesh it may take that of a swarm's peer.
func (c *core) takeSlotLocked(id node.ID, n, old *conn) error {
	if c.cfg.mesh == nil || c.trusted[id] {
		return c.checkLimitsLocked(id, n, old)
	}
	used := c.usedSlotsLocked(n)
	if limit := c.cfg.mesh.Sessions; limit > 0 && used.atAddress >= limit {
		c.reportLimit("sessions per address", limit, n)
		return fmt.Errorf("%w: the relay has %d sessions with this address", DiscTooManyPeers, limit)
	}
	if o := c.beside(n); o != nil && o.stage != greeting {
		return nil // only the path changes
	}
	limit := c.slotsLocked(id)
	if n.inbound && !c.swarm.Uses[id].Chosen && !c.isStaticLocked(id) {
		if c.plan.wasChurned(target{id: id}, time.Now()) {
			return errChurned
		}
		if most := c.maxInbound(); most < limit && used.callers >= most {
			return fmt.Errorf("%w: %d of %d inbound", DiscTooManyPeers, used.callers, most)
		}
		limit = max(1, limit-max(0, c.swarm.Reserved-used.chosen))
	}
	if used.all < limit {
		return nil
	}
	if p := c.displaceableLocked(id, !n.inbound || used.chosen > c.swarm.Reserved); p != nil {
		c.dismissLocked(p, errDisplaced)
		return nil
	}
	c.reportLimit("total sessions", c.cfg.MaxPeers, n)
	return fmt.Errorf("%w: %d of %d", DiscTooManyPeers, used.all, limit)
}

// usedSlots counts nodes that are not trusted.
type usedSlots struct {
	all       int
	chosen    int // for a swarm, by this node
	callers   int // have dialled this node, and are neither static nor peers of a swarm
	atAddress int // of the new connection
}

// usedSlotsLocked counts the nodes other than that of n, each once even while its path changes.
func (c *core) usedSlotsLocked(n *conn) (used usedSlots) {
	from := addressOf(n)
	for id, o := range c.allConns() {
		if id == n.session.Remote() || c.trusted[id] || o.stage == greeting || o.ending() {
			continue
		}
		if from.IsValid() && addressOf(o) == from {
			used.atAddress++
		}
		if r := c.beside(o); !o.relayed && r != nil && r.stage != greeting {
			continue
		}
		used.all++
		switch use, inSwarm := c.swarm.Uses[id]; {
		case use.Chosen:
			used.chosen++
		case !inSwarm && o.inbound && !c.isStaticLocked(id):
			used.callers++
		}
	}
	return used
}

// addressOf returns the IPv4 address or the IPv6 /64 of a connection. It is invalid for a relayed one.
func addressOf(n *conn) netip.Prefix { return quota.Address(n.session.RemoteAddr().Addr()) }

// displaceableLocked returns the peer that the swarms miss least, or nil. A node that this one has chosen for a
// swarm displaces no ring.
func (c *core) displaceableLocked(by node.ID, chosenToo bool) (ring *Peer) {
	for id, use := range c.swarm.Uses {
		p := c.dispensableLocked(id)
		switch {
		case p == nil, id == by, c.trusted[id], use.Chosen && !chosenToo:
		case !use.Ring:
			return p
		case !c.swarm.Uses[by].Chosen:
			ring = p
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
