package port

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kith/cert"
	"kith/internal/tier"
	"kith/node"
	"kith/p2p"
)

// singleCaller returns a client of a port of another node over TLS, whose calls are made one at a time.
// The reader of the session runs the handler, and the caller reads the replies.
func singleCaller(t *testing.T, h func(context.Context, *Message) ([]byte, error)) (c *Client, near, far *Mux, server *p2p.Server) {
	ca, err := cert.CreateCA(cert.CAOptions{Name: "single"})
	if err != nil {
		t.Fatal(err)
	}
	near, far = new(Mux), new(Mux)
	handle(t, far, 1, Request, h)
	server = startTLSNode(t, ca, "far", far)
	client := startTLSNode(t, ca, "near", near)
	c, err = near.Connect(t.Context(), client, &node.Node{Hosts: []string{server.Addr().String()}}, 0, 1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	callOften(t, c)
	return c, near, far, server
}

// callOften makes enough calls one at a time.
func callOften(t *testing.T, c *Client) {
	t.Helper()
	for range 2000 {
		if b, err := c.Request(t.Context(), []byte("fast")); err != nil || string(b) != "fast" {
			t.Fatalf("Request = %q, %v", b, err)
		}
	}
}

// Whatever a handler does on the goroutine of the session's reader, other calls are answered.
func TestSingle_Handlers(t *testing.T) {
	tier.Slow(t)
	stuck := make(chan struct{})
	var back atomic.Pointer[Client]
	c, near, far, server := singleCaller(t, func(ctx context.Context, m *Message) ([]byte, error) {
		switch string(m.Data) {
		case "stuck":
			<-stuck
		case "panic":
			panic("x")
		case "exit":
			runtime.Goexit()
		case "call back":
			return back.Load().Request(ctx, m.Data)
		}
		return m.Data, nil
	})
	handle(t, near, 2, Request, echo)
	bc, err := far.Connect(t.Context(), server, server.Peers()[0].Node(), 0, 2)
	if err != nil {
		t.Fatal(err)
	}
	defer bc.Close()
	back.Store(bc)
	var waiting sync.WaitGroup
	for _, what := range []string{"stuck", "panic", "exit", "call back", "stuck"} {
		done := make(chan error, 1)
		waiting.Go(func() {
			_, err := c.Request(t.Context(), []byte(what))
			done <- err
		})
		callOften(t, c)
		if what == "stuck" {
			continue
		}
		if _, failed := errors.AsType[*RemoteError](<-done); failed != (what != "call back") {
			t.Errorf("%s: failed = %t", what, failed)
		}
	}
	close(stuck)
	waiting.Wait()
}

// A caller that reads from the session returns when its context is cancelled or its Client is closed.
func TestSingle_Cancel(t *testing.T) {
	stuck := make(chan struct{})
	c, _, _, _ := singleCaller(t, func(_ context.Context, m *Message) ([]byte, error) {
		if string(m.Data) == "stuck" {
			<-stuck
		}
		return m.Data, nil
	})
	defer close(stuck)
	session := c.current.Load().link
	for range 3 {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Millisecond)
		if _, err := c.Request(ctx, []byte("stuck")); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Request = %v, want %v", err, context.DeadlineExceeded)
		}
		cancel()
		callOften(t, c)
	}
	if c.current.Load().link != session {
		t.Error("the session has ended")
	}
	time.AfterFunc(3*time.Millisecond, func() { c.Close() })
	if _, err := c.Request(t.Context(), []byte("stuck")); !errors.Is(err, ErrClosed) {
		t.Errorf("Request = %v, want %v", err, ErrClosed)
	}
}

// A session closes although its handler runs and its caller reads.
func TestSingle_End(t *testing.T) {
	running := make(chan struct{})
	c, _, _, server := singleCaller(t, func(ctx context.Context, m *Message) ([]byte, error) {
		if string(m.Data) == "stuck" {
			close(running)
			<-ctx.Done()
		}
		return m.Data, nil
	})
	go func() {
		<-running
		time.Sleep(3 * time.Millisecond) // the caller usually reads by then
		server.Close()
	}()
	if _, err := c.Request(t.Context(), []byte("stuck")); !errors.Is(err, ErrClosed) {
		t.Errorf("Request = %v, want %v", err, ErrClosed)
	}
}

// More callers at once turn off the mode for single calls, and each gets its own reply.
func TestSingle_ThenSeveral(t *testing.T) {
	tier.Slow(t)
	c, _, _, _ := singleCaller(t, echo)
	for callers := range 5 {
		var all sync.WaitGroup
		for i := range callers {
			all.Go(func() {
				data := make([]byte, 1+i*2000)
				data[0] = byte(i)
				for range 1000 {
					if b, err := c.RequestInto(t.Context(), data, nil); err != nil || len(b) != len(data) || b[0] != byte(i) {
						t.Errorf("caller %d of %d: RequestInto = %d bytes, %v", i, callers, len(b), err)
						return
					}
				}
			})
		}
		all.Wait()
		callOften(t, c)
	}
}

// Both ends of a connection read from the session themselves while they exchange single messages. A
// deadline and Close interrupt such a Read at once.
func TestSingle_Conn(t *testing.T) {
	a, b, stop := connPair(t, "tls")
	defer stop()
	var all sync.WaitGroup
	defer all.Wait()
	defer a.Close()
	all.Go(func() { io.Copy(b, b) })
	exchange := func(size int) {
		data := make([]byte, size)
		for range 1000 {
			if _, err := a.Write(data); err != nil {
				t.Fatal(err)
			}
			if _, err := io.ReadFull(a, data); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, size := range []int{1, 1 << 10, 40 << 10} {
		exchange(size)
		time.AfterFunc(time.Millisecond, func() { a.SetReadDeadline(time.Unix(1, 0)) })
		if n, err := a.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("Read after a deadline = %d, %v", n, err)
		}
		a.SetReadDeadline(time.Time{})
	}
	exchange(1)
}

func TestSingle_WaitingHandlersLeaveTheReader(t *testing.T) {
	var onReader atomic.Int32
	c, _, _, _ := singleCaller(t, func(_ context.Context, m *Message) ([]byte, error) {
		if len(m.Data) > 0 {
			return m.Data, nil
		}
		if !bytes.Contains(debug.Stack(), []byte("runWorker")) {
			onReader.Add(1)
		}
		for began := time.Now(); time.Since(began) <= briefCall; { // a timer would take a millisecond
			runtime.Gosched()
		}
		return nil, nil
	})
	for range 100 {
		if _, err := c.Request(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
	}
	if n := onReader.Load(); n > 1 {
		t.Errorf("the reader ran %d slow handlers, want only the first", n)
	}
}
