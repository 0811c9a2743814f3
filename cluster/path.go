package cluster

import "kith/node"

// A Path is how a session with a member runs.
type Path struct {
	// Carrier is "tcp", "quic" or "relay".
	Carrier string
	// Relay is the member through which the session runs, or zero if it is direct.
	Relay node.ID
	// NoDirect says why there is no direct session, as a clause such as "its router uses a different
	// port for each peer". It is empty for a direct one, and until the first attempt has finished.
	NoDirect string
}

// Path returns how the session with a member runs. ok is false if there is none. A relayed session is
// replaced by a direct one as soon as that is possible.
func (n *Node) Path(id node.ID) (p Path, ok bool) {
	c := n.latest()
	if c == nil {
		return p, false
	}
	peer := c.server.Peer(id)
	if peer == nil {
		return p, false
	}
	p = Path{Carrier: peer.Stats().Carrier, Relay: peer.Relay()}
	if !p.Relay.IsZero() {
		p.NoDirect = c.traversal.NoDirect(peer)
	}
	return p, true
}
