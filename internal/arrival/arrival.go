// Package arrival waits until what a node has sent has reached other members. The function close of JavaScript
// calls [Await] before [cluster.Node.Shutdown].
//
// A send or a write returns when the session has accepted its data, and a session that is closed has only a second to
// deliver that. At 500 kbit/s, a program that sent 600 kB and stopped its node lost up to a tenth.
package arrival

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"kith/cluster"
	"kith/gossip"
	"kith/node"
	"kith/p2p"
)

// pings are needed in a row, because the first can overtake data that waits for the session's writer.
const pings = 2

// maxPing limits the wait for a peer that keeps its session alive but does not answer. At 100 kbit/s, it is enough for
// the 1 MiB of a window.
const maxPing = 2 * time.Minute

// AwaitSending is like [Await], but also waits while large messages advance that the sessions have accepted only in
// part. It tells a slow link from a stuck receiver, for which it returns nil after a few round trips.
func AwaitSending(ctx context.Context, n *cluster.Node, peers []string) error {
	least := n.Stats().Ports.Unsent // only a new minimum counts, so later messages cannot prolong the wait forever
	// The credit for the next fragment can arrive at the very end of a round, so one idle round proves nothing.
	for idle := 0; idle < 2; {
		if err := Await(ctx, n, peers); err != nil {
			return err
		}
		idle++
		if unsent := n.Stats().Ports.Unsent; unsent < least {
			least = unsent
			idle = 0
		}
	}
	return nil
}

// Await returns nil when the nodes of these peers have received what their sessions have accepted so far. A peer is
// an argument of [cluster.Node.Find], or "@NAME" for all providers of a service. Nothing is on its way to a peer that is
// unknown or has no session, so those are skipped. One that has left still receives while it drains, and causes no error.
//
// It waits while bytes reach the peer, however slowly: a session on which none arrive is closed by its keepalive.
func Await(ctx context.Context, n *cluster.Node, peers []string) error {
	ids := resolve(n, peers)
	results := make(chan error, len(ids))
	var all sync.WaitGroup
	for id := range ids {
		all.Go(func() { results <- confirm(ctx, n, id) })
	}
	all.Wait()
	var failed error
	for range ids {
		failed = errors.Join(failed, <-results)
	}
	if failed != nil {
		return fmt.Errorf("the last data may not have arrived: %w", failed)
	}
	return nil
}

func resolve(n *cluster.Node, peers []string) map[node.ID]bool {
	ids := make(map[node.ID]bool)
	for _, peer := range peers {
		if name, ok := strings.CutPrefix(peer, "@"); ok {
			for _, p := range n.Service(name).Owners("") { // unlike Providers, it includes suspect members
				ids[p.Member.ID] = true
			}
			addDraining(ids, n, name)
		} else if ref, err := n.Find(peer); err == nil {
			ids[ref.ID] = true
		}
	}
	return ids
}

// addDraining adds the providers of a service that have left, but still have a session.
func addDraining(ids map[node.ID]bool, n *cluster.Node, service string) {
	for _, peer := range n.Server().Peers() {
		m, _ := n.Member(peer.ID())
		if m.State == gossip.Left && slices.ContainsFunc(m.Ports, func(p gossip.Port) bool { return p.Name == service }) {
			ids[m.ID] = true
		}
	}
}

func confirm(ctx context.Context, n *cluster.Node, id node.ID) error {
	peer := n.Server().Peer(id)
	if peer == nil {
		return nil
	}
	hadLeft := hasLeft(n, peer) // it may have restarted before a ping fails
	ctx, stop := untilGone(ctx, n, peer)
	defer stop()
	var err error
	for i := 0; i < pings && err == nil; i++ {
		err = ping(ctx, n, peer)
	}
	if hadLeft || hasLeft(n, peer) {
		return nil
	}
	return err
}

// untilGone returns a context that ends with the session of a peer that has left. A ping would dial it again.
func untilGone(ctx context.Context, n *cluster.Node, peer *p2p.Peer) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		select {
		case <-peer.Session().Done():
			if hasLeft(n, peer) {
				cancel()
			}
		case <-ctx.Done():
		}
	})
	return ctx, func() {
		cancel()
		watching.Wait()
	}
}

// ping repeats a ping that has timed out behind the data of a live session.
func ping(ctx context.Context, n *cluster.Node, peer *p2p.Peer) error {
	ctx, cancel := context.WithTimeout(ctx, maxPing)
	defer cancel()
	for {
		_, err := n.Ping(ctx, node.Ref{ID: peer.ID()})
		closed := peer.Session().Err()
		if err == nil && errors.Is(closed, p2p.DiscReadTimeout) {
			return closed // a new session has answered, and knows nothing of the data
		}
		if !errors.Is(err, context.DeadlineExceeded) || closed != nil || ctx.Err() != nil {
			return err
		}
	}
}

// hasLeft also asks the session, because a node that has left itself gets no more news of members.
func hasLeft(n *cluster.Node, peer *p2p.Peer) bool {
	end, ended := errors.AsType[*p2p.DisconnectError](peer.Session().Err())
	if ended && end.Remote && end.Reason == p2p.DiscQuitting {
		return true
	}
	m, listed := n.Member(peer.ID())
	return listed && m.State == gossip.Left
}
