package port

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/tier"
	"kith/p2p/p2ptest"
	"kith/port/internal/flow"
)

func TestRequest_AllSizes(t *testing.T) {
	tier.Slow(t)
	onAllSessions(t, func(t *testing.T, connect func(*Mux, uint16) *Client) {
		m := new(Mux)
		handle(t, m, 8080, Request, echo)
		c := connect(m, 8080)
		for _, n := range []int{0, 1, 64, smallSize, smallSize + 1, maxFragment - maxHead, maxFragment, flow.FirstWindow, flow.FirstWindow + 1, 1 << 20, 10 << 20, 16 << 20} {
			reply, err := c.Request(withTimeout(t), pattern(n, n))
			if err != nil {
				t.Fatalf("Request of %d bytes = %v", n, err)
			}
			checkBytes(t, fmt.Sprint("reply to ", n), reply, pattern(n, n))
		}
	})
}

func TestRequest_Concurrent(t *testing.T) {
	onAllSessions(t, func(t *testing.T, connect func(*Mux, uint16) *Client) {
		m := new(Mux)
		handle(t, m, 1, Request, echo)
		c := connect(m, 1)
		var callers sync.WaitGroup
		for i := range 64 {
			callers.Go(func() {
				for _, n := range []int{10, 5000, 100_000, 3, 40_000} {
					data := pattern(n+i, i)
					if reply, err := c.Request(withTimeout(t), data); err != nil {
						t.Errorf("Request of %d bytes = %v", n, err)
					} else {
						checkBytes(t, "reply", reply, data)
					}
				}
			})
		}
		callers.Wait()
	})
}

func TestRequest_TenThousandConcurrent(t *testing.T) {
	r := newRig(t, new(p2ptest.Network), new(Mux), new(Mux))
	var ran [10_000]atomic.Int32
	handle(t, r.b, 1, Request, func(_ context.Context, m *Message) ([]byte, error) {
		ran[m.Index].Add(1)
		return m.Data, nil
	})
	c := r.connect(t, 1)
	var calls sync.WaitGroup
	begin := make(chan struct{})
	for i := range ran {
		calls.Go(func() {
			<-begin
			data := fmt.Appendf(nil, "request %d", i)
			if reply, err := c.RequestIndex(withTimeout(t), uint32(i), data); err != nil || string(reply) != string(data) {
				t.Errorf("Request(%d) = %q, %v", i, reply, err)
			}
		})
	}
	close(begin)
	calls.Wait()
	for i := range ran {
		if n := ran[i].Load(); n != 1 {
			t.Errorf("request %d ran %d times", i, n)
		}
	}
}

func TestRequest_SameIndexTwice(t *testing.T) {
	onAllSessions(t, func(t *testing.T, connect func(*Mux, uint16) *Client) {
		m := new(Mux)
		var both sync.WaitGroup
		both.Add(2)
		handle(t, m, 1, Request, func(_ context.Context, m *Message) ([]byte, error) {
			both.Done()
			both.Wait()
			return fmt.Appendf(nil, "%s %d", m.Data, m.Index), nil
		})
		c := connect(m, 1)
		var calls sync.WaitGroup
		for _, who := range []string{"first", "second"} {
			calls.Go(func() {
				if reply, err := c.RequestIndex(withTimeout(t), 0xfedcba98, []byte(who)); err != nil || string(reply) != who+" 4275878552" {
					t.Errorf("RequestIndex of %s = %q, %v", who, reply, err)
				}
			})
		}
		calls.Wait()
	})
}

// The limit is checked before memory is allocated, and the session stays open.
func TestRequest_TooLarge(t *testing.T) {
	onAllSessions(t, func(t *testing.T, connect func(*Mux, uint16) *Client) {
		m := &Mux{MaxMessage: 1 << 20}
		handle(t, m, 1, Request, func(_ context.Context, m *Message) ([]byte, error) {
			return append(m.Data, m.Data...), nil
		})
		c := connect(m, 1)
		var large *TooLargeError
		_, err := c.Request(withTimeout(t), make([]byte, 1<<20+1))
		if !errors.As(err, &large) || large.Limit != 1<<20 || large.Reply || !errors.Is(err, ErrTooLarge) {
			t.Errorf("request of 1 MiB + 1 byte = %v, want a TooLargeError", err)
		}
		_, err = c.Request(withTimeout(t), make([]byte, 1<<19+1))
		if !errors.As(err, &large) || large.Limit != 1<<20 || large.Size != 1<<20+2 || !large.Reply {
			t.Errorf("reply of 1 MiB + 2 bytes = %v, want a TooLargeError", err)
		}
		if reply, err := c.Request(withTimeout(t), make([]byte, 1<<19)); err != nil || len(reply) != 1<<20 {
			t.Errorf("next request = %d bytes, %v", len(reply), err)
		}
	})
}

