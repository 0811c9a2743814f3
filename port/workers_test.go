package port

import (
	"context"
	"errors"
	"fmt"
	"runtime"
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
				case !errors.Is(err, ErrBusy):
					t.Errorf("Request = %v, want ErrBusy", err)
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
				send(300 * time.Millisecond) // one more worker gets stuck with each tick
				time.Sleep(time.Second)      // until nothing is on its way
				if held := liveMemory() - before; held > most {
					t.Errorf("a stuck handler uses %d bytes, want at most %d", held, most)
				}
				close(release)
			})
		})
	}
}

func TestDatagramBatch_SlowMessageDelaysNoOther(t *testing.T) {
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
			for i := range 2 * maxBatchDatagrams {
				if err := c.Send(t.Context(), []byte{byte(i)}); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(4 * tick)
			if n := handled.Load() - before; n != 2*maxBatchDatagrams-1 {
				t.Errorf("%d messages were handled besides the slow one, want %d", n, 2*maxBatchDatagrams-1)
			}
		}
		running, waiting := r.b.pool.load()
		if s := r.b.service(1); running != 2 || waiting != 0 || s.takenDatagrams != 2 || len(r.b.pool.batches) != 0 {
			t.Errorf("%d running, %d waiting, %d taken, %d batches; want 2, 0, 2, 0", running, waiting, s.takenDatagrams, len(r.b.pool.batches))
		}
		close(release)
		synctest.Wait()
		if n := handled.Load(); n != 4*maxBatchDatagrams {
			t.Errorf("%d messages were handled, want %d", n, 4*maxBatchDatagrams)
		}
	})
}

// Reclaimed messages are older than those in the queue, and so are dropped first.
func TestDatagramBatch_Reclaim(t *testing.T) {
	synctest.Test(t, testReclaim) // with virtual time, so that there is no tick
}

func testReclaim(t *testing.T) {
	m := new(Mux)
	handle(t, m, 1, Unreliable, echo)
	p, s := &m.pool, m.service(1)
	p.maxWorkers, p.maxPerPort = 0, 1 // only the test takes work
	push := func(from, to int) {
		for i := from; i < to; i++ {
			p.pushDatagram(s, inDatagram{data: []byte{byte(i), byte(i >> 8)}})
		}
	}
	push(0, 10)
	w := job{datagrams: new(datagramBatch)}
	p.mu.Lock()
	p.takeLocked(&w)
	p.mu.Unlock()
	if d, ok := w.datagrams.claim(); !ok || d.data[0] != 0 {
		t.Errorf("claim = %v, %v", d, ok)
	}
	push(10, 10+maxQueuedDatagrams-5)
	p.mu.Lock()
	p.reclaimLocked()
	if n := s.takenDatagrams; n != 10 {
		t.Errorf("%d messages are taken after one tick, want 10", n)
	}
	if n := p.reclaimLocked(); n != 1 || s.takenDatagrams != 1 || s.datagrams.Len() != maxQueuedDatagrams || p.waiting != maxQueuedDatagrams {
		t.Errorf("%d batches reclaimed, %d messages taken, %d and %d queued; want 1, 1, %d", n, s.takenDatagrams, s.datagrams.Len(), p.waiting, maxQueuedDatagrams)
	}
	if p.reclaimLocked() != 0 {
		t.Error("a batch was reclaimed twice")
	}
	p.mu.Unlock()
	if _, ok := w.datagrams.claim(); ok {
		t.Error("the worker claimed a reclaimed message")
	}
	if n := s.drops.Load(); n != 4 { // there was room for five of nine
		t.Errorf("%d dropped, want 4", n)
	}
	p.mu.Lock()
	p.doneLocked(&w)
	for want := 5; s.datagrams.Len() > 0; want++ {
		if d := s.popDatagram(); int(d.data[0])|int(d.data[1])<<8 != want {
			t.Fatalf("waiting message = %v, want %d", d.data, want)
		}
	}
	if s.takenDatagrams != 0 || s.datagramBytes != 0 {
		t.Errorf("%d messages taken and %d bytes waiting after the last job, want 0", s.takenDatagrams, s.datagramBytes)
	}
	p.waiting = 0
	p.mu.Unlock()
	if err := m.Close(); err != nil {
		t.Error(err)
	}
}
