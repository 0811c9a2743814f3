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

func sleepWithin(ctx context.Context, l *Limit, d time.Duration) error {
	return l.Do(ctx, func() error {
		deadline.Sleep(ctx, d)
		return ctx.Err()
	})
}

// Two places need a second for each call.
func TestLimit_SlowWork(t *testing.T) {
	for _, c := range []struct {
		name           string
		calls          int
		pause, timeout time.Duration
		answers        int // at least
	}{
		{"a burst that can be answered in time", 18, 0, 10 * time.Second, 18},
		{"1.2 times the capacity", 144, 417 * time.Millisecond, 3 * time.Second, 96},
		{"twice the capacity", 240, 251 * time.Millisecond, 3 * time.Second, 108},
		{"ten times the capacity", 1200, 51 * time.Millisecond, 3 * time.Second, 108},
	} {
		synctest.Test(t, func(t *testing.T) {
			limit := &Limit{Max: 2}
			var calls sync.WaitGroup
			var mu sync.Mutex
			count, took := make(map[error]int), make(map[error]time.Duration)
			for range c.calls {
				calls.Go(func() {
					ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
					defer cancel()
					began := time.Now()
					err := sleepWithin(ctx, limit, time.Second)
					mu.Lock()
					defer mu.Unlock()
					count[err]++
					took[err] += time.Since(began)
				})
				time.Sleep(c.pause)
			}
			calls.Wait()
			busy := took[ErrBusy] / time.Duration(max(count[ErrBusy], 1))
			slow := count[ErrBusy] > c.calls/5 && busy > c.timeout/3 // while most calls succeed, all may wait long
			if count[nil] < c.answers || count[context.DeadlineExceeded] > 0 || slow {
				t.Errorf("%s: results %v, rejected after %v; want %d answers and no timeout", c.name, count, busy, c.answers)
			}
		})
	}
}

// For 20 s, a pool for 50 queries a second gets 100. Another 20 calls a second take as long, but do not use it.
func TestLimit_OverloadsThatCannotBeInferred(t *testing.T) {
	tier.Slow(t)
	const work, never = 100 * time.Millisecond, time.Hour
	for name, test := range map[string]struct {
		timeout, own, cancel, trip time.Duration
	}{
		"another method":       {time.Second, never, never, 0},
		"a distant caller":     {time.Second, never, never, 200 * time.Millisecond},
		"a timeout of its own": {time.Second, 800 * time.Millisecond, never, 0},
		"callers cancel":       {5 * time.Second, never, time.Second, 0},
		"callers cancel early": {time.Minute, never, time.Second, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, pool := newRig(t, &p2ptest.Network{Delay: test.trip / 2}, new(Mux), new(Mux)), &Limit{Max: 5}
			handle(t, r.b, 1, Request, func(ctx context.Context, m *Message) ([]byte, error) {
				if m.Index == 1 {
					time.Sleep(work)
					return nil, nil
				}
				ctx, cancel := context.WithTimeout(ctx, test.own)
				defer cancel()
				return nil, sleepWithin(ctx, pool, work)
			})
			c := r.connect(t, 1)
			var answers [2]atomic.Int32
			var calls sync.WaitGroup
			for i := range uint32(2400) {
				calls.Go(func() {
					ctx, cancel := context.WithTimeout(t.Context(), test.timeout)
					defer cancel()
					defer time.AfterFunc(test.cancel, cancel).Stop()
					method := i % 6 / 5
					if _, err := c.RequestIndex(ctx, method, nil); err == nil {
						answers[method].Add(1)
					}
				})
				time.Sleep(time.Second / 120)
			}
			calls.Wait()
			queries, others := answers[0].Load(), answers[1].Load()
			t.Logf("%s: %d of 1000 possible queries and %d of 400 other calls succeed", name, queries, others)
			if queries < 800 || others < 400 {
				t.Errorf("%s: want 800 queries and all other calls", name)
			}
		})
	}
}