func TestRequest_Cancel(t *testing.T) {
	onAllSessions(t, func(t *testing.T, connect func(*Mux, uint16) *Client) {
		m := new(Mux)
		began, ended := make(chan bool), make(chan error, 1)
		handle(t, m, 1, Request, func(ctx context.Context, _ *Message) ([]byte, error) {
			_, has := ctx.Deadline()
			began <- has
			child, cancel := context.WithCancel(ctx)
			defer cancel()
			<-child.Done()
			ended <- ctx.Err()
			return nil, ctx.Err()
		})
		c := connect(m, 1)
		ctx, cancel := context.WithCancel(t.Context())
		failed := make(chan error, 1)
		go func() {
			_, err := c.Request(ctx, nil)
			failed <- err
		}()
		if <-began {
			t.Error("the handler has a deadline, but the caller has none")
		}
		cancel()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("the handler's ctx ended with %v", err)
		}
		if err := <-failed; !errors.Is(err, context.Canceled) {
			t.Errorf("Request = %v, want Canceled", err)
		}
		go func() {
			_, err := c.Request(withTimeout(t), nil)
			failed <- err
		}()
		if !<-began {
			t.Error("the handler has no deadline, but the caller has one")
		}
		c.Close()
		if err := <-failed; !errors.Is(err, ErrClosed) {
			t.Errorf("Request of a closed Client = %v, want ErrClosed", err)
		}
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("the handler's ctx ended with %v", err)
		}
		if _, err := c.Request(t.Context(), nil); !errors.Is(err, ErrClosed) {
			t.Errorf("Request after Close = %v, want ErrClosed", err)
		}
	})
}

func TestRequest_Deadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, &p2ptest.Network{Delay: time.Millisecond}, new(Mux), &Mux{Workers: 1})
		ended := make(chan time.Duration, 1)
		began := time.Now()
		handle(t, r.b, 1, Request, func(ctx context.Context, _ *Message) ([]byte, error) {
			if ctx.Err() != nil || ctx.Value("x") != nil {
				t.Errorf("at the start, Err() = %v and Value() = %v, want nil", ctx.Err(), ctx.Value("x"))
			}
			<-ctx.Done()
			if ctx.Err() == nil {
				t.Error("Done is closed, but Err is nil")
			}
			ended <- time.Since(began)
			time.Sleep(time.Minute)
			return nil, errors.New("too late")
		})
		c := r.connect(t, 1)
		began = time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		failed := make(chan error, 1)
		go func() { // waits for the only worker until it is too late
			synctest.Wait()
			_, err := c.Request(ctx, nil)
			failed <- err
		}()
		if _, err := c.Request(ctx, nil); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != 3*time.Second {
			t.Errorf("Request = %v after %v, want DeadlineExceeded after 3s", err, time.Since(began))
		}
		if err := <-failed; !errors.Is(err, ErrBusy) {
			t.Errorf("second Request = %v, want ErrBusy", err)
		}
		if took := <-ended; took < 3*time.Second || took > 3*time.Second+3*time.Millisecond {
			t.Errorf("the handler's ctx ended after %v, want 3s", took)
		}
		time.Sleep(2 * time.Minute)
		if got := r.b.Ports()[0].Stats.Calls; got != 1 {
			t.Errorf("%d calls of the handler, want 1, because the second request was rejected", got)
		}
		if got := r.a.Stats().InFlight; got != 0 {
			t.Errorf("%d requests in flight, want 0", got)
		}
	})
}

