package tunnel

import (
	"container/list"
	"context"
	"time"

	"kith/internal/deadline"
)

const (
	// maxFlows limits the flows of a forward or a connection. A new one displaces the one that has been idle longest.
	maxFlows = 4096
	// flowIdle is the time that RFC 4787 recommends for routers.
	flowIdle   = 5 * time.Minute
	sweepEvery = 15 * time.Second
)

// A flowTable has flows in the order of their last use. It has no clock and no lock. The zero value is ready to use.
type flowTable[K comparable, F any] struct {
	byKey map[K]*list.Element
	order list.List // of *flowEntry; the oldest is first
}

type flowEntry[K, F any] struct {
	key  K
	flow F
	used time.Time
}

func (t *flowTable[K, F]) len() int { return len(t.byKey) }

func (t *flowTable[K, F]) all(yield func(F) bool) {
	for at := t.order.Front(); at != nil && yield(at.Value.(*flowEntry[K, F]).flow); {
		at = at.Next()
	}
}

// use returns the zero value if there is no such flow.
func (t *flowTable[K, F]) use(key K, now time.Time) (flow F) {
	at := t.byKey[key]
	if at == nil {
		return flow
	}
	t.order.MoveToBack(at)
	e := at.Value.(*flowEntry[K, F])
	e.used = now
	return e.flow
}

func (t *flowTable[K, F]) add(key K, flow F, now time.Time) {
	if t.byKey == nil {
		t.byKey = make(map[K]*list.Element)
	}
	t.byKey[key] = t.order.PushBack(&flowEntry[K, F]{key, flow, now})
}

func (t *flowTable[K, F]) hasExpired(now time.Time) bool {
	return t.len() > 0 && now.Sub(t.order.Front().Value.(*flowEntry[K, F]).used) >= flowIdle
}

func (t *flowTable[K, F]) removeOldest() F {
	e := t.order.Remove(t.order.Front()).(*flowEntry[K, F])
	delete(t.byKey, e.key)
	return e.flow
}

func sweep(ctx context.Context, expire func(now time.Time)) {
	for deadline.Sleep(ctx, deadline.Align(sweepEvery)) {
		expire(time.Now())
	}
}
