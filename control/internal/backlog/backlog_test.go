package backlog_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kith/control/internal/backlog"
	"kith/internal/deadline"
	"kith/port"
)

// Two workers need a second for each call.
func TestSend(t *testing.T) {
	for _, c := range []struct {
		name           string
		calls          int
		pause, timeout time.Duration
		answers        int // at least
	}{
		{"a burst that can be answered in time", 16, 0, 10 * time.Second, 16},
		{"1.2 times the capacity", 144, 417 * time.Millisecond, 3 * time.Second, 96},
		{"twice the capacity", 240, 251 * time.Millisecond, 3 * time.Second, 108},
		{"ten times the capacity", 1200, 51 * time.Millisecond, 3 * time.Second, 108},
	} {
		synctest.Test(t, func(t *testing.T) {
			var q backlog.Queue
			workers := make(chan struct{}, 2)
			call := func() error {
				ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
				defer cancel()
				if err := backlog.Send(ctx, &q, workers, struct{}{}, nil); err != nil {
					return err
				}
				defer func() { <-workers }()
				defer q.Done(ctx, time.Now())
				deadline.Sleep(ctx, time.Second)
				return ctx.Err()
			}
			var calls sync.WaitGroup
			var mu sync.Mutex
			count, took := make(map[error]int), make(map[error]time.Duration)
			for range c.calls {
				calls.Go(func() {
					began := time.Now()
					err := call()
					mu.Lock()
					defer mu.Unlock()
					count[err]++
					took[err] += time.Since(began)
				})
				time.Sleep(c.pause)
			}
			calls.Wait()
			busy := took[port.ErrBusy] / time.Duration(max(count[port.ErrBusy], 1))
			if count[nil] < c.answers || count[context.DeadlineExceeded] > 0 || busy > c.timeout/3 {
				t.Errorf("%s: results %v, rejected after %v; want %d answers and no timeout", c.name, count, busy, c.answers)
			}
		})
	}
}
