package port

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/tier"
	"kith/node"
	"kith/p2p"
	"kith/p2p/p2ptest"
)

func TestHandler_MessageFields(t *testing.T) {
	r := newRig(t, new(p2ptest.Network), new(Mux), new(Mux))
	want := Message{From: node.Ref{ID: p2ptest.ID("a"), Generation: r.srvA.Epoch}}
	for i, mode := range []Mode{Send, Request, Unreliable} {
		got := make(chan Message, 1)
		handle(t, r.b, uint16(i+1), mode, func(_ context.Context, m *Message) ([]byte, error) {
			got <- *m
			return nil, nil
		})
		c := r.connect(t, uint16(i+1))
		if c.Mode() != mode || c.Name() != fmt.Sprint("port ", i+1) || c.Peer().ID != p2ptest.ID("b") || c.Port() != uint16(i+1) {
			t.Errorf("Client has mode %v, name %q, peer %v, port %d", c.Mode(), c.Name(), c.Peer(), c.Port())
		}
		want.Port, want.Mode = uint16(i+1), mode
		if mode == Request {
			c.Request(withTimeout(t), nil)
		} else {
			c.Send(withTimeout(t), nil)
		}
		m := <-got
		if m.From != want.From || m.Port != want.Port || m.Mode != want.Mode || len(m.Data) != 0 {
			t.Errorf("mode %v: Message = %+v, want %+v", mode, m, want)
		}
	}
}

func TestMode_EnforcedByCaller(t *testing.T) {
	onAllSessions(t, func(t *testing.T, connect func(*Mux, uint16) *Client) {
		for _, mode := range []Mode{Send, Request, Unreliable} {
			m := new(Mux)
			handle(t, m, 1, mode, echo)
			c := connect(m, 1)
			var err error
			if mode == Request {
				err = c.Send(withTimeout(t), nil)
			} else {
				_, err = c.Request(withTimeout(t), nil)
			}
			var wrong *ModeError
			if !errors.Is(err, ErrWrongMode) || !errors.As(err, &wrong) || wrong.Mode != mode || !strings.Contains(err.Error(), mode.String()) {
				t.Errorf("wrong call to a port of mode %v = %v, want ErrWrongMode", mode, err)
			}
		}
	})
}

// The callee checks the mode too, because the peer may not.
func TestMode_EnforcedByCallee(t *testing.T) {
	m := new(Mux)
	for i, mode := range []Mode{Send, Request, Unreliable} {
		handle(t, m, uint16(i+1), mode, func(context.Context, *Message) ([]byte, error) {
			t.Errorf("handler of mode %v was called", mode)
			return nil, nil
		})
	}
	p := newPair(t, new(Mux), m, 0, 0)
	var ids [4]uint32
	for n := uint16(1); n <= 3; n++ {
		ids[n] = p.connect(t, n).current.Load().id
	}
	answers := make(chan error, 3)
	for _, stream := range []uint32{ids[1], ids[3], 77} {
		c, err := p.a.clientCalls.acquire(nil)
		if err != nil {
			t.Fatal(err)
		}
		p.raw(t, frame{kind: kindRequest, id: c.id.Load(), stream: stream, body: []byte("x")})
		<-c.answered
		answers <- c.err
	}
	for _, want := range []error{ErrWrongMode, ErrWrongMode, ErrNoPort} {
		if err := <-answers; !errors.Is(err, want) {
			t.Errorf("request to a port of another mode = %v, want %v", err, want)
		}
	}
	p.raw(t, frame{kind: kindSend, id: ids[2], body: []byte("x")}, frame{kind: kindSend, id: ids[3], body: []byte("x")},
		frame{kind: kindSend, id: 77, body: []byte("x")}, frame{kind: kindDatagram, id: ids[1], body: []byte("x")},
		frame{kind: kindDatagram, id: 77, body: []byte("x")})
	p.settle(t)
	for i, want := range []uint64{1, 1, 1} {
		if got := m.Ports()[i].Stats.Dropped; got != want {
			t.Errorf("port %d dropped %d messages, want %d", i+1, got, want)
		}
	}
	if got := m.Stats().Strays; got != 1 {
		t.Errorf("%d strays, want 1", got)
	}
}

