package port

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestBudget(t *testing.T) {
	m := &Mux{MaxMessage: 1 << 20, Budget: 2 << 20}
	release, began := make(chan struct{}), make(chan struct{}, 10)
	hold := func(context.Context, *Message) ([]byte, error) {
		began <- struct{}{}
		<-release
		return nil, nil
	}
	handle(t, m, 1, Request, hold)
	handle(t, m, 2, Send, hold)
	p := newPair(t, new(Mux), m, 0, 0)
	requests, sends := p.connect(t, 1), p.connect(t, 2)
	first := make(chan error, 1)
	go func() {
		_, err := requests.Request(withTimeout(t), make([]byte, 1<<20))
		first <- err
	}()
	<-began
	// One link gets half of the budget. Small requests need none.
	if _, err := requests.Request(withTimeout(t), make([]byte, 1<<20)); !errors.Is(err, ErrBusy) || !strings.Contains(err.Error(), "memory") {
		t.Errorf("second large request = %v, want ErrBusy", err)
	}
	sent := make(chan error, 1)
	go func() { sent <- sends.Send(withTimeout(t), make([]byte, 1<<20)) }()
	for range 200 { // long enough for all its fragments
		p.settle(t)
	}
	select {
	case err := <-sent:
		t.Errorf("large Send returned %v without waiting", err)
	default:
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if _, err := requests.Request(ctx, []byte("small")); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("small request = %v, want DeadlineExceeded", err)
	}
	close(release)
	if err := <-first; err != nil {
		t.Errorf("first request = %v", err)
	}
	if err := <-sent; err != nil {
		t.Errorf("large Send = %v", err)
	}
	p.settle(t)
	if err := m.Drain(withTimeout(t)); err != nil {
		t.Error(err)
	}
}

func TestAssembly_AnnouncedSizeCostsNothing(t *testing.T) {
	m := new(Mux)
	handle(t, m, 1, Request, echo)
	p := newPair(t, new(Mux), m, 0, 0)
	c := p.connect(t, 1)
	id := c.current.Load().id
	before := totalAlloc()
	for i := range uint32(10) {
		p.raw(t, frame{kind: kindRequestFirst, id: 5000 + i, stream: id, total: 1<<32 - 1, body: make([]byte, 100)},
			frame{kind: kindRequestFirst, id: 6000 + i, stream: id, total: 16 << 20, body: make([]byte, 100)})
	}
	if reply, err := c.Request(withTimeout(t), []byte("hi")); err != nil || string(reply) != "hi" {
		t.Errorf("next request = %q, %v", reply, err)
	}
	if grown := totalAlloc() - before; grown > 10<<20 {
		t.Errorf("%d bytes were allocated for announced messages", grown)
	}
}

func totalAlloc() uint64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.TotalAlloc
}

// The memory of incomplete messages is released even if the session stays open.
func TestDropStalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &Mux{MaxMessage: 1 << 20, Budget: 2 << 20} // one link gets half of it
		handle(t, m, 1, Request, echo)
		handle(t, m, 2, Send, func(context.Context, *Message) ([]byte, error) {
			t.Error("the handler received an incomplete message")
			return nil, nil
		})
		p := newPair(t, new(Mux), m, 0, 0)
		requests, sends := p.connect(t, 1), p.connect(t, 2)
		stream, sendStream := requests.current.Load().id, sends.current.Load()
		some, half := make([]byte, 10_000), 1<<19
		p.raw(t, frame{kind: kindRequestFirst, id: 5000, stream: stream, total: uint32(half), body: some},
			frame{kind: kindSendFirst, id: sendStream.id, total: uint32(half), body: some})
		p.settle(t)
		if _, err := requests.Request(t.Context(), make([]byte, 1<<20)); !errors.Is(err, ErrBusy) || !strings.Contains(err.Error(), "Mux.Budget") {
			t.Errorf("request without memory in the budget = %v, want ErrBusy that names Mux.Budget", err)
		}
		time.Sleep(stallTimeout - time.Second)
		if held := m.Stats().Held; held != int64(2*half) {
			t.Errorf("%d bytes held, want %d", held, 2*half)
		}
		time.Sleep(stallTimeout + 2*time.Second)
		synctest.Wait()
		if held := m.Stats().Held; held != 0 || len(p.b.partialRequests) != 0 || !m.budget.idle() {
			t.Errorf("%d bytes and %d partial requests held after %v, want none", held, len(p.b.partialRequests), 2*stallTimeout)
		}
		if err := sendStream.err; !sendStream.isClosed() || !errors.Is(err, ErrBusy) || !strings.Contains(err.Error(), stalledText) {
			t.Errorf("stream of the dropped message = %v, want ErrBusy with %q", err, stalledText)
		}
		if got, err := requests.Request(t.Context(), make([]byte, 1<<20)); err != nil || len(got) != 1<<20 {
			t.Errorf("request after the memory was released: %d bytes, %v", len(got), err)
		}
		// Late fragments are ignored and their credit is returned.
		p.raw(t, frame{kind: kindRequestMore, id: 5000, stream: stream, body: some},
			frame{kind: kindSendMore, id: sendStream.id, body: make([]byte, 10_000)},
			frame{kind: kindAbort, id: sendStream.id},
			frame{kind: kindRequest, id: 5000, stream: stream}) // the slot can be used again
		p.settle(t)
		if err := p.b.endErr(); err != nil {
			t.Errorf("the session has ended: %v", err)
		}
		synctest.Wait()
		p.b.mu.Lock()
		for id, st := range p.b.serverStreams {
			if back := st.window.Remaining() + st.window.Owed(); back != st.window.Size() || st.partial != nil {
				t.Errorf("stream %d: %d of %d bytes of credit, partial message %v", id, back, st.window.Size(), st.partial)
			}
		}
		p.b.mu.Unlock()
		if s := m.Ports(); s[0].Stats.Errors != 1 || s[1].Stats.Dropped != 1 {
			t.Errorf("stats %+v and %+v, want one error and one drop", s[0].Stats, s[1].Stats)
		}
	})
}