// The caller can only fill its own window.
func TestRequest_StalledReplyDelaysNoOther(t *testing.T) {
	onAllSessions(t, func(t *testing.T, connect func(*Mux, uint16) *Client) {
		m := new(Mux)
		handle(t, m, 1, Request, func(_ context.Context, m *Message) ([]byte, error) {
			return make([]byte, 8<<20), nil
		})
		handle(t, m, 2, Request, echo)
		bulk := connect(m, 1)
		l := bulk.current.Load()
		l.link.mu.Lock()
		l.window.Init(1<<30, 1<<30) // returns no credit before it has read 512 MiB
		l.window.SetRemaining(flow.FirstWindow)
		l.link.mu.Unlock()
		ctx, cancel := context.WithCancel(t.Context())
		failed := make(chan error, 1)
		go func() {
			_, err := bulk.Request(ctx, nil)
			failed <- err
		}()
		s, err := l.link.openStream(withTimeout(t), 2, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer s.leave()
		for _, n := range []int{10, 1 << 20} {
			if reply, _, err := s.request(withTimeout(t), 0, payload{data: make([]byte, n)}, nil); err != nil || len(reply) != n {
				t.Errorf("reply on another stream: %d bytes, %v", len(reply), err)
			}
		}
		select {
		case err := <-failed:
			t.Errorf("stalled Request returned %v", err)
		default:
		}
		cancel()
		if err := <-failed; !errors.Is(err, context.Canceled) {
			t.Errorf("stalled Request = %v, want Canceled", err)
		}
	})
}

// Contexts are cancelled, the Client is closed and replies arrive at the same time. No call may hang, and
// no slot may be lost or get another reply.
func TestRequest_CloseCancelAndReplyRace(t *testing.T) {
	m := new(Mux)
	handle(t, m, 1, Request, echo)
	p := newPair(t, new(Mux), m, 1, 0.1)
	for round := range 200 {
		c := p.connect(t, 1)
		ctx, cancel := context.WithCancel(t.Context())
		var calls sync.WaitGroup
		for i := range 16 {
			calls.Go(func() {
				for n := range 4 {
					data := fmt.Appendf(make([]byte, (i%4)*3000), "%d %d %d", round, i, n)
					reply, err := c.Request(ctx, data)
					if err == nil {
						checkBytes(t, "reply", reply, data)
					} else if !errors.Is(err, ErrClosed) && !errors.Is(err, context.Canceled) {
						t.Errorf("Request = %v", err)
					}
				}
			})
		}
		calls.Go(func() { c.Close() })
		calls.Go(cancel)
		calls.Wait()
	}
	p.waitFor(t, "no request is in flight", func() bool { return p.near.Stats().InFlight == 0 })
}

func TestRequest_UnexpectedAnswers(t *testing.T) {
	m := new(Mux)
	handle(t, m, 1, Request, echo)
	p := newPair(t, new(Mux), m, 0, 0)
	c := p.connect(t, 1)
	if _, err := c.Request(withTimeout(t), nil); err != nil {
		t.Fatal(err)
	}
	id := c.current.Load().id
	for _, f := range []frame{
		{kind: kindReply, id: 1 << slotBits, stream: id, body: []byte("late")},
		{kind: kindReply, id: 1<<32 - 1, stream: 77},
		{kind: kindReplyFirst, id: 1 << slotBits, stream: id, total: 100, body: []byte("x")},
		{kind: kindReplyMore, id: 1 << slotBits, stream: id, body: []byte("x")},
		{kind: kindError, id: 1 << slotBits, code: codeBusy},
		{kind: kindError, id: 77, code: 200},
		{kind: kindOpened, id: 77, mode: Send},
		{kind: kindOpened, id: id, mode: Send},
		{kind: kindClose, id: 77, code: codeBusy},
		{kind: kindCredit, id: 77, window: 1<<32 - 1},
		{kind: kindPong, id: 12345},
	} {
		if !p.pipeB.TryPost(uint64(f.kind), f.appendHead(nil), f.body) {
			t.Fatalf("TryPost(%+v) = false", f)
		}
	}
	p.raw(t, frame{kind: kindCancel, id: 77}, frame{kind: kindCancel, id: 1<<32 - 1}, frame{kind: kindAbort, id: id},
		frame{kind: kindLeave, id: 77}, frame{kind: kindReplyCredit, id: 77}, frame{kind: kindRequestMore, id: 3, stream: id})
	if reply, err := c.Request(withTimeout(t), []byte("hi")); err != nil || string(reply) != "hi" {
		t.Errorf("Request = %q, %v", reply, err)
	}
}

// A faulty peer may answer a request that it has not received. The call must still be released only
// once, or two later requests would share it.
func TestRequest_AnsweredBeforeSent(t *testing.T) {
	l := new(link)
	c, err := l.clientCalls.acquire(nil)
	if err != nil || !l.clientCalls.abandon(c) {
		t.Fatalf("acquire and abandon failed: %v", err)
	}
	l.clientCalls.answer(c, nil, nil)
	l.cancelCall(c, c.id.Load(), false)
	if n := l.clientCalls.inFlight(); n != 0 {
		t.Errorf("%d calls in flight, want 0", n)
	}
}
