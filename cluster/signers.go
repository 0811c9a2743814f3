package cluster

import (
	"crypto/x509"

	"kith/gossip"
	"kith/internal/joinrules"
	"kith/internal/roster"
	"kith/node"
)

// A signerWatch notices that a cluster has lost its last signer. It is not safe for concurrent use.
type signerWatch struct {
	living roster.Roster[node.ID]
	seen   bool // whether there has been one
}

// isMissing reports whether no signer is alive, although this node has seen one or was invited by one.
func (w *signerWatch) isMissing(g *gossip.Gossip, own *x509.Certificate) bool {
	signs := func(m *gossip.Member) (node.ID, bool) { return m.ID, m.Renewer && isLiving(m) }
	if len(w.living.Update(g, signs)) > 0 {
		w.seen = true
		return false
	}
	_, invited := joinrules.InvitationOf(own)
	return invited || w.seen
}
