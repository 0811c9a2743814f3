package mesh

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"kith/internal/attach"
	"kith/node"
	"kith/p2p"
)

// ErrTooManySwarms means that a node would be in more than 32 swarms, or in more than half as many as its MaxPeers.
var ErrTooManySwarms = errors.New("too many swarms")

// Join connects this node to others that have joined the same name, and keeps it connected while they come and go. It
// returns at once, and does nothing for a swarm that the node has joined. Names are compared byte by byte. Any node
// that knows the name can join, so put that of the application into it.
//
// The server must be running, with Policy Fill. Each swarm needs two slots of its MaxPeers, and a large one is faster
// with six: with only two it forms a ring, in which a message may pass through half of the members. A node can join
// at most 32.
func (n *Network) Join(name string) error {
	c, err := n.running()
	if err != nil {
		return fmt.Errorf("mesh: join a swarm: %w", err)
	}
	return c.join(name)
}

// join does not put the name into its error, because that may be a secret.
func (c *core) join(name string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	id := swarmOf(name)
	if c.topology.swarms[id] != nil {
		return nil
	}
	if err := c.checkJoinLocked(name); err != nil {
		return fmt.Errorf("mesh: join a swarm: %w", err)
	}
	c.topology.swarms[id] = &swarm{name: name, relays: c.selectRelaysLocked(id), listed: make(map[node.ID][]node.ID)}
	c.announceSwarmsLocked()
	return nil
}

func (c *core) checkJoinLocked(name string) error {
	switch count := len(c.topology.swarms) + 1; {
	case name == "":
		return errors.New("the name is empty")
	case len(c.relays) == 0:
		return ErrNoRelays
	case c.policy != p2p.Fill:
		return errors.New("the server needs Policy Fill, because OnDemand closes idle sessions")
	case count > maxSwarms:
		return fmt.Errorf("%w: at most %d are allowed", ErrTooManySwarms, maxSwarms)
	case 2*count > c.topology.maxPeers:
		return fmt.Errorf("%w: each needs 2 slots, and MaxPeers is %d", ErrTooManySwarms, c.topology.maxPeers)
	}
	return nil
}

// Leave leaves a swarm, also that of the field Swarm. Sessions that were opened for it are closed, unless they have a
// lease or another swarm needs them. Leave does nothing for other names, and fails only if the server is not running.
func (n *Network) Leave(name string) error {
	c, err := n.running()
	if err != nil {
		return fmt.Errorf("mesh: leave a swarm: %w", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.topology.swarms, swarmOf(name))
	c.announceSwarmsLocked()
	return nil
}

// SwarmPeers returns the peers through which this node is connected to a swarm, sorted by ID. They are only some of
// its members, and any node that knows the name can be among them. The result is nil for a swarm that the node has
// not joined, and while the server is not running. The caller may modify the slice.
func (n *Network) SwarmPeers(name string) []*p2p.Peer {
	c, err := n.running()
	if err != nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	id := swarmOf(name)
	if c.topology.swarms[id] == nil {
		return nil
	}
	peers := c.swarmPeersLocked(id)
	slices.SortFunc(peers, func(p, q *p2p.Peer) int {
		a, b := p.ID(), q.ID()
		return slices.Compare(a[:], b[:])
	})
	return peers
}

// announceSwarmsLocked sends the swarms to their relays, which answer with new lists of members.
func (c *core) announceSwarmsLocked() {
	for _, r := range c.relays {
		if l := c.current[r.ID]; l != nil {
			delete(l.sent, codeSwarms)
		}
	}
	if c.serves {
		c.rendezvous.set(c.self, netip.Addr{}, c.swarmsAtLocked(c.self), c.review)
	}
	c.wakeLinksLocked()
	c.notifyLocked()
	c.review.send()
}

func (c *core) swarmsAtLocked(relay node.ID) []swarmID {
	return slices.DeleteFunc(c.topology.sortedSwarms(), func(id swarmID) bool {
		return !slices.Contains(c.topology.swarms[id].relays, relay)
	})
}

// permittedMembers removes the nodes that this one must not dial from ids, in place.
func (c *core) permittedMembers(ids []node.ID) []node.ID {
	return slices.DeleteFunc(ids, func(id node.ID) bool {
		return id == c.self || id.IsZero() || (c.filter != nil && !c.filter(&node.Node{ID: id, Scheme: node.V4}))
	})
}

// refreshEvery is how often a node asks for new random members, which costs 550 bytes for each swarm and relay.
const refreshEvery = time.Minute

// maintainSwarms dials and dismisses members after each change and after each firstPause, until Close.
func (c *core) maintainSwarms(slots attach.Server) {
	refreshed := time.Now()
	active := false
	for {
		var again <-chan time.Time
		if active {
			again = time.After(firstPause)
		}
		select {
		case <-c.review:
		case <-again:
		case <-c.ctx.Done():
			return
		}
		c.mu.Lock()
		wasActive := active
		active = len(c.topology.swarms) > 0 || len(c.topology.opened) > 0
		if active && time.Since(refreshed) >= refreshEvery {
			refreshed = time.Now()
			c.announceSwarmsLocked()
		}
		c.mu.Unlock()
		if active || wasActive {
			c.readOwnLists()
			c.carryOut(c.planSwarms(), slots)
		}
		if err := c.whyAlone(time.Now()); err != nil {
			c.log.Info("no peers in a swarm", "err", err)
		}
	}
}

// readOwnLists passes the lists of the rendezvous to the topology, at a relay that has joined a swarm itself.
func (c *core) readOwnLists() {
	c.mu.Lock()
	lists := c.rendezvous.takeLists(c.self)
	c.mu.Unlock()
	for _, m := range lists {
		members := c.permittedMembers(m.members)
		c.mu.Lock()
		c.topology.setMembers(m.swarm, c.self, members)
		c.mu.Unlock()
	}
}

func (c *core) planSwarms() plan {
	peers := make(map[node.ID]bool)
	free := c.topology.maxPeers
	for _, p := range c.server.Peers() {
		peers[p.ID()] = true
		if !p.Trusted() {
			free--
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.topology.direct)
	for id, l := range c.current { // the topology has not lost them yet
		peers[id] = true
		c.topology.direct[id] = !l.relayed
	}
	p := c.topology.plan(time.Now(), peers, free)
	for id, l := range c.current {
		if p.slots.Uses[id].Chosen || l.hasSentTies() {
			l.wake.send()
		}
	}
	return p
}

func (c *core) carryOut(p plan, slots attach.Server) {
	slots.SetSlots(p.slots)
	for _, id := range p.dismiss {
		slots.Dismiss(id)
	}
	for _, id := range p.dial {
		c.loops.Go(func() { c.dialMember(id) })
	}
}

func (c *core) dialMember(id node.ID) {
	n := &node.Node{ID: id, Scheme: node.V4}
	lease, err := c.server.Dial(c.ctx, n)
	lease.Release()
	if err != nil {
		c.log.Debug("dial failed", "peer", n.Short(), "err", err)
		c.server.Retry(id) // the topology has its own pauses, which must not delay the program's dials
	}
	usable := lease.Peer().Runs(protocolName)
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.topology.dialling, id)
	c.swarmErr = err
	if !usable && c.current[id] == nil {
		c.topology.lost(id, time.Now())
	}
	c.review.send()
}
