package cluster

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"kith/gossip"
	"kith/internal/access"
	"kith/internal/deadline"
	"kith/internal/hostname"
	"kith/internal/latecomer"
	"kith/internal/optional"
	"kith/internal/roster"
	"kith/internal/wiring"
	"kith/mtls"
	"kith/node"
	"kith/p2p"
)

// dialerFor returns the dialer for a member that peer refers to as in Find, and that find has returned.
func (c *core) dialerFor(ctx context.Context, peer string, ref node.Ref) p2p.Dialer {
	peer = cmp.Or(roster.Resolved(ctx), peer)
	if isJustName(peer, ref) {
		return nameDialer{nameFollower{c, peer}}
	}
	return idDialer{callDialer{c}, ref.ID}
}

// dialerForRef is like dialerFor, but does not wait for a port.
func (c *core) dialerForRef(ctx context.Context, ref node.Ref) p2p.Dialer {
	if peer := roster.Resolved(ctx); peer != "" && isJustName(peer, ref) {
		return nameFollower{c, peer}
	}
	return callDialer{c}
}

func isJustName(peer string, ref node.Ref) bool {
	_, err := node.ParseRef(hostname.Bare(peer))
	return err != nil && ref.Generation == 0
}

// An idDialer dials the member that a program has chosen by its id. Services use the plain callDialer, because they
// try another provider instead of waiting for a port.
type idDialer struct {
	callDialer
	id node.ID
}

var _ optional.JoinWatcher = idDialer{}

func (d idDialer) JoinedAt() time.Time { return wiring.Of(d.core.gossip).JoinedAt(d.id) }

func (d idDialer) AwaitAnnouncement(ctx context.Context, number uint16) {
	d.core.awaitAnnouncement(ctx, d.id, number)
}

// A nameDialer is a nameFollower that also waits for the port of a new member.
type nameDialer struct{ nameFollower }

var _ optional.JoinWatcher = nameDialer{}

func (d nameDialer) JoinedAt() time.Time { return d.current().JoinedAt() }

func (d nameDialer) AwaitAnnouncement(ctx context.Context, number uint16) {
	d.current().AwaitAnnouncement(ctx, number)
}

func (d nameDialer) current() idDialer {
	ref, _ := d.core.find(d.name) // Dial reports the error, and the zero id has never joined
	return idDialer{callDialer{d.core}, ref.ID}
}

// A nameFollower dials the member that has a name now, whatever id the port.Client asks for. So a call by name that has
// not reached its member goes to the successor.
type nameFollower struct {
	core *core
	name string
}

var (
	_ p2p.Retrier           = nameFollower{}
	_ optional.NameFollower = nameFollower{}
)

func (nameFollower) FollowsName() {}

func (d nameFollower) Retry(node.ID) {
	if ref, err := d.core.find(d.name); err == nil {
		d.core.server.Retry(ref.ID)
	}
}

func (d nameFollower) Dial(ctx context.Context, _ *node.Node) (*p2p.Lease, error) {
	for {
		ref, err := d.core.find(d.name)
		if err != nil {
			return nil, err
		}
		if lease, moved, err := d.dialWhileNamed(ctx, ref.ID); !moved {
			return lease, err
		}
	}
}

// dialWhileNamed gives up as soon as the name has moved to the successor of a member with a process key. Behind NAT,
// the dial of the old id would fail only after DialTimeout, and with it all calls that wait.
func (d nameFollower) dialWhileNamed(ctx context.Context, id node.ID) (lease *p2p.Lease, moved bool, err error) {
	c := d.core
	if m, _ := c.gossip.LastKnown(id); !m.ProcessKey {
		lease, err = callDialer{c}.Dial(ctx, &node.Node{ID: id})
		return lease, false, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for range c.gossip.Changes(ctx) {
			if now, err := c.find(d.name); err == nil && now.ID != id {
				moved = true
				cancel()
				return
			}
		}
	})
	lease, err = callDialer{c}.Dial(ctx, &node.Node{ID: id})
	if other, ok := errors.AsType[*access.OtherNodeError](err); ok && other.Name == d.name {
		deadline.Sleep(ctx, latecomer.Wait) // the successor has answered before the news of its join has arrived
	}
	cancel()
	watcher.Wait()
	return lease, moved && err != nil, err
}

// verifyPredecessors closes the dead sessions of a member with a process key that has restarted at the same addresses, so
// that the calls that wait there dial again. Nothing resets such a session over QUIC, or after a loss of power, and its
// timeout is longer than DialTimeout.
func (c *core) verifyPredecessors(e *gossip.Event) {
	m, _ := c.gossip.Member(e.ID)
	if !m.ProcessKey || m.Light { // a host ends the sessions of a light member that it has lost
		return
	}
	for _, old := range c.index.Named(m.Name) {
		if !slices.Equal(old.Addresses, m.Addresses) { // a replica elsewhere may only have paused
			continue
		}
		p := c.server.Peer(old.ID)
		if p == nil || !wiring.Of(c.gossip).RestartedInPlace(old.ID) {
			continue
		}
		if s, ok := p.Session().(mtls.Verifier); ok {
			c.loops.Go(func() { _ = s.Verify(c.ctx) }) // the users of the session get its error
		}
	}
}
