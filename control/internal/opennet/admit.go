package opennet

import (
	"errors"
	"net"
	"slices"

	"kith/mesh"
	"kith/node"
	"kith/p2p"
	"kith/port"
)

// errNotAdmitted is also sent to the rejected node.
var errNotAdmitted = errors.New("the id is not listed in open.admit")

// admitOnly returns a p2p.Server.Admit. A nil list admits all nodes.
func admitOnly(ids []node.ID) func(node.ID) error {
	if ids == nil {
		return nil
	}
	return func(id node.ID) error {
		if !slices.Contains(ids, id) {
			return errNotAdmitted
		}
		return nil
	}
}

// ListenFor is port.Mux.ListenDeferred for the listed nodes. It rejects sessions over RLPx, which some peers
// compress: other programs' streams mix secrets with an attacker's text, so their sizes would reveal them.
func (n *Node) ListenFor(number uint16, name string, ids []node.ID) (net.Listener, error) {
	admit := func(p *p2p.Peer) bool { return mesh.IsTLS(p) && slices.Contains(ids, p.ID()) }
	return n.Ports.ListenDeferredFor(number, name, port.Rule{Names: []string{"*"}, Admit: admit})
}
