package cluster

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"
	"time"

	"kith/cert"
	"kith/gossip"
	"kith/internal/deadline"
	"kith/internal/sockerr"
	"kith/mtls"
	"kith/node"
	"kith/p2p"
	"kith/port"
)

// A resumeHelper tells the ports how to dial a member whose connections wait, and when to give up. A verdict of
// death is no reason, because an outage causes one.
type resumeHelper core

var (
	_ port.Membership = (*resumeHelper)(nil)
	_ p2p.Retrier     = (*resumeHelper)(nil)
)

var (
	errMemberRestarted = errors.New("the member has restarted")
	errMemberLeft      = errors.New("the member has left")
	errMemberRevoked   = errors.New("the member's certificate has been revoked")
	errMemberLapsed    = errors.New("the member's certificate is no longer valid")
)

// endPoll is how often AwaitEnd looks at the member. Before the first look at its address, a process that was
// killed has closed its listener too, and on most networks a member that is alive has a new session.
const endPoll = 250 * time.Millisecond

func (h *resumeHelper) Dial(ctx context.Context, n *node.Node) (*p2p.Lease, error) {
	return h.server.Dial(ctx, n)
}

func (h *resumeHelper) Retry(id node.ID) { h.server.Retry(id) }

func (h *resumeHelper) AwaitEnd(ctx context.Context, lost *p2p.Peer) error {
	var verified *cert.Snapshot
	for round := 0; ; round++ {
		if err := h.departure(lost.Ref()); err != nil {
			return err
		}
		if h.certs != nil && h.certs.Current() != verified { // the member may have been forgotten as dead
			verified = h.certs.Current()
			if revoked(verified, lost) {
				return errMemberRevoked
			}
		}
		if !deadline.Sleep(ctx, endPoll) {
			return ctx.Err()
		}
		if round == 0 {
			if err := h.stopped(ctx, lost); err != nil {
				return err
			}
		}
	}
}

// departure returns nil unless the generation has left or has been replaced.
func (h *resumeHelper) departure(ref node.Ref) error {
	m, ok := h.gossip.Member(ref.ID)
	if !ok {
		past := h.gossip.Past()
		if i := slices.IndexFunc(past, func(m gossip.Member) bool { return m.ID == ref.ID }); i >= 0 {
			m = past[i]
		}
	}
	switch {
	case m.Generation > ref.Generation:
		return errMemberRestarted
	case m.Generation < ref.Generation || m.State != gossip.Left:
		return nil
	case m.Revoked:
		return errMemberRevoked
	case m.Lapsed:
		return errMemberLapsed
	}
	return errMemberLeft
}

func revoked(now *cert.Snapshot, p *p2p.Peer) bool {
	s, ok := p.Session().(mtls.Certified)
	return ok && cert.ReasonOf(now.Trust.Verify([]*x509.Certificate{s.PeerCertificate()}, time.Now())) == cert.Revoked
}

// stopped returns an error if the session was reset and the member's own address refuses connections. A reset
// alone proves nothing, because routers send them too. After a timeout the address proves nothing either: this
// node may be on another network.
func (h *resumeHelper) stopped(ctx context.Context, lost *p2p.Peer) error {
	address := h.ownAddress(lost)
	if address == "" || !errors.Is(lost.Session().Err(), p2p.DiscNetworkError) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if !sockerr.Is(h.knock(ctx, address), syscall.ECONNREFUSED) || h.server.Peer(lost.ID()) != nil {
		return nil
	}
	return fmt.Errorf("the member has stopped: %s refuses connections", address)
}

// knock connects over TCP if it can: after a refusal, a dial would try QUIC for another half second.
func (h *resumeHelper) knock(ctx context.Context, address string) error {
	if h.mtls == nil {
		lease, err := h.server.Dial(ctx, &node.Node{Hosts: []string{address}})
		lease.Release()
		return err
	}
	dial := new(net.Dialer).DialContext
	if h.mtls.Network != nil {
		dial = h.mtls.Network.DialContext
	}
	conn, err := dial(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return conn.Close()
}

// ownAddress returns the address of a peer if it is known to accept TCP there, or "". A router in front of a
// member refuses connections too.
func (h *resumeHelper) ownAddress(p *p2p.Peer) string {
	switch {
	case !p.Relay().IsZero() || p.Stats().Carrier == "quic":
		return ""
	case !p.Inbound():
		return p.RemoteAddr().String()
	}
	m, _ := h.gossip.Member(p.ID())
	hosts := p.Node().Hosts // its address in the session, with the port of its listener
	noRouter := len(m.Reach.Relays) == 0 && (len(m.Addresses) == 1 || p.RemoteAddr().Addr().IsLoopback())
	if len(hosts) == 1 && slices.Contains(m.Addresses, hosts[0]) && (m.Reach.Relay || noRouter) {
		return hosts[0]
	}
	return ""
}