// Messages that arrive slowly, or wait for this side, are not dropped.
func TestDropStalled_SlowMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &Mux{MaxMessage: 1 << 20, Budget: 1 << 20}
		release := make(chan struct{})
		handled := 0
		handle(t, m, 1, Request, echo)
		handle(t, m, 2, Send, func(context.Context, *Message) ([]byte, error) {
			<-release
			handled++
			return nil, nil
		})
		p := newPair(t, new(Mux), m, 0, 0)
		stream := p.connect(t, 1).current.Load().id
		p.raw(t, frame{kind: kindRequestFirst, id: 5000, stream: stream, total: 100_000, body: make([]byte, 10_000)})
		for range 8 {
			time.Sleep(stallTimeout - time.Second)
			p.raw(t, frame{kind: kindRequestMore, id: 5000, stream: stream, body: make([]byte, 10_000)})
			p.settle(t)
		}
		if held := m.Stats().Held; held != 100_000 {
			t.Errorf("%d bytes held for a slow request, want 100000", held)
		}
		p.raw(t, frame{kind: kindCancel, id: 5000, stream: stream})
		sends := p.connect(t, 2)
		sent := make(chan error, 1)
		go func() { // the handler is stuck with the first message, which uses the whole budget
			var err error
			for range 3 {
				err = errors.Join(err, sends.Send(t.Context(), make([]byte, 1<<20)))
			}
			sent <- err
		}()
		time.Sleep(10 * stallTimeout)
		synctest.Wait()
		if st := p.b.serverStreams[sends.current.Load().id]; st.partial == nil {
			t.Error("the waiting message was dropped")
		}
		close(release)
		synctest.Wait()
		if err := <-sent; err != nil || handled != 3 {
			t.Errorf("Send = %v, %d of 3 messages handled", err, handled)
		}
	})
}

// A message that waits for the budget is dropped only if the peer could send more of it, never
// while the peer waits for credit.
func TestDropStalled_WaitingForBudget(t *testing.T) {
	m := &Mux{MaxMessage: 1 << 20, Budget: 1 << 20}
	release := make(chan struct{})
	handle(t, m, 1, Request, blockUntil(release))
	handle(t, m, 2, Send, blockUntil(release))
	p := newPair(t, new(Mux), m, 0, 0)
	s, requests := p.connect(t, 2).current.Load(), p.connect(t, 1)
	go requests.Request(t.Context(), make([]byte, 1<<20))
	p.waitFor(t, "a request uses the whole budget", func() bool { return m.Stats().Held == 1<<20 && m.Ports()[0].Stats.Running == 1 })
	p.raw(t, frame{kind: kindSendFirst, id: s.id, total: 1 << 19, body: make([]byte, 1<<14)})
	p.settle(t)
	p.b.reading.Lock()
	st := p.b.serverStreams[s.id]
	p.b.reading.Unlock()
	left := st.window.Remaining()
	st.window.SetRemaining(maxFragment - 1)
	for range 3 {
		p.b.dropStalled()
	}
	st.window.SetRemaining(left)
	if p.b.dropStalled(); st.partial.discard || st.withheld == 0 || len(m.budget.waiting) != 1 {
		t.Errorf("after waiting for credit: %+v, %d withheld, %d waiting, want none dropped", st.partial, st.withheld, len(m.budget.waiting))
	}
	if p.b.dropStalled(); !st.partial.discard || st.withheld != 0 || len(m.budget.waiting) != 0 || m.Stats().Held != 1<<20 {
		t.Errorf("after sending nothing: %+v, %d withheld, %d waiting, %d held, want it dropped", st.partial, st.withheld, len(m.budget.waiting), m.Stats().Held)
	}
	p.b.mu.Lock()
	if back := st.window.Remaining() + st.window.Owed(); back != st.window.Size()-overhead {
		t.Errorf("%d of %d bytes of credit, want all but %d", back, st.window.Size(), overhead)
	}
	p.b.mu.Unlock()
	close(release)
}
