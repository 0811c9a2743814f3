package port

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/tier"
	"kith/p2p/p2ptest"
)

func TestSend_Order(t *testing.T) {
	tier.Slow(t)
	onAllSessions(t, func(t *testing.T, connect func(*Mux, uint16) *Client) {
		m := new(Mux)
		sizes := []int{0, 1, 100, 20_000, 5, 300_000, 1, 2 << 20, 7, firstSendWindow, 9}
		got := make(chan []byte, 10*len(sizes))
		handle(t, m, 1, Send, func(_ context.Context, m *Message) ([]byte, error) {
			got <- bytes.Clone(m.Data)
			return []byte("ignored"), nil
		})
		c := connect(m, 1)
		for round := range 10 {
			for i, n := range sizes {
				data := pattern(n, i+round)
				if err := c.Send(withTimeout(t), data); err != nil {
					t.Fatalf("Send of %d bytes = %v", n, err)
				}
				clear(data) // the caller may modify it
			}
		}
		for round := range 10 {
			for i, n := range sizes {
				checkBytes(t, fmt.Sprint("message ", i, " of round ", round), <-got, pattern(n, i+round))
			}
		}
	})
}

func TestSend_PanicAndGoexit(t *testing.T) {
	onAllSessions(t, func(t *testing.T, connect func(*Mux, uint16) *Client) {
		m := &Mux{Workers: 2}
		var came sync.WaitGroup
		came.Add(300)
		handle(t, m, 1, Send, func(_ context.Context, m *Message) ([]byte, error) {
			defer came.Done()
			switch m.Data[0] % 3 {
			case 0:
				panic("no")
			case 1:
				runtime.Goexit()
			}
			return nil, nil
		})
		c := connect(m, 1)
		for i := range 300 {
			if err := c.Send(withTimeout(t), pattern(3000, i)); err != nil {
				t.Fatal(err)
			}
		}
		came.Wait()
	})
}

// The sender waits until its deadline. Only a window of messages is accepted in the meantime.
func TestSend_WaitsForStuckHandler(t *testing.T) {
	for _, size := range []int{10, 1000, 60_000} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, new(p2ptest.Network), new(Mux), new(Mux))
				release := make(chan struct{})
				handle(t, r.b, 1, Send, blockUntil(release))
				handle(t, r.b, 2, Request, echo)
				c, other := r.connect(t, 1), r.connect(t, 2)
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				defer cancel()
				taken, began := 0, time.Now()
				for {
					if err := c.Send(ctx, make([]byte, size)); err != nil {
						if !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != 10*time.Second {
							t.Errorf("Send = %v after %v, want DeadlineExceeded after 10s", err, time.Since(began))
						}
						break
					}
					taken++
				}
				if want := firstSendWindow / (size + overhead); taken > want+1 || size <= 1000 && taken != want {
					t.Errorf("%d messages of %d bytes were accepted, want %d", taken, size, want)
				}
				if reply, err := other.Request(t.Context(), []byte("hi")); err != nil || string(reply) != "hi" {
					t.Errorf("Request to another port = %q, %v", reply, err)
				}
				close(release)
				if err := c.Send(t.Context(), make([]byte, size)); err != nil {
					t.Errorf("Send after the handler continued = %v", err)
				}
			})
		})
	}
}

func TestSend_SlowHandlerShowsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, new(p2ptest.Network), new(Mux), new(Mux))
		handle(t, r.b, 1, Send, func(context.Context, *Message) ([]byte, error) {
			time.Sleep(50 * time.Millisecond)
			return nil, nil
		})
		defer time.Sleep(5 * time.Minute) // for the rest of the window
		c := r.connect(t, 1)
		for i := range 10_000 {
			began := time.Now()
			if err := c.Send(t.Context(), make([]byte, 64)); err != nil || time.Since(began) > 4*time.Second {
				t.Fatalf("Send of message %d = %v after %v, want nil within 4s", i, err, time.Since(began))
			}
		}
	})
}
