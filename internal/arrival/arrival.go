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
	"strings"
	"sync"

	"kith/cluster"
	"kith/gossip"
	"kith/node"
	"kith/p2p"
)

// pings are needed in a row, because the first can overtake data that waits for the session's writer.
const pings = 2

// Await returns nil when the nodes of these peers have received what their sessions have accepted so far. A peer is
// an argument of [cluster.Node.Find], or "@NAME" for all providers of a service. Nothing is on its way to a peer that is
// unknown, has left or has no session, so those are skipped.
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
		} else if ref, err := n.Find(peer); err == nil {
			ids[ref.ID] = true
		}
	}
	return ids
}

func confirm(ctx context.Context, n *cluster.Node, id node.ID) error {
	peer := n.Server().Peer(id)
	if peer == nil {
		return nil
	}
	for range pings {
		if hasLeft(n, peer) {
			return nil
		}
		if _, err := n.Ping(ctx, node.Ref{ID: id}); err != nil && !hasLeft(n, peer) {
			return err
		}
	}
	return nil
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