// Interactive calls need three of ten places, and a batch job keeps 150 calls in progress.
func TestLimit_BatchLeavesRoom(t *testing.T) {
	for _, work := range []time.Duration{100 * time.Millisecond, 800 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			limit := &Limit{Max: 10}
			batch, stop := context.WithCancel(t.Context())
			var calls sync.WaitGroup
			var finished, failed atomic.Int64
			for range 150 {
				calls.Go(func() {
					for sleepWithin(batch, limit, work) == nil {
						finished.Add(1)
					}
				})
			}
			for range 300 {
				time.Sleep(time.Second / 30)
				calls.Go(func() {
					ctx, cancel := context.WithTimeout(t.Context(), time.Second)
					defer cancel()
					if sleepWithin(ctx, limit, 100*time.Millisecond) != nil {
						failed.Add(1)
					}
				})
			}
			stop()
			calls.Wait()
			places := float64(finished.Load()) * work.Seconds() / 10
			if failed.Load() > 0 || places < 6 {
				t.Errorf("with batch calls of %v, %d other calls fail and the batch has %.1f places; want 0 and about 7", work, failed.Load(), places)
			}
		})
	}
}

// Capital letters have a deadline. X gives up while it waits, which must not cost its group the turn.
func TestLimit_TimeoutsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limit, order := &Limit{Max: 1}, ""
		timed, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		impatient, giveUp := context.WithCancel(timed)
		var calls sync.WaitGroup
		call := func(ctx context.Context, names string) {
			for _, name := range names {
				calls.Go(func() {
					limit.Do(ctx, func() error {
						order += string(name)
						time.Sleep(time.Second)
						return nil
					})
				})
				synctest.Wait()
			}
		}
		call(t.Context(), "abcd")
		call(impatient, "X")
		call(timed, "AB")
		giveUp()
		calls.Wait()
		if want := "aAbBcd"; order != want {
			t.Errorf("the order is %s, want %s", order, want)
		}
	})
}

func TestLimit_WaitersAllowFurtherWorkers(t *testing.T) {
	const calls = 200
	for name, test := range map[string]struct {
		mux     *Mux
		mode    Mode
		running int
	}{
		"requests":            {new(Mux), Request, calls},
		"one-way messages":    {new(Mux), Send, calls},
		"unreliable messages": {new(Mux), Unreliable, calls},
		"nested workers":      {&Mux{Workers: 8, Nested: true}, Request, calls},
		"fixed workers":       {&Mux{Workers: 8}, Request, 6},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, limit := newRig(t, new(p2ptest.Network), new(Mux), test.mux), &Limit{Max: 1}
			release := make(chan struct{})
			handle(t, r.b, 1, test.mode, func(ctx context.Context, _ *Message) ([]byte, error) {
				return nil, limit.Do(ctx, func() error { <-release; return nil })
			})
			var callers sync.WaitGroup
			for range calls {
				c := r.connect(t, 1)
				callers.Go(func() {
					var err error
					if test.mode == Request {
						_, err = c.Request(t.Context(), nil)
					} else {
						err = c.Send(t.Context(), nil)
					}
					if err != nil {
						t.Errorf("%s: %v", name, err)
					}
				})
				if test.mode == Unreliable {
					synctest.Wait() // the network drops datagrams if more than 128 wait for their reader
				}
			}
			time.Sleep(time.Second)
			if running, _ := r.b.pool.load(); running != test.running {
				t.Errorf("%s: %d handlers run, want %d", name, running, test.running)
			}
			close(release)
			callers.Wait()
			synctest.Wait()
			if n := r.b.limitWaiters.Load(); n != 0 {
				t.Errorf("%s: %d waiters remain", name, n)
			}
		})
	}
}

func TestLimit_BurstAboveAnyQueue(t *testing.T) {
	tier.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		const most = 1 + defaultLimitQueue + maxExtraWaiters
		if got := answersToBurst(t, &Mux{Workers: 256, Nested: true}, &Limit{Max: 1}, most+100); got != most {
			t.Errorf("%d of %d calls succeed, want %d", got, most+100, most)
		}
	})
}

// One call has the place, and holds it until all others have arrived.
func TestLimit_Burst(t *testing.T) {
	for name, test := range map[string]struct{ workers, queue, calls, answers int }{
		"few workers":                     {256, 0, 3000, 3000},
		"an explicit queue":               {256, 500, 600, 501},
		"workers that can fill the queue": {4096, 0, 1100, 1 + defaultLimitQueue},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				mux := &Mux{Workers: test.workers, Nested: true}
				if got := answersToBurst(t, mux, &Limit{Max: 1, Queue: test.queue}, test.calls); got != test.answers {
					t.Errorf("%d of %d calls succeed, want %d", got, test.calls, test.answers)
				}
			})
		})
	}
}

