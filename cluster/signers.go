package cluster

import (
	"crypto/x509"
	"slices"
	"time"

	"kith/gossip"
	"kith/internal/joinrules"
	"kith/node"
)

// A signerWatch notices that a cluster has lost its last signer. It is not safe for concurrent use.
type signerWatch struct {
	last     node.ID // the signer that was found last, or zero
	searched time.Time
}

// signerSearch is how often a node without a known signer copies the list of members to look for one.
const signerSearch = 10 * time.Second

// isMissing reports whether no signer is alive, although this node has seen one or was invited by one.
func (w *signerWatch) isMissing(g *gossip.Gossip, own *x509.Certificate, now time.Time) bool {
	signs := func(m gossip.Member) bool { return m.Renewer && (m.State == gossip.Alive || m.State == gossip.Suspect) }
	if m, ok := g.Member(w.last); ok && signs(m) {
		return false
	}
	if now.Sub(w.searched) >= signerSearch {
		w.searched = now
		members := g.Members()
		if i := slices.IndexFunc(members, signs); i >= 0 {
			w.last = members[i].ID
			return false
		}
	}
	_, invited := joinrules.InvitationOf(own)
	return invited || !w.last.IsZero()
}
