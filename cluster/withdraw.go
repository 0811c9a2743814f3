package cluster

import (
	"slices"

	"kith/gossip"
	"kith/port"
)

// Withdraw removes a port of Handle without losing a call, while the node continues; see [port.Mux.Withdraw]. The
// members no longer list the port. A Service of this node uses it only if no other provider is left.
//
// The caller must close the result. It is nil, and nothing is removed, if there is no such port or the node has not
// been started.
func (n *Node) Withdraw(number uint16) *port.Withdrawal {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.mux == nil {
		return nil
	}
	w := n.mux.Withdraw(number)
	if w != nil {
		delete(n.handlers, number)
	}
	return w
}

// offers returns the ports with a name. Those that this node has withdrawn have the state Left.
func (c *core) offers(name string) []gossip.Offer {
	all := c.gossip.Offers(name)
	for _, p := range gossipPorts(c.mux.Withdrawn()) {
		announced := func(o gossip.Offer) bool { return o.Member == c.ref && o.Port == p }
		if p.Name == name && !slices.ContainsFunc(all, announced) {
			all = append(all, gossip.Offer{Member: c.ref, Name: c.gossip.Self().Name, State: gossip.Left, Port: p})
		}
	}
	return all
}

func (c *core) hasWithdrawn(p gossip.Port) bool {
	return slices.Contains(gossipPorts(c.mux.Withdrawn()), p)
}
