package cluster

import (
	"context"

	"kith/cluster/internal/pki"
	"kith/node"
	"kith/p2p"
)

// ErrNoRenewal means that the node's certificate is due for renewal, and no living member has the key of
// the CA.
var ErrNoRenewal = pki.ErrNoRenewal

// renewalProtocol returns the protocol with which members renew certificates. There is none without
// certificate files, or if the user has a protocol with the same name.
func (r *run) renewalProtocol() []p2p.Protocol {
	if r.files == nil {
		return nil
	}
	x := pki.NewRenewal(r.ref.ID, r.files, r.signer, r.log, r.ctx.Done())
	x.Members = r.gossip.Members
	x.Dial = func(ctx context.Context, id node.ID) (release func(), err error) {
		lease, err := r.server.Dial(ctx, &node.Node{ID: id})
		if err != nil {
			return nil, err
		}
		return lease.Release, nil
	}
	protocols := r.unlessCustom(x.Protocol())
	if protocols != nil {
		r.renewal = x
	}
	return protocols
}
