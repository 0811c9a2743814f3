//go:build linux

package main

import (
	"context"
	"sync/atomic"
	"time"

	"kith/bench/report"
)

// A handler answers the requests of every system. The zero handler returns the request at once.
type handler struct {
	pool  chan struct{} // limits the calls that work at the same time; may be nil
	sleep time.Duration
	steps int // of a computation, about 2 ns each. A loop on the clock would do less work when it is preempted
}

// computed keeps the compiler from removing the computation.
var computed atomic.Uint64

// serve gives up if ctx is cancelled before the work begins, as database/sql does while it waits for a connection.
func (h handler) serve(ctx context.Context, data []byte) ([]byte, error) {
	if h.pool != nil {
		select {
		case h.pool <- struct{}{}:
			defer func() { <-h.pool }()
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	if h.steps > 0 {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		computed.Store(xorshift(h.steps))
	}
	time.Sleep(h.sleep)
	return data, nil
}

func xorshift(steps int) uint64 {
	x := uint64(1)
	for range steps {
		x ^= x << 13
		x ^= x >> 7
		x ^= x << 17
	}
	return x
}

// capacity measures how many calls per second the pool, or else one core, completes without any network.
func (h handler) capacity() float64 {
	var seconds []float64
	for first := time.Now(); time.Since(first) < 200*ms; {
		began := time.Now()
		get(h.serve(context.Background(), nil))
		seconds = append(seconds, time.Since(began).Seconds())
	}
	median, _ := report.Median(seconds) // there is at least one value
	return float64(max(1, cap(h.pool))) / median
}
