package port

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/tier"
	"kith/p2p/p2ptest"
)

// Requests that exceed the queue of the slow handler are rejected within 100 ms.
func TestPool_SlowHandlerDelaysNoOtherPort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &Mux{Workers: 16, Queue: 100}
		r := newRig(t, &p2ptest.Network{Delay: time.Millisecond}, new(Mux), b)
		handle(t, b, 1, Request, echo)
		handle(t, b, 2, Request, func(ctx context.Context, _ *Message) ([]byte, error) {
			time.Sleep(10 * time.Second)
			return nil, nil
		})
		c, slow := r.connect(t, 1), r.connect(t, 2)
		var busy, done atomic.Int32
		var calls sync.WaitGroup
		for range 500 {
			calls.Go(func() {
				began := time.Now()
				switch _, err := slow.Request(t.Context(), nil); {
				case err == nil:
					done.Add(1)
				case !errors.Is(err, ErrBusy) || !strings.Contains(err.Error(), "Mux.Queue"):
					t.Errorf("Request = %v, want ErrBusy that names Mux.Queue", err)
				case time.Since(began) > 100*time.Millisecond:
					t.Errorf("ErrBusy after %v, want at most 100ms", time.Since(began))
				default:
					busy.Add(1)
				}
			})
		}
		synctest.Wait()
		for range 100 {
			began := time.Now()
			if _, err := c.Request(t.Context(), []byte("quick")); err != nil {
				t.Errorf("Request to the other port = %v", err)
			}
			if took := time.Since(began); took > 4*time.Millisecond { // 2 ms of it are the round trip
				t.Errorf("Request to the other port took %v, want at most 4ms", took)
			}
		}
		calls.Wait()
		// 100 requests may wait, and up to 12 (three quarters of 16 workers) may already be
		// running.
		if n := done.Load(); n < 100 || n > 112 || busy.Load() != 500-n {
			t.Errorf("%d requests rejected and %d done, want 100 to 112 done", busy.Load(), n)
		}
		if got := b.Ports()[1].Stats.Busy; got != uint64(busy.Load()) {
			t.Errorf("Stats.Busy = %d, want %d", got, busy.Load())
		}
	})
}

// liveMemory includes stacks.
func liveMemory() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc + m.StackInuse)
}

// At most 2 MiB are used in all modes without a reply, even if the peer continues to send.
func TestPool_StuckHandlerUsesLittleMemory(t *testing.T) {
	tier.Slow(t)
	const most = 2 << 20
	for _, test := range []struct {
		mode    Mode
		size    int
		carried bool
	}{
		{Unreliable, MaxUnreliable, true},
		{Unreliable, MaxUnreliable, false},
		{Unreliable, 64, false},
		{Send, MaxUnreliable, false},
		{Send, 64, false},
		{Send, 10_000, false},
	} {
		t.Run(fmt.Sprintf("%v of %d bytes, datagrams %v", test.mode, test.size, test.carried), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, &p2ptest.Network{NoDatagrams: !test.carried, Delay: time.Millisecond}, new(Mux), new(Mux))
				release := make(chan struct{})
				var stalled atomic.Bool
				handle(t, r.b, 1, test.mode, func(context.Context, *Message) ([]byte, error) {
					if stalled.Load() {
						<-release
					}
					return nil, nil
				})
				c := r.connect(t, 1)
				data := make([]byte, test.size)
				send := func(during time.Duration) {
					ctx, cancel := context.WithTimeout(t.Context(), during)
					defer cancel()
					for n := 0; ctx.Err() == nil; n++ {
						if n%20 == 0 && test.mode == Unreliable {
							time.Sleep(time.Millisecond)
						}
						if err := c.Send(ctx, data); err != nil && ctx.Err() == nil {
							t.Fatal(err)
						}
					}
				}
				send(50 * time.Millisecond) // lets the windows grow
				time.Sleep(time.Second)
				before := liveMemory()
				stalled.Store(true)
				send(300 * time.Millisecond) // all workers of the port get stuck
				time.Sleep(time.Second)      // until nothing is on its way
				if held := liveMemory() - before; held > most {
					t.Errorf("a stuck handler uses %d bytes, want at most %d", held, most)
				}
				close(release)
			})
		})
	}
}

func TestPool_SlowDatagramDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, &p2ptest.Network{NoDatagrams: true}, new(Mux), &Mux{Workers: 4})
		var handled atomic.Int32
		release := make(chan struct{})
		handle(t, r.b, 1, Unreliable, func(_ context.Context, m *Message) ([]byte, error) {
			if m.Data[0] == 0 {
				<-release
			}
			handled.Add(1)
			return nil, nil
		})
		c := r.connect(t, 1)
		for range 2 { // after the second one, two of the three workers of the port are stuck
			before := handled.Load()
			for i := range 128 {
				if err := c.Send(t.Context(), []byte{byte(i)}); err != nil {
					t.Fatal(err)
				}
			}
			synctest.Wait()
			if n := handled.Load() - before; n != 127 {
				t.Errorf("%d messages were handled besides the slow one, want %d", n, 127)
			}
		}
		running, waiting := r.b.pool.load()
		if running != 2 || waiting != 0 {
			t.Errorf("%d running and %d waiting, want 2 and 0", running, waiting)
		}
		close(release)
		synctest.Wait()
		if n := handled.Load(); n != 256 {
			t.Errorf("%d messages were handled, want %d", n, 256)
		}
	})
}

func TestPool_HandlersStartAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &Mux{Workers: 2000}
		handle(t, m, 1, Request, func(context.Context, *Message) ([]byte, error) {
			time.Sleep(time.Millisecond)
			return nil, nil
		})
		c := connectSelf(t, m, 1)
		for _, calls := range []int{2, 8, 1000} {
			busy, took := callAll(t, calls, func() error {
				_, err := c.Request(withTimeout(t), nil)
				return err
			})
			if busy > 0 || took != time.Millisecond {
				t.Errorf("%d calls of 1ms took %v, and %d were rejected", calls, took, busy)
			}
		}
	})
}

func TestPortStats_Timeouts(t *testing.T) {
	wait := func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
	for name, test := range map[string]struct {
		handler  func(context.Context) error
		cancelAt time.Duration
		want     uint64
	}{
		"gives up":  {wait, time.Minute, 1},
		"hangs":     {func(context.Context) error { time.Sleep(time.Minute); return nil }, time.Minute, 1},
		"long poll": {func(ctx context.Context) error { <-ctx.Done(); return nil }, time.Minute, 0},
		"cancelled": {wait, time.Second / 2, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := new(Mux)
			handle(t, m, 1, Request, func(ctx context.Context, _ *Message) ([]byte, error) { return nil, test.handler(ctx) })
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			time.AfterFunc(test.cancelAt, cancel)
			_, err := connectSelf(t, m, 1).Request(ctx, nil)
			for _, pause := range []time.Duration{time.Second, time.Hour} {
				time.Sleep(pause)
				if st := m.Ports()[0].Stats; err == nil || st.Timeouts != test.want || st.Errors != 0 {
					t.Errorf("%s: Request = %v, with %d timeouts and %d errors; want %d and 0", name, err, st.Timeouts, st.Errors, test.want)
				}
			}
		})
	}
}
