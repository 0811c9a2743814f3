package backend

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"kith/cluster"
	"kith/control/internal/admin"
	"kith/control/internal/tunnel"
	"kith/gossip"
	"kith/internal/access"
	"kith/internal/deadline"
	"kith/internal/parts"
	"kith/internal/wiring"
	"kith/port"
)

// targetInterval is how often the target of a forward is looked up. That sends nothing.
const targetInterval = time.Second

// rejectedInterval is the pause before a target that has rejected this node is tried again. It is longer than
// RetryInterval, because the provider logs each attempt.
const rejectedInterval = 10 * time.Second

// ForwardPart describes one end of a forward for the table of a node.
func ForwardPart(kind parts.Kind, listen string, to admin.Target) parts.Part {
	return parts.Part{Kind: kind, Address: listen, To: targetText(to)}
}

// targetText returns the target of a forward in the form of the configuration.
func targetText(to admin.Target) string {
	if to.Port == 0 {
		return to.Peer
	}
	return fmt.Sprint(to.Peer, ":", to.Port)
}

// WatchTarget reports to the node of the cluster whether a member offers the target of a forward and admits this
// node, until ctx is cancelled.
func (b *Backend) WatchTarget(ctx context.Context, listen string, to admin.Target) {
	state := wiring.Of(b.cluster.node).Parts.Add(ForwardPart(parts.Target, listen, to))
	defer state.Remove()
	isGuest := false
	for ctx.Err() == nil {
		m, err := b.checkTarget(ctx, to)
		if m.State != gossip.Unknown { // a guest can sleep for longer than the node remembers it
			isGuest = m.Guest
		}
		if err == nil {
			err = b.checkAccess(ctx, to)
		}
		if isGuest && !isAlive(&m) {
			err = nil
		}
		state.Set(err)
		deadline.Sleep(ctx, deadline.Align(targetInterval))
	}
}

// checkAccess returns an error if the target has rejected the latest connection. Members do not announce their rules,
// so only asking them shows a repair.
func (b *Backend) checkAccess(ctx context.Context, to admin.Target) error {
	if at, isRejected := b.forwards.rejectedAt(to); isRejected && time.Since(at) >= rejectedInterval {
		b.forwards.setRejected(to, !b.isAdmitted(ctx, to))
	}
	if _, isRejected := b.forwards.rejectedAt(to); isRejected {
		return parts.ErrRejected
	}
	return nil
}

// isAdmitted reports whether any provider of the target admits this node.
func (b *Backend) isAdmitted(ctx context.Context, to admin.Target) bool {
	to, err := b.lookUpHost(ctx, to)
	if err != nil {
		return false // checkTarget reports it
	}
	s := b.service(to)
	if s == nil {
		return b.probeRules(ctx, to.Peer, to.Port)
	}
	return slices.ContainsFunc(s.Providers(), func(p cluster.Provider) bool { return b.probeRules(ctx, p.Member.String(), p.Port) })
}

// probeRules reports whether a port admits this node. It opens no connection, because the service may accept only one.
func (b *Backend) probeRules(ctx context.Context, peer string, number uint16) bool {
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	c, err := b.connectPeer(port.WithName(ctx, access.ProbeName), admin.Target{Peer: peer, Port: number})
	if err == nil { // the peer is free to use that name
		c.Close()
	}
	return err == nil || errors.Is(err, port.ErrNoPort)
}

var noMember = gossip.Member{State: gossip.Unknown}

// checkTarget returns why no member would accept a connection, and the member if the target names a known one.
func (b *Backend) checkTarget(ctx context.Context, to admin.Target) (gossip.Member, error) {
	to, err := b.lookUpHost(ctx, to)
	if err != nil {
		return noMember, unknownTarget(err)
	}
	s := b.service(to)
	if s == nil {
		return b.cluster.checkMember(to)
	}
	if !slices.ContainsFunc(s.Providers(), b.cluster.providesStream) {
		return noMember, errors.New("no member offers it; kith ports lists the services")
	}
	return noMember, nil
}

func unknownTarget(err error) error {
	return fmt.Errorf("%s; kith members lists the members", tunnel.Reason(err))
}

func (c *clusterNetwork) checkMember(to admin.Target) (gossip.Member, error) {
	ref, err := c.find(to.Peer)
	if err != nil {
		return noMember, unknownTarget(err)
	}
	m, _ := c.index().Member(ref.ID) // otherwise its state is Unknown
	isReplaced := ref.Generation != 0 && ref.Generation != m.Generation
	switch {
	case !isAlive(&m) || isReplaced:
		return m, fmt.Errorf("%s has left or has failed; kith members lists the members", to.Peer)
	case !hasStream(m, to.Port):
		return m, fmt.Errorf("%s has no port %d of mode stream; kith ports lists the ports", to.Peer, to.Port)
	}
	return m, nil
}

func (c *clusterNetwork) providesStream(p cluster.Provider) bool {
	m, _ := c.node.Member(p.Member.ID) // one that has just been removed has no ports
	return hasStream(m, p.Port)
}

func hasStream(m gossip.Member, number uint16) bool {
	return slices.ContainsFunc(m.Ports, func(p gossip.Port) bool { return p.Number == number && port.Mode(p.Mode) == port.Stream })
}
