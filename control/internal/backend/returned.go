package backend

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"kith/cluster"
	"kith/control/internal/admin"
	"kith/gossip"
	"kith/internal/deadline"
	"kith/internal/latecomer"
)

// After a restart of the node, its programs return in any order, and the first one may call the port of the last. So
// for latecomer.Wait after a program has reported its return, calls wait for a missing provider. They wait before their
// attempt, because the metrics count each call that finds no provider.

// returnPoll is the interval at which such a call looks for its provider.
const returnPoll = 20 * time.Millisecond

// A returnWait is the time in which calls wait for a missing provider. The zero value is over.
type returnWait struct {
	end atomic.Pointer[time.Time] // nil when it is over, so that a call need not read the clock
}

func (w *returnWait) begin() { w.end.Store(new(time.Now().Add(latecomer.Wait))) }

func (w *returnWait) isOver() bool {
	end := w.end.Load()
	if end != nil && !time.Now().Before(*end) {
		return w.end.CompareAndSwap(end, nil)
	}
	return end == nil
}

// await returns when the provider is there, the time is over or ctx is cancelled. The call then has its usual result.
func (w *returnWait) await(ctx context.Context, isThere func() bool) {
	for !w.isOver() && !isThere() && ctx.Err() == nil {
		deadline.Sleep(ctx, returnPoll)
	}
}

// awaitService waits for any provider of a service.
func (w *returnWait) awaitService(ctx context.Context, s *cluster.Service) {
	w.await(ctx, func() bool { return len(s.Providers()) > 0 })
}

// awaitMember waits until a certain member offers the service.
func (g group) awaitMember(ctx context.Context, peer string) {
	g.backend.returned.await(ctx, func() bool {
		ref, err := g.backend.cluster.node.Find(peer)
		return err == nil && slices.ContainsFunc(g.Providers(), func(p cluster.Provider) bool { return p.Member.ID == ref.ID })
	})
}

// awaitTarget waits for a provider of a service, or until a member has announced the port.
func (b *Backend) awaitTarget(ctx context.Context, to admin.Target) {
	if b.isOpen(to) {
		return // peers announce no ports
	}
	if s := b.service(to); s != nil {
		b.returned.awaitService(ctx, s)
		return
	}
	b.returned.await(ctx, func() bool {
		ref, err := b.cluster.node.Find(to.Peer)
		m, _ := b.cluster.index().Member(ref.ID)
		return err == nil && slices.ContainsFunc(m.Ports, func(p gossip.Port) bool { return p.Number == to.Port })
	})
}
