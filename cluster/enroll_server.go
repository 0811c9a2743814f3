package cluster

import (
	"errors"
	"slices"

	"kith/cluster/internal/enroll"
	"kith/cluster/internal/invite"
	"kith/gossip"
	"kith/p2p"
)

// joins is how a run takes part in invitations, which begins when its program calls Node.Invitations.
type joins struct {
	served chan struct{} // closed when member is set; nil if the node cannot take part
	member *enroll.Member
}

// joinProtocol is offered on every session, because Node.Invitations may be called after Start. Until then the
// node announces nothing, so that no member sends it a request.
func (r *run) joinProtocol() []p2p.Protocol {
	offer := r.unlessCustom(enroll.Protocol(func(peer *p2p.Peer, rw p2p.MsgReadWriter) error {
		select {
		case <-r.joins.served:
			return r.joins.member.Run(peer, rw)
		case <-peer.Done():
			return peer.Err()
		}
	}))
	if r.mtls == nil || offer == nil {
		return nil
	}
	r.joins.served = make(chan struct{})
	return offer
}

// serveJoins lets machines without a certificate join through this member, unless noJoins is set. issuer is nil
// unless it is a signer. Call it once, after assemble. Before the server has started is best, because a machine
// that arrives earlier gets the answer that this member does not accept invitations.
func (r *run) serveJoins(issuer invite.Issuer, noJoins bool) {
	if r.joins.served == nil {
		return
	}
	m := &enroll.Member{Certs: r.certs, Members: r.gossip.Members, Dialer: r.server, Issuer: issuer, Log: r.log}
	if issuer != nil {
		m.CA = r.signer.CA
	}
	r.joins.member = m
	close(r.joins.served)
	hosts := func() []string { return slices.Concat(r.gossip.Seeds, knownHosts(r.node.statePath())) }
	r.loops.Go(func() { m.Return(r.ctx, r.certs, r.mtls.Network, hosts) })
	if noJoins || r.mtls.NoTCP || r.server.ListenAddr == "" {
		return
	}
	stop := r.mtls.ServeJoins(m)
	r.loops.Go(func() {
		<-r.ctx.Done()
		stop()
	})
	switch err := r.gossip.SetAcceptsJoins(true); {
	case errors.Is(err, gossip.ErrNotStarted):
		r.gossip.AcceptsJoins = true
	case err != nil && !errors.Is(err, gossip.ErrClosed):
		r.log.Warn("cannot announce that this member accepts joins; invitations will not name it", "err", err)
	}
}