// answersToBurst also checks that a call that does not need the Limit passes the burst.
func answersToBurst(t *testing.T, mux *Mux, limit *Limit, calls int) int {
	r, release := newRig(t, new(p2ptest.Network), new(Mux), mux), make(chan struct{})
	handle(t, mux, 1, Request, func(ctx context.Context, m *Message) ([]byte, error) {
		if m.Index == 1 {
			return nil, nil
		}
		return nil, limit.Do(ctx, func() error { <-release; return nil })
	})
	c := r.connect(t, 1)
	var callers sync.WaitGroup
	var answers atomic.Int32
	for i := range calls {
		callers.Go(func() {
			if _, err := c.Request(t.Context(), nil); err == nil {
				answers.Add(1)
			}
		})
		if i == 0 {
			synctest.Wait()
		}
	}
	time.Sleep(3 * time.Second)
	if _, err := c.RequestIndex(withTimeout(t), 1, nil); err != nil {
		t.Errorf("a call without the Limit = %v", err)
	}
	close(release)
	callers.Wait()
	return int(answers.Load())
}

func TestLimit_BurstLeavesMemoryForOtherPorts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, fit = 2000, 1600 // in the budget of a peer
		mux, limit := &Mux{Budget: 2 * fit * size, MaxMessage: fit * size / 8}, &Limit{Max: 1}
		r, release := newRig(t, new(p2ptest.Network), new(Mux), mux), make(chan struct{})
		handle(t, mux, 1, Request, func(ctx context.Context, _ *Message) ([]byte, error) {
			return nil, limit.Do(ctx, func() error { <-release; return nil })
		})
		handle(t, mux, 2, Request, echo)
		c := r.connect(t, 1)
		var callers sync.WaitGroup
		var answers atomic.Int32
		for range fit {
			callers.Go(func() {
				if _, err := c.Request(t.Context(), make([]byte, size)); err == nil {
					answers.Add(1)
				}
			})
			time.Sleep(100 * time.Millisecond)
		}
		if _, err := r.connect(t, 2).Request(t.Context(), make([]byte, mux.MaxMessage)); err != nil {
			t.Errorf("a request to another port = %v", err)
		}
		close(release)
		callers.Wait()
		if got := answers.Load(); got != fit*7/8 {
			t.Errorf("%d calls succeed, want %d", got, fit*7/8)
		}
	})
}

func TestLimit_CancelledCallsMakeRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limit, results := &Limit{Max: 1, Queue: 2}, make(chan error)
		call := func(ctx context.Context) {
			go func() { results <- sleepWithin(ctx, limit, time.Hour) }()
			synctest.Wait()
		}
		want := func(err error) {
			t.Helper()
			if got := <-results; got != err {
				t.Fatalf("Do = %v, want %v", got, err)
			}
		}
		began := time.Now()
		call(t.Context())
		call(t.Context())
		for range 10 {
			ctx, cancel := context.WithCancel(t.Context())
			call(ctx)
			call(ctx)
			want(ErrBusy)
			cancel()
			want(context.Canceled)
		}
		want(nil)
		want(nil)
		if took := time.Since(began); took != 2*time.Hour {
			t.Errorf("two calls of an hour took %v, want one after the other", took)
		}
	})
}

func TestLimit_PanicFreesThePlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limit := &Limit{Max: 1}
		defer func() {
			if v, err := recover(), sleepWithin(t.Context(), limit, 1); v != "bug" || err != nil {
				t.Errorf("after the panic %v, Do = %v", v, err)
			}
		}()
		limit.Do(t.Context(), func() error { panic("bug") })
	})
}

func TestLimit_InvalidFields(t *testing.T) {
	for _, l := range []*Limit{{}, {Max: -1}, {Max: 1, Queue: -1}} {
		if err := sleepWithin(t.Context(), l, 0); !errors.Is(err, ErrInvalidLimit) {
			t.Errorf("with Max %d and Queue %d, Do = %v", l.Max, l.Queue, err)
		}
	}
}
