package port

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/node"
	"kith/p2p"
	"kith/p2p/p2ptest"
)

// named returns a CallerName for a peer whose certificate has the name, and for this node itself.
func named(name *string) func(*p2p.Peer) string {
	return func(peer *p2p.Peer) string {
		if peer == nil {
			return "self"
		}
		return *name
	}
}

func TestSetAllow_AllModes(t *testing.T) {
	for _, mode := range []Mode{Send, Request, Unreliable} {
		synctest.Test(t, func(t *testing.T) {
			name, callers := "web-1", make(chan string, 9)
			b := withNames(new(Mux), named(&name))
			r := newRig(t, &p2ptest.Network{}, new(Mux), b)
			handle(t, b, 80, mode, func(_ context.Context, m *Message) ([]byte, error) {
				callers <- m.Caller
				return nil, nil
			})
			call := func(c *Client) error {
				if mode == Request {
					_, err := c.Request(t.Context(), nil)
					return err
				}
				return c.Send(t.Context(), nil)
			}
			c := r.connect(t, 80)
			if err := call(c); err != nil || <-callers != "web-1" {
				t.Fatalf("%v: a call of a port without a list = %v", mode, err)
			}
			b.SetAllow(80, []string{"db", "web-2"})
			synctest.Wait()
			err := call(c)
			if !errors.Is(err, ErrNotAllowed) || !NotRun(err) || !strings.Contains(err.Error(), `"web-1"`) {
				t.Errorf("%v: a call of a port whose list has changed = %v, want ErrNotAllowed with the name", mode, err)
			}
			if _, err := r.a.Connect(t.Context(), r.srvA, r.nodeB, 0, 80); !errors.Is(err, ErrNotAllowed) {
				t.Errorf("%v: Connect = %v, want ErrNotAllowed", mode, err)
			}
			if st := b.Ports()[0].Stats; st.Refused != 2 || b.Stats().Refused != 2 || len(callers) > 0 {
				t.Errorf("%v: Refused = %d and %d, want 2; the handler was called %d times", mode, st.Refused, b.Stats().Refused, len(callers))
			}
			b.SetAllow(80, []string{"web-*"})
			if err := call(c); err != nil || <-callers != "web-1" {
				t.Errorf("%v: a call of a port that admits the caller again = %v", mode, err)
			}
		})
	}
}

// A link finds a port first and checks its rules afterwards, so the port can be replaced in between.
func TestSetAllow_DoesNotWidenRemovedPort(t *testing.T) {
	for _, withdraw := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			name := "web"
			b := withNames(new(Mux), named(&name))
			r := newRig(t, &p2ptest.Network{}, new(Mux), b)
			answer := func(context.Context, *Message) ([]byte, error) { return nil, nil }
			b.SetAllow(80, []string{"db"})
			handle(t, b, 80, Request, answer)
			removed := b.service(80)
			if withdraw {
				defer b.Withdraw(80).Close(t.Context())
			} else {
				b.Unhandle(80)
			}
			b.SetAllow(80, []string{"web"})
			handle(t, b, 80, Request, answer)
			r.connect(t, 80)
			if !b.currentLinks()[0].refuses(removed) {
				t.Errorf("withdrawn %v: the removed port admits a caller by the rule of its successor", withdraw)
			}
		})
	}
}

// The names for number 0 apply to ports without their own, and neither applies to the node itself.
func TestSetAllow_OtherPorts(t *testing.T) {
	name := "web"
	b := withNames(&Mux{Self: node.Ref{ID: p2ptest.ID("b")}}, named(&name))
	r := newRig(t, &p2ptest.Network{}, new(Mux), b)
	b.SetAllow(0, nil)
	b.SetAllow(81, []string{"*"})
	for _, number := range []uint16{80, 81} {
		handle(t, b, number, Request, func(_ context.Context, m *Message) ([]byte, error) { return []byte(m.Caller), nil })
		_, err := r.a.Connect(t.Context(), r.srvA, r.nodeB, 0, number)
		if refused := errors.Is(err, ErrNotAllowed); refused != (number == 80) {
			t.Errorf("Connect to port %d = %v", number, err)
		}
	}
	if _, err := r.a.Connect(t.Context(), r.srvA, r.nodeB, 0, 82); !errors.Is(err, ErrNoPort) {
		t.Errorf("Connect to a port that does not exist = %v, want ErrNoPort", err)
	}
	c, err := b.Connect(t.Context(), nil, &node.Node{ID: b.Self.ID}, 0, 80)
	if err != nil {
		t.Fatalf("Connect of the node to itself = %v", err)
	}
	defer c.Close()
	if got, err := c.Request(t.Context(), nil); err != nil || string(got) != "self" {
		t.Errorf("Caller of the node's own request = %q, %v, want self", got, err)
	}
}

func TestSetAllow_RenewedWithAnotherName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		running, release := make(chan bool, 1), make(chan struct{})
		var renewed atomic.Bool
		b := withNames(new(Mux), func(*p2p.Peer) string {
			if renewed.Load() {
				return "other"
			}
			return "web"
		})
		b.SetAllow(80, []string{"web"})
		r := newRig(t, &p2ptest.Network{}, new(Mux), b)
		handle(t, b, 80, Request, func(_ context.Context, m *Message) ([]byte, error) {
			running <- true
			<-release
			return m.Data, nil
		})
		c := r.connect(t, 80)
		done := make(chan error)
		go func() {
			_, err := c.Request(t.Context(), []byte("hello"))
			done <- err
		}()
		<-running
		renewed.Store(true)
		time.Sleep(callerEvery + time.Second)
		if _, err := c.Request(withTimeout(t), nil); !errors.Is(err, ErrNotAllowed) {
			t.Errorf("Request with a renewed certificate = %v, want ErrNotAllowed", err)
		}
		close(release)
		if err := <-done; err != nil {
			t.Errorf("the request that was running = %v, want its reply", err)
		}
	})
}

// The wire has no code of its own for a rejected caller.
func TestErrNotAllowed_OldCallers(t *testing.T) {
	c, detail := codeNotAllowed.encode(0)
	if c != codeNoPort || !errors.Is(wireError(c, detail, "why"), ErrNotAllowed) || wireError(c, 0, "") != ErrNoPort {
		t.Errorf("ErrNotAllowed is sent as %d with detail %d", c, detail)
	}
}

func TestHandler_ReturnsErrNotAllowed(t *testing.T) {
	r := newRig(t, &p2ptest.Network{}, new(Mux), new(Mux))
	handle(t, r.b, 80, Request, func(context.Context, *Message) ([]byte, error) { return nil, ErrNotAllowed })
	if _, err := r.connect(t, 80).Request(t.Context(), nil); !errors.Is(err, ErrNotAllowed) || !NotRun(err) {
		t.Errorf("Request = %v, want ErrNotAllowed", err)
	}
}
