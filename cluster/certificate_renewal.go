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
func (c *core) renewalProtocol() []p2p.Protocol {
	if c.certs == nil {
		return nil
	}
	x := pki.NewRenewal(c.ref.ID, c.certs, c.signer, c.log, c.ctx.Done())
	x.Members = c.gossip.Members
	x.Departed = c.departedCertificates
	x.Dial = func(ctx context.Context, id node.ID) (release func(), err error) {
		lease, err := c.server.Dial(ctx, &node.Node{ID: id})
		if err != nil {
			return nil, err
		}
		return lease.Release, nil
	}
	if c.signer != nil {
		c.loops.Go(func() { c.signer.Watch(c.ctx) })
	}
	protocols := x.Protocols()
	if c.unlessCustom(protocols[0]) == nil {
		return nil
	}
	c.renewal = x
	c.loops.Go(func() { x.Announce(c.ctx) })
	return protocols
}
