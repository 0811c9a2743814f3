package traversal

import (
	"context"
	"slices"
	"time"

	"kith/internal/dialrace"
	"kith/node"
)

// A dial that has had no answer over TCP or QUIC for stallTime has stalled. maxStalled of them mean a partition.
const (
	stallTime  = time.Second
	maxStalled = 8
)

// limitQUIC decides whether a dial also tries QUIC, if TCP is known to work at both ends. Only one dial of a dead
// member at a time does, and no dial of a living one while many have stalled. In a partition several dials start
// every second, and an unanswered QUIC handshake sends over 10 kB.
func (a *Agent) limitQUIC(ctx context.Context, id node.ID) (_ context.Context, done func()) {
	last, _ := a.Gossip.LastKnown(id)
	if !last.Reach.Relay || !a.dialsOverTCP() {
		return ctx, func() {}
	}
	switch dead := a.isDeadAndPublic(id); {
	case dead && a.seeksDead.CompareAndSwap(false, true):
		return ctx, func() { a.seeksDead.Store(false) }
	case !dead && a.stalled.Load() < maxStalled:
		return ctx, a.countIfStalled()
	}
	return dialrace.WithTCPSufficient(ctx), func() {}
}

// countIfStalled counts a dial as stalled from stallTime on, until done is called.
func (a *Agent) countIfStalled() (done func()) {
	timer := time.AfterFunc(stallTime, func() { a.stalled.Add(1) })
	return func() {
		if !timer.Stop() {
			a.stalled.Add(-1)
		}
	}
}

// dialsOverTCP reports whether this node has an open session that it has dialled over TCP.
func (a *Agent) dialsOverTCP() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.ContainsFunc(a.observed.all, func(ob *observation) bool { return ob.dialled && ob.tcp && ob.ended.IsZero() })
}
