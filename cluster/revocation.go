package cluster

import (
	"kith/cluster/internal/pki"
	"kith/p2p"
)

// revocationProtocol returns the protocol with which members exchange revocation lists. There is
// none without certificate files, or if the user has a protocol with the same name.
func (r *run) revocationProtocol() []p2p.Protocol {
	if r.files == nil {
		return nil
	}
	x := pki.NewExchange(r.files, r.state.path+".crl", r.log)
	protocols := r.unlessCustom(x.Protocol())
	if protocols != nil {
		x.Restore(r.ctx)
		r.loops.Go(func() { x.Loop(r.ctx) })
	}
	return protocols
}
