package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// leaveTimeout limits how long Shutdown waits for its news to be sent, so that an unreachable neighbour does not
// use up the time for draining. Close tries again.
const leaveTimeout = time.Second

// Shutdown ends the node without failed calls. It takes these steps:
//
//  1. [Node.Leave], so that the members choose other providers and owners instead of waiting for this one.
//  2. [Node.Drain], which waits for the calls in progress and for the connections that members have opened.
//  3. It waits until the subscribers of [Node.Topics] have what this node has published.
//  4. [Node.Close].
//
// If ctx ends during the first three, Shutdown closes the node at once, and the error wraps that of ctx and says
// what was not finished. Idle connections count too, so give ctx a deadline, and first stop the servers that
// accept them, for example with http.Server.Shutdown.
//
// The node is closed when Shutdown returns. Like Close, it may be called at any time and more than once, but not
// by a handler.
func (n *Node) Shutdown(ctx context.Context) error {
	defer n.Close()
	r, err := n.running()
	if err != nil {
		return nil // there is nothing to finish
	}
	r.draining.Store(true) // the probes report it from the first moment
	leaving, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	if err := r.gossip.Leave(leaving); err != nil {
		r.log.Debug("some members have not been told that this node leaves", "err", err)
	}
	if err := errors.Join(r.mux.Drain(ctx), n.flushTopics(ctx)); err != nil {
		return fmt.Errorf("cluster: shutdown: %w", err)
	}
	return nil
}