func TestServe_RejectsRequests(t *testing.T) {
	m := &Mux{MaxMessage: 1 << 20}
	handle(t, m, 1, Request, echo)
	p := newPair(t, new(Mux), m, 0, 0)
	c := p.connect(t, 1)
	answer := func(f frame) error {
		call, err := p.a.clientCalls.acquire(nil)
		if err != nil {
			t.Fatal(err)
		}
		f.id, f.stream = call.id.Load(), c.current.Load().id
		p.raw(t, f)
		<-call.answered
		defer p.a.clientCalls.release(call)
		return call.err
	}
	var large *TooLargeError
	if err := answer(frame{kind: kindRequestFirst, total: 1<<20 + 1}); !errors.As(err, &large) || large.Limit != 1<<20 {
		t.Errorf("request that is too large = %v, want a TooLargeError", err)
	}
	if err := m.Drain(withTimeout(t)); err != nil {
		t.Fatal(err)
	}
	if err := answer(frame{kind: kindRequest}); !errors.Is(err, ErrDraining) {
		t.Errorf("request to a draining node = %v, want ErrDraining", err)
	}
	if _, err := p.a.openStream(withTimeout(t), 1, 0); !errors.Is(err, ErrDraining) {
		t.Errorf("openStream at a draining node = %v, want ErrDraining", err)
	}
	if _, err := p.a.openStream(withTimeout(t), 1, 77); fmt.Sprint(err) != ErrDraining.Error() {
		t.Errorf("openStream with a generation at a draining node without one = %v, want ErrDraining", err)
	}
}

func TestHandler_Errors(t *testing.T) {
	kib := strings.Repeat("x", maxErrorText)
	onAllSessions(t, func(t *testing.T, connect func(*Mux, uint16) *Client) {
		m := new(Mux)
		handle(t, m, 1, Request, func(_ context.Context, m *Message) ([]byte, error) {
			switch string(m.Data) {
			case "panic":
				panic("at the disco")
			case "long":
				return nil, errors.New(strings.Repeat("x", 5000))
			case "long answer":
				return nil, &Error{Code: 1, Message: strings.Repeat("x", maxErrorText+1)}
			case "fitting":
				return nil, errors.New(kib)
			}
			return nil, errors.New("no such record")
		})
		c := connect(m, 1)
		for data, want := range map[string]string{
			"": "no such record", "panic": "panic: at the disco", "long": kib + "…", "long answer": kib + "…", "fitting": kib,
		} {
			_, err := c.Request(withTimeout(t), []byte(data))
			var remote *RemoteError
			if !errors.As(err, &remote) || remote.Message != want {
				t.Errorf("Request(%q) = %v, want a RemoteError %.30q", data, err, want)
			}
		}
	})
}

func TestHandler_BusyAndDraining(t *testing.T) {
	onAllSessions(t, func(t *testing.T, connect func(*Mux, uint16) *Client) {
		m := new(Mux)
		answers := map[string]error{
			"busy": ErrBusy, "draining": ErrDraining, "another's": fmt.Errorf("port: request to 1 at c: %w", ErrBusy),
		}
		handle(t, m, 1, Request, func(_ context.Context, m *Message) ([]byte, error) {
			return nil, answers[string(m.Data)]
		})
		c := connect(m, 1)
		for _, name := range []string{"another's", "busy", "draining"} {
			want := answers[name]
			_, err := c.Request(withTimeout(t), []byte(name))
			if remote, ok := errors.AsType[*RemoteError](err); ok {
				if name != "another's" || remote.Message != want.Error() {
					t.Errorf("Request(%s) = %v", name, err)
				}
			} else if name == "another's" || !errors.Is(err, want) {
				t.Errorf("Request(%s) = %v, want %v", name, err, want)
			}
		}
	})
}

func TestHandler_PanicAndGoexit(t *testing.T) {
	onAllSessions(t, func(t *testing.T, connect func(*Mux, uint16) *Client) {
		m := &Mux{Workers: 2}
		handle(t, m, 1, Request, func(_ context.Context, m *Message) ([]byte, error) {
			if string(m.Data) == "exit" {
				runtime.Goexit()
			}
			panic(string(m.Data))
		})
		c := connect(m, 1)
		for range 10 {
			for data, want := range map[string]string{"boom": "panic: boom", "exit": errGoexit.Error()} {
				_, err := c.Request(withTimeout(t), []byte(data))
				var remote *RemoteError
				if !errors.As(err, &remote) || remote.Message != want {
					t.Errorf("Request(%s) = %v, want %q", data, err, want)
				}
			}
		}
	})
}

func TestHandler_ContextEndsAfterReturn(t *testing.T) {
	onAllSessions(t, func(t *testing.T, connect func(*Mux, uint16) *Client) {
		m := new(Mux)
		kept := make(chan context.Context, 1)
		handle(t, m, 1, Request, func(ctx context.Context, m *Message) ([]byte, error) {
			if ctx.Done(); len(m.Data) > 0 {
				kept <- ctx
			} else {
				kept <- context.WithoutCancel(ctx)
			}
			return nil, nil
		})
		c := connect(m, 1)
		for _, data := range []string{"keep", ""} {
			if _, err := c.Request(withTimeout(t), []byte(data)); err != nil {
				t.Fatal(err)
			}
			ctx := <-kept
			if data == "" {
				continue
			}
			<-ctx.Done()
			if err := ctx.Err(); !errors.Is(err, context.Canceled) {
				t.Errorf("Err() after the handler = %v, want Canceled", err)
			}
		}
	})
}

