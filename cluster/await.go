package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"kith/gossip"
	"kith/node"
	"kith/port"
)

// newPortWait is how long AwaitMember waits for a port of a member that has just joined. The announcement of
// a port reaches all members within 2 s at 20 % loss.
const newPortWait = 3 * time.Second

// AwaitMember waits until this node knows the member that peer refers to as in Find, by name or by id. Call it before
// ConnectTo or Dial if the member may start later: they do not wait for an id, and for a name only for DialTimeout.
//
// Many programs open their ports just after they have joined. So if the member joins during the call, AwaitMember
// also waits for its port with this number, at most for 3 s. A nil error does not mean that the port is open.
//
// If ctx is cancelled first, the error wraps gossip.ErrUnknown or port.ErrNoPort.
func (n *Node) AwaitMember(ctx context.Context, peer string, number uint16) error {
	c, err := n.running()
	if err != nil {
		return err
	}
	_, err = c.findKnown(ctx, peer)
	if errors.Is(err, gossip.ErrUnknown) {
		err = c.awaitNewMember(ctx, peer, number)
	}
	if err != nil {
		return notRun("cluster: wait for "+peer, err)
	}
	return nil
}

// findKnown is like find, but rejects an id whose addresses are unknown.
func (c *core) findKnown(ctx context.Context, peer string) (node.ID, error) {
	ref, err := c.find(peer)
	if err != nil {
		return node.ID{}, err
	}
	_, err = c.gossip.Resolve(ctx, ref.ID)
	return ref.ID, err
}

func (c *core) awaitNewMember(ctx context.Context, peer string, number uint16) error {
	var id node.ID
	err := c.awaitKnown(ctx, func() (err error) {
		id, err = c.findKnown(ctx, peer)
		return err
	})
	if err != nil {
		return err
	}
	return c.awaitNewPort(ctx, id, number)
}

// awaitNewPort does not fail after newPortWait, because a member may have more ports than it can announce.
func (c *core) awaitNewPort(ctx context.Context, id node.ID, number uint16) error {
	limited, cancel := context.WithTimeout(ctx, newPortWait)
	defer cancel()
	for range c.gossip.Changes(limited) {
		m, _ := c.gossip.Member(id)
		if slices.ContainsFunc(m.Ports, func(p gossip.Port) bool { return p.Number == number }) {
			return nil
		}
	}
	if ctx.Err() != nil {
		return c.gaveUp(ctx, port.ErrNoPort)
	}
	return nil
}
