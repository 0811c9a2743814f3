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
// certificates, or if the user has a protocol with the same name.
func (r *run) renewalProtocol() []p2p.Protocol {
	if r.certs == nil {
		return nil
	}
	x := pki.NewRenewal(r.ref.ID, r.certs, r.signer, r.log, r.ctx.Done())
	x.Members = r.gossip.Members
	x.Dial = func(ctx context.Context, id node.ID) (release func(), err error) {
		lease, err := r.server.Dial(ctx, &node.Node{ID: id})
		if err != nil {
			return nil, err
		}
		return lease.Release, nil
	}
	if r.signer != nil {
		r.loops.Go(func() { r.signer.Watch(r.ctx) })
	}
	protocols := x.Protocols()
	if r.unlessCustom(protocols[0]) == nil {
		return nil
	}
	r.renewal = x
	r.loops.Go(func() { x.Announce(r.ctx) })
	return protocols
}