// A handler may take longer than idle sessions are kept. The session stays open until the Client is
// closed.
func TestServe_LongCallKeepsSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := new(Mux)
		handle(t, b, 1, Request, func(context.Context, *Message) ([]byte, error) {
			time.Sleep(10 * time.Minute) // five times the idle timeout of the server
			return []byte("done"), nil
		})
		r := newRig(t, new(p2ptest.Network), new(Mux), b)
		c := r.connect(t, 1)
		peer := r.srvB.Peers()[0]
		got, err := c.Request(t.Context(), nil)
		if err != nil || string(got) != "done" {
			t.Errorf("Request = %q, %v, want done", got, err)
		}
		c.Close()
		time.Sleep(4 * time.Minute)
		if err := peer.Err(); !errors.Is(err, p2p.DiscIdle) {
			t.Errorf("session after Close: Err() = %v, want DiscIdle", err)
		}
	})
}

// Callers change what they have sent, as soon as the call returns.
func TestHandler_MayKeepMessages(t *testing.T) {
	tier.Slow(t)
	sizes := []int{64, MaxUnreliable, 10_000, 100_000, 1_000_000}
	for mode := Send; mode <= Unreliable; mode++ {
		t.Run(mode.String(), func(t *testing.T) {
			onAllSessions(t, func(t *testing.T, connect func(*Mux, uint16) *Client) {
				const each = 20
				m, kept := new(Mux), make(chan *Message, each*len(sizes))
				handle(t, m, 1, mode, func(_ context.Context, m *Message) ([]byte, error) {
					kept <- m
					return m.Data, nil
				})
				c := connect(m, 1)
				replies := make(map[int][]byte)
				for i := range cap(kept) {
					data := pattern(sizes[i%len(sizes)], i)
					if mode == Unreliable {
						data = data[:min(len(data), c.MaxMessage())]
					}
					copy(data, []byte{byte(i)})
					var err error
					if mode == Request {
						replies[i], err = c.Request(withTimeout(t), data)
					} else {
						err = c.Send(withTimeout(t), data)
					}
					if err != nil {
						t.Fatal(err)
					}
					clear(data)
				}
				for range cap(kept) {
					m := <-kept
					i := int(m.Data[0])
					want := pattern(len(m.Data), i)
					want[0] = byte(i)
					checkBytes(t, fmt.Sprint("message ", i), m.Data, want)
					if mode == Request {
						checkBytes(t, fmt.Sprint("reply ", i), replies[i], want)
					}
				}
			})
		})
	}
}

// A caller that has cancelled may have left the stream, and then it grants no credit for a reply.
func TestRequest_CanceledWithoutCredit(t *testing.T) {
	far, running, release := new(Mux), make(chan bool), make(chan struct{})
	handle(t, far, 1, Request, func(context.Context, *Message) ([]byte, error) {
		running <- true
		<-release
		return make([]byte, 2*smallSize), nil
	})
	p := newPair(t, new(Mux), far, 0, 0)
	p.raw(t, frame{kind: kindOpen, id: 7, port: 1, max: 1 << 20}, frame{kind: kindRequest, id: 9, stream: 7})
	<-running
	p.raw(t, frame{kind: kindCancel, id: 9}, frame{kind: kindLeave, id: 7})
	p.settle(t)
	close(release)
	p.waitFor(t, "the request is answered", func() bool { return p.b.callSlot(9).Load() == nil })
}

// The caller cancels a request while its answer is under way, so the next request may take the slot before the cancel is sent.
func TestRequest_LateCancelSparesTheNextRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const earlier, next = 1<<slotBits | 9, 2<<slotBits | 9
		far, handled := new(Mux), 0
		handle(t, far, 1, Request, func(_ context.Context, m *Message) ([]byte, error) {
			handled = len(m.Data)
			return nil, nil
		})
		p := newPair(t, new(Mux), far, 0, 0)
		stream, half := p.connect(t, 1).current.Load().id, make([]byte, 5000)
		p.raw(t,
			frame{kind: kindRequestFirst, id: next, stream: stream, total: 10_000, body: half},
			frame{kind: kindCancel, id: earlier},
			frame{kind: kindRequestMore, id: next, stream: stream, body: half})
		synctest.Wait()
		if handled != 10_000 {
			t.Errorf("the handler has received %d of 10000 bytes", handled)
		}
	})
}
