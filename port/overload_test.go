package port

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/deadline"
	"kith/internal/tier"
	"kith/p2p/p2ptest"
)

// answersOf calls a handler 100 times a second with a timeout of one second. It returns the number of answers to the
// calls of the last 10 of 16 seconds.
func answersOf(t *testing.T, server *Mux, trip time.Duration, h HandlerFunc) int32 {
	r := newRig(t, &p2ptest.Network{Delay: trip / 2}, new(Mux), server)
	handle(t, r.b, 1, Request, h)
	c := r.connect(t, 1)
	var answered atomic.Int32
	var calls sync.WaitGroup
	for i := range 1600 {
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if _, err := c.Request(ctx, nil); err == nil && i >= 600 {
				answered.Add(1)
			}
		})
		time.Sleep(10 * time.Millisecond)
	}
	calls.Wait()
	return answered.Load()
}

// The handlers share a bottleneck for ten requests a second.
func TestOverload_SharedBottleneck(t *testing.T) {
	tier.Slow(t)
	for _, trip := range []time.Duration{0, 400 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			const slice = 20 * time.Millisecond
			var running atomic.Int64
			got := answersOf(t, new(Mux), trip, func(ctx context.Context, _ *Message) ([]byte, error) {
				running.Add(1)
				defer running.Add(-1)
				for left := 200 * time.Millisecond; left > 0 && deadline.Sleep(ctx, slice); {
					left -= min(slice, 2*slice/time.Duration(running.Load()))
				}
				return nil, ctx.Err()
			})
			if got < 80 {
				t.Errorf("round trip of %v: %d of 100 possible requests are answered", trip, got)
			}
		})
	}
}

func TestOverload_LongPollsStartAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var prompt atomic.Int32
		answersOf(t, new(Mux), 0, func(ctx context.Context, _ *Message) ([]byte, error) {
			if end, _ := ctx.Deadline(); time.Until(end) >= time.Second {
				prompt.Add(1)
			}
			<-ctx.Done()
			return nil, nil
		})
		if prompt.Load() != 1600 {
			t.Errorf("%d of 1600 polls have started at once", prompt.Load())
		}
	})
}

// The handlers wait for a pool that answers 50 requests a second, and give up before their callers do.
func TestOverload_OwnTimeout(t *testing.T) {
	tier.Slow(t)
	for _, off := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			pool := make(chan struct{}, 5)
			got := answersOf(t, &Mux{NoAdaptiveLimit: off}, 0, func(ctx context.Context, _ *Message) ([]byte, error) {
				ctx, cancel := context.WithTimeout(ctx, 805*time.Millisecond)
				defer cancel()
				select {
				case pool <- struct{}{}:
					deadline.Sleep(ctx, 100*time.Millisecond)
					<-pool
				case <-ctx.Done():
				}
				return nil, errors.Join(ctx.Err())
			})
			if limited := got >= 400; limited == off {
				t.Errorf("with NoAdaptiveLimit = %v, %d of 500 possible requests are answered", off, got)
			}
		})
	}
}
