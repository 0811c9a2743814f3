package programs

import (
	"context"
	"net"
	"sync"
	"testing"
	"testing/synctest"

	"kith/control/internal/frames"
	"kith/internal/oneway"
)

// A gatedTopic takes no message at once, and each one only when its gate is closed.
type gatedTopic struct {
	Sender
	gate chan struct{}

	mu   sync.Mutex
	data []byte
}

func (*gatedTopic) TrySend([]byte) bool { return false }

func (g *gatedTopic) Send(_ context.Context, data []byte) error {
	<-g.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	g.data = append(g.data, data...)
	return nil
}

func TestLane_WaitingTopicDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, _ := net.Pipe()
		defer conn.Close()
		c := &programConn{ctx: t.Context(), out: frames.NewWriter(conn), socket: new(socketReader)}
		c.posts.ctx = t.Context()
		slow, fast := &gatedTopic{gate: make(chan struct{})}, &gatedTopic{gate: make(chan struct{})}
		close(fast.gate)
		r := c.newRemote(t.Context(), 1, &Remote{
			Topic:   func(name string) Sender { return map[string]Sender{"s": slow, "f": fast}[name] },
			Room:    func() oneway.Room { return oneway.Room{Bytes: creditWindow, MaxMessage: maxPost} },
			Explain: func(err error) error { return err },
		}, true)
		if err := c.operations.begin(1, &operation{remote: r}); err != nil {
			t.Fatal(err)
		}
		c.grant(r)
		handle := func(kind frames.Type, id uint32, body string) {
			t.Helper()
			if err := c.handle(&frames.Frame{Type: kind, ID: id, Body: []byte(body)}); err != nil {
				t.Fatal(err)
			}
		}
		const one = "\x00\x00\x00\x01" // the id of the operation, and the length of each topic
		handle(frames.Post, 1, one+"s1")
		flush := c.posts.marks(topicKind.includes)
		handle(frames.Post, 1, one+"f1")
		handle(frames.Send, 2, one+one+"s2")
		handle(frames.Send, 3, one+one+"f2")
		handle(frames.Post, 1, one+"s3")
		handle(frames.Post, 1, one+"f3")
		synctest.Wait()
		if n, _ := c.posts.remaining(flush); n != 1 || string(fast.data) != "123" {
			t.Errorf("a flush waits for %d posts, and the other topic has %q; want 1 and 123", n, fast.data)
		}
		close(slow.gate)
		c.sending.Wait()
		if n, _ := c.posts.remaining(flush); n != 0 || string(slow.data) != "123" {
			t.Errorf("a flush waits for %d posts, and the slow topic has %q; want 0 and 123", n, slow.data)
		}
		if len(r.queues.byName) > 0 || len(c.posts.queued) > 0 {
			t.Errorf("idle topics have left %d queues and %d counts", len(r.queues.byName), len(c.posts.queued))
		}
	})
}

func TestLane_OperationsToAllProvidersKeepOneOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, _ := net.Pipe()
		defer conn.Close()
		c := &programConn{ctx: t.Context(), out: frames.NewWriter(conn)}
		slow, fast := &gatedTopic{gate: make(chan struct{})}, &gatedTopic{gate: make(chan struct{})}
		close(fast.gate)
		for i, sender := range []Sender{slow, fast} {
			r := c.newRemote(t.Context(), uint32(i), &Remote{
				Sender:  sender,
				Info:    Connected{Name: "log"},
				Explain: func(err error) error { return err },
				Repeat:  func(context.Context, []byte, error) error { return nil },
			}, false)
			r.calls.Add(1)
			c.enqueue(lane{remote: r}, outgoing{ctx: t.Context(), data: []byte("x"), op: &operation{cancel: func() {}}})
		}
		synctest.Wait()
		if len(fast.data) > 0 {
			t.Error("the message of the second operation has overtaken that of the first")
		}
		close(slow.gate)
		c.sending.Wait()
		if string(fast.data) != "x" {
			t.Errorf("the second operation has sent %q, want x", fast.data)
		}
	})
}
