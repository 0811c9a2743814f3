package p2p

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"kith/internal/attach"
	"kith/node"
)

// A Mesh is a *mesh.Network. It is an interface so that only programs that import package mesh link TLS and QUIC.
// Programs must not implement it.
type Mesh interface {
	// Deprecated: Only Server.Start may call Attach, whose second argument is internal. Set Server.Mesh instead.
	Attach(*Server, *meshParts) error
}

type meshParts = attach.Parts[Transport, Pending, Protocol, Discovery, *Peer]

// A connAcceptor is the Transport of RLPx.
type connAcceptor interface{ pending(net.Conn) Pending }

// attachMesh puts the transports, protocols and limits of the Mesh into the configuration.
func (c *config) attachMesh() error {
	if c.Mesh == nil {
		return nil
	}
	if c.PrivateKey == nil {
		return errors.New("p2p: start: Mesh needs a PrivateKey instead of a Transport")
	}
	m := &meshParts{RLPx: c.Transport, AcceptRLPx: c.Transport.(connAcceptor).pending, MaxPeers: c.MaxPeers}
	if err := c.Mesh.Attach(c.server, m); err != nil {
		return fmt.Errorf("p2p: start: %w", err)
	}
	if m.UsesRLPx {
		c.warnAboutHello()
	}
	c.mesh = m
	c.Transport, c.Relay = m.Direct, m.Relayed
	c.MaxPeers = m.MaxPeers
	// All nodes connect at once when a relay has restarted. Elsewhere, the 64 circuits of one address would fill the 50
	// pending handshakes of RLPx.
	if !c.limitsLikeRLPx() {
		c.maxPending = cmp.Or(c.server.MaxPendingPeers, DefaultMaxPendingPeersOnDemand)
	}
	c.Protocols = append(c.Protocols, m.Protocols...)
	c.Discovery = slices.Insert(c.Discovery, 0, m.Resolver)
	c.TrustedNodes = slices.Concat(c.TrustedNodes, m.Relays)
	c.Epoch = cmp.Or(c.Epoch, uint64(time.Now().UnixMilli()))
	if substitute := c.Substitute; substitute != nil {
		c.Substitute = func(s Session, theirs Hello, p Protocol) Protocol {
			if slices.Contains(caps(m.Protocols), p.Cap()) {
				return p
			}
			return substitute(s, theirs, p)
		}
	}
	return c.checkProtocols()
}

// runMesh runs the mesh once started is closed, because the mesh uses the methods of the Server.
func (c *core) runMesh(started <-chan struct{}) {
	if m := c.cfg.mesh; m != nil {
		c.loops.Go(func() {
			<-started
			m.Run(c)
		})
	}
}

// finders returns the Discovery without that of the mesh, which only resolves.
func (c *config) finders() []Discovery {
	if c.mesh != nil {
		return c.Discovery[1:]
	}
	return c.Discovery
}

// ownProtocols returns the Protocols without those of the mesh.
func (c *config) ownProtocols() []Protocol {
	if c.mesh != nil {
		return c.Protocols[:len(c.Protocols)-len(c.mesh.Protocols)]
	}
	return c.Protocols
}

func (c *config) isRelay(id node.ID) bool { return c.mesh != nil && slices.Contains(c.mesh.Relays, id) }

// offered returns the protocols for our hello. A relay that Admit rejects can only relay.
func (c *config) offered(s Session) []Protocol {
	_, overRLPx := s.(keyedSession)
	onlyRelays := c.isRelay(s.Remote()) && c.Admit != nil && c.Admit(s.Remote()) != nil
	switch {
	case onlyRelays && overRLPx:
		return nil
	case onlyRelays:
		return c.mesh.Protocols
	case overRLPx:
		return c.ownProtocols()
	}
	return c.Protocols
}

// isUseless reports whether a session would run none of our protocols. Those of the mesh count only with a relay.
func (c *config) isUseless(n *conn, theirs []Cap) bool {
	if c.isRelay(n.session.Remote()) || (c.mesh != nil && c.mesh.Serves) {
		return len(shared(n.offered, theirs)) == 0
	}
	own := c.ownProtocols()
	return len(own) > 0 && len(shared(own, theirs)) == 0
}

// outlivesRun reports whether a ChannelEnder continues after a Run has returned err. With a mesh the peer is
// disconnected, as over RLPx, unless the other protocols are finishing their work on a replaced session, or the
// session is one with a relay. The side that decides so closes the channel, and the other one gets io.EOF.
func (c *core) outlivesRun(p *Peer, err error) bool {
	if c.cfg.mesh == nil || c.cfg.mesh.Serves || c.cfg.isRelay(p.ID()) || p.isRetired() {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return errors.Is(err, io.EOF) && p.replaced != nil && c.conns[p.ID()] != nil
}

// endLookupLocked cancels the direct dial of a relayed peer that had to ask the Discovery. The peer now sends its
// addresses, and the dial that punches the hole must not share one that waits for a lookup.
func (c *core) endLookupLocked(t target) {
	if d := c.dials[t]; c.cfg.mesh != nil && d != nil && len(d.node.Hosts) == 0 && c.conns[t.id] == nil {
		c.finishLocked(d, nil, false, ErrNoAddress)
	}
}

// expectsStrangers reports whether inbound connections are limited as in an open network.
func (c *config) expectsStrangers() bool { return c.Policy == Fill || c.mesh != nil }

// limitsLikeRLPx reports whether the stricter limits of RLPx apply to inbound handshakes.
func (c *config) limitsLikeRLPx() bool { return c.mesh == nil || (c.mesh.UsesRLPx && !c.mesh.Serves) }

// These limit the connections of one address to a node with a mesh.
// With the rate of RLPx, a relay would admit 64 nodes behind one router in 28 minutes.
// QUIC performs its handshake before this check.
const (
	meshBurst    = 128
	meshInterval = time.Second / 4
)

func (c *config) newThrottle() throttle {
	if !c.limitsLikeRLPx() {
		return throttle{byNetwork: true, burst: max(meshBurst, c.mesh.Sessions), interval: meshInterval}
	}
	return throttle{byNetwork: c.expectsStrangers()}
}
