package port

import (
	"context"
	"testing"
)

// Only the port that has opted in gets memory from the pools, and the other one keeps its messages.
func TestReuseData_OnePort(t *testing.T) {
	for _, mode := range []Mode{Request, Send} {
		m, got := new(Mux), make(chan *Message, 1)
		capacity := make(chan int, 1)
		handle(t, m, 1, mode, func(_ context.Context, m *Message) ([]byte, error) { got <- m; return nil, nil })
		if err := m.Handle(2, "reuses", mode, ReuseData(ReuseData(HandlerFunc(func(_ context.Context, m *Message) ([]byte, error) {
			checkBytes(t, "message in reused memory", m.Data, pattern(len(m.Data), 2))
			clear(m.Data)
			capacity <- cap(m.Data)
			return nil, nil
		})))); err != nil {
			t.Fatal(err)
		}
		p := newPair(t, new(Mux), m, 0, 0)
		keeps, reuses := p.connect(t, 1), p.connect(t, 2)
		call := func(c *Client, data []byte) {
			var err error
			if mode == Send {
				err = c.Send(withTimeout(t), data)
			} else {
				_, err = c.Request(withTimeout(t), data)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		sizes := []int{100, 100, 9000, 9000, 70_000, 70_000}
		var kept []*Message
		for i, n := range sizes {
			call(keeps, pattern(n, 10+i))
			kept = append(kept, <-got)
			call(reuses, pattern(n, 2))
			_, pooled := classOf(n)
			if c := <-capacity; c != pooled && (n > maxFragment || mode == Request && n > maxSmall) {
				t.Errorf("%v of %d bytes: the memory has %d bytes, want %d from the pool", mode, n, c, pooled)
			}
		}
		for i, n := range sizes {
			checkBytes(t, "kept message", kept[i].Data, pattern(n, 10+i))
		}
		for _, c := range []*Client{keeps, reuses} {
			if err := c.Flush(withTimeout(t)); err != nil { // a handler may run before its message is confirmed
				t.Error(err)
			}
		}
	}
}

func TestReuseData_NoHandler(t *testing.T) {
	for _, h := range []Handler{nil, HandlerFunc(nil)} {
		if err := new(Mux).Handle(1, "none", Request, ReuseData(h)); err == nil {
			t.Errorf("Handle accepts ReuseData(%#v)", h)
		}
	}
}
