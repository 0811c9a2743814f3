package port

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"testing"

	"kith/port/internal/flow"
)

func TestRequestInto_AppendsLikeAppend(t *testing.T) {
	onAllSessions(t, func(t *testing.T, connect func(*Mux, uint16) *Client) {
		m := new(Mux)
		handle(t, m, 1, Request, echo)
		c := connect(m, 1)
		for _, n := range []int{0, 1, smallSize, smallSize + 1, maxFragment, flow.FirstWindow + 1, 1 << 20} {
			for _, room := range []int{0, n - 1, n, n + 7} {
				for _, prefix := range []string{"", "head"} {
					memory := append(make([]byte, 0, len(prefix)+max(room, 0)), prefix...)
					data := pattern(n, n+room)
					reply, err := c.RequestInto(withTimeout(t), data, memory)
					what := fmt.Sprintf("reply of %d bytes behind %q with room for %d", n, prefix, room)
					if err != nil {
						t.Fatalf("%s: %v", what, err)
					}
					checkBytes(t, what, reply, append([]byte(prefix), data...))
					if room >= n && n > 0 && &reply[0] != &memory[:1][0] {
						t.Errorf("%s: it is in new memory", what)
					}
				}
			}
		}
	})
}

func TestRequestInto_ReplyReplacesData(t *testing.T) {
	m := new(Mux)
	handle(t, m, 1, Request, func(_ context.Context, m *Message) ([]byte, error) {
		slices.Reverse(m.Data)
		return m.Data, nil
	})
	c := newPair(t, new(Mux), m, 0, 0).connect(t, 1)
	for _, n := range []int{10, 100_000, 1 << 20} {
		data, want := pattern(n, 1), pattern(n, 1)
		slices.Reverse(want)
		if reply, err := c.RequestInto(withTimeout(t), data, data[:0]); err != nil || &reply[0] != &data[0] {
			t.Errorf("RequestInto the memory of data = %d bytes, %v", len(reply), err)
		}
		checkBytes(t, "reply", data, want)
	}
}

func TestRequestInto_ErrorKeepsReply(t *testing.T) {
	m := new(Mux)
	handle(t, m, 1, Request, func(context.Context, *Message) ([]byte, error) { return nil, errors.New("no") })
	c := newPair(t, new(Mux), m, 0, 0).connect(t, 1)
	memory := append(make([]byte, 0, 100), "head"...)
	reply, err := c.RequestInto(withTimeout(t), nil, memory)
	if remote := new(RemoteError); !errors.As(err, &remote) || string(reply) != "head" || &reply[0] != &memory[0] {
		t.Errorf("RequestInto = %q, %v, want the reply unchanged and a RemoteError", reply, err)
	}
}

// The fragments that arrive after the caller has given up must not reach its memory.
func TestRequestInto_LateFragments(t *testing.T) {
	m := new(Mux)
	began := make(chan struct{})
	handle(t, m, 1, Request, func(ctx context.Context, _ *Message) ([]byte, error) {
		close(began)
		<-ctx.Done()
		return nil, ctx.Err()
	})
	p := newPair(t, new(Mux), m, 0, 0)
	c := p.connect(t, 1)
	s := c.current.Load()
	ctx, cancel := context.WithCancel(t.Context())
	memory, failed := make([]byte, 0, 3000), make(chan error, 1)
	go func() {
		_, err := c.RequestInto(ctx, nil, memory)
		failed <- err
	}()
	<-began
	answer := func(k kind) {
		f := frame{kind: k, id: 1 << slotBits, stream: s.id, total: 3000, body: pattern(1000, 1)}
		if !p.pipeB.TryPost(uint64(k), f.appendHead(nil), f.body) {
			t.Fatalf("TryPost(%+v) = false", f)
		}
		p.settle(t) // its answer arrives behind the fragment
	}
	answer(kindReplyFirst)
	checkBytes(t, "memory after one fragment", memory[:1000], pattern(1000, 1))
	cancel()
	if err := <-failed; !errors.Is(err, context.Canceled) {
		t.Errorf("RequestInto = %v, want Canceled", err)
	}
	clear(memory[:3000])
	answer(kindReplyMore)
	answer(kindReplyFirst)
	checkBytes(t, "memory after the call", memory[:3000], make([]byte, 3000))
}

// The test takes the place of the reader, which is copying a fragment when the caller gives up. If
// the caller returned before the copy has finished, the race detector would report both writes.
func TestRequestInto_GivenUpWhileCopying(t *testing.T) {
	abandoned := func(l *link) bool {
		for c := range l.clientCalls.all() {
			if c.state.Load() == clientAbandoned {
				return true
			}
		}
		return false
	}
	for _, tt := range []struct {
		name   string
		giveUp func(p *pair, c *Client, cancel func())
		hasEnd func(l *link) bool
	}{
		{"context ends", func(_ *pair, _ *Client, cancel func()) { cancel() }, abandoned},
		{"Client closes", func(_ *pair, c *Client, _ func()) { c.Close() }, abandoned},
		{"session ends", func(p *pair, _ *Client, _ func()) { p.session.end(errors.New("cut")) }, func(l *link) bool { return l.endErr() != nil }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m, began := new(Mux), make(chan struct{})
			handle(t, m, 1, Request, func(ctx context.Context, _ *Message) ([]byte, error) {
				close(began)
				<-ctx.Done()
				return nil, ctx.Err()
			})
			p := newPair(t, new(Mux), m, 0, 0)
			c := p.connect(t, 1)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			memory, done := make([]byte, 1000), make(chan struct{})
			go func() {
				defer close(done)
				if _, err := c.RequestInto(ctx, nil, memory[:0]); err == nil {
					t.Error("RequestInto has succeeded")
				}
				clear(memory)
			}()
			<-began
			p.a.reading.Lock()
			go tt.giveUp(p, c, cancel)
			for !tt.hasEnd(p.a) {
				runtime.Gosched()
			}
			copy(memory, pattern(1000, 1))
			p.a.reading.Unlock()
			<-done
			checkBytes(t, "memory", memory, make([]byte, 1000))
		})
	}
}
