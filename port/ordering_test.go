package port

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/p2p/p2ptest"
)

// A lateCancellation is a context that is cancelled when a call begins to wait for it, after all other
// goroutines have done what they can.
type lateCancellation struct {
	context.Context
	cancel context.CancelFunc
}

func (c lateCancellation) Done() <-chan struct{} {
	synctest.Wait()
	c.cancel()
	return c.Context.Done()
}

// A caller repeats a message whose Send has failed, so it would be handled twice.
func TestSend_CancelledAfterTheLastFragment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var handled atomic.Int64
		m := new(Mux)
		handle(t, m, 1, Send, func(context.Context, *Message) ([]byte, error) {
			handled.Add(1)
			return nil, nil
		})
		c := newRig(t, new(p2ptest.Network), new(Mux), m).connect(t, 1)
		data := make([]byte, maxFragment+1) // a single fragment would not wait
		for i := range int64(40) {          // select chooses at random between the two events
			ctx, cancel := context.WithCancel(t.Context())
			err := c.Send(lateCancellation{ctx, cancel}, data)
			synctest.Wait()
			if err != nil || ctx.Err() == nil || handled.Load() != i+1 {
				t.Fatalf("Send %d = %v, with the context %v and %d messages handled; want nil, cancelled and all", i+1, err, ctx.Err(), handled.Load())
			}
		}
	})
}

func TestSend_BacklogKeepsItsOrderWhenLeavingARelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		direct := &p2ptest.Network{Delay: time.Millisecond}
		relay := &p2ptest.Network{Delay: 10 * time.Millisecond, Relay: p2ptest.ID("relay")}
		defer direct.Close()
		defer relay.Close()
		direct.Cut("a", "b")
		a, b := &movingNode{t: t}, &movingNode{t: t}
		for name, n := range map[string]*movingNode{"a": a, "b": b} {
			n.start(name, direct, relay.Transport(name))
			defer n.mux.Close()
			defer n.server.Close()
		}
		const count = 20
		handled := make(chan byte, count)
		handle(t, &b.mux, 3, Send, func(_ context.Context, m *Message) ([]byte, error) {
			time.Sleep(time.Second)
			handled <- m.Data[0]
			return nil, nil
		})
		c, err := a.mux.Connect(t.Context(), a.server, direct.Transport("b").Node(p2ptest.Port), 0, 3)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		for i := range byte(count) {
			if i == count/2 {
				direct.Heal()
				lease, err := a.server.DialDirect(t.Context(), b.server.Self())
				if err != nil {
					t.Fatal(err)
				}
				defer lease.Release()
				time.Sleep(2 * moveEvery)
			}
			if err := c.Send(withTimeout(t), []byte{i}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(2 * count * time.Second)
		if relayed := c.current.Load().link.relayed; relayed || len(handled) != count {
			t.Fatalf("%d of %d messages are handled; still relayed: %v", len(handled), count, relayed)
		}
		for want := range byte(count) {
			if got := <-handled; got != want {
				t.Fatalf("message %d is handled in the place of %d", got, want)
			}
		}
	})
}

// The event of a resumption is reported just before the lost bytes are sent again.
func TestResume_EndFollowsResentBytes(t *testing.T) {
	for name, end := range map[string]func(*Conn) error{"CloseWrite": (*Conn).CloseWrite, "Close": (*Conn).Close} {
		t.Run(name, func(t *testing.T) {
			withOutageRig(t, func(t *testing.T, r *outageRig) {
				ctx := WithResumeEvents(t.Context(), func(e ResumeEvent) {
					if e.Waiting {
						return
					}
					if err := end(e.Conn); err != nil {
						t.Errorf("%s = %v", name, err)
					}
				})
				near, far := r.open(t, ctx, r.ln)
				r.net.Cut("a", "b")
				want := pattern(1000, 1)
				_, errWrite := near.Write(want)
				r.cut()
				r.net.Heal()
				far.SetReadDeadline(time.Now().Add(time.Minute))
				got, errRead := io.ReadAll(far)
				if err := errors.Join(errWrite, errRead); err != nil {
					t.Error(err)
				}
				checkBytes(t, "the bytes before the end", got, want)
			})
		})
	}
}
