package relay

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/wiring"
	"kith/node"
	"kith/p2p"
	"kith/p2p/p2ptest"
)

// connectingRelay starts a, b and a relay that has a session only with a. Its Connect calls before, and then dials b.
func connectingRelay(t *testing.T, before func(context.Context) error) (a, r, b *member) {
	w := newWorld(t, new(p2ptest.Network), "a", "b")
	a, b = w.nodes["a"], w.nodes["b"]
	r = w.start("r", &Relay{MaxCircuits: 3, Connect: func(ctx context.Context, _ node.ID) error {
		if err := before(ctx); err != nil {
			return err
		}
		lease, err := r.server.Dial(ctx, b.node)
		lease.Release()
		return err
	}})
	w.connect("r", "a")
	return a, r, b
}

func TestConnect_CircuitsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int32
		a, r, b := connectingRelay(t, func(context.Context) error {
			calls.Add(1)
			time.Sleep(time.Second)
			return nil
		})
		for range r.MaxCircuits {
			c, err := a.DialEarly(t.Context(), r.id, b.id)
			if err != nil {
				t.Fatal(err)
			}
			io.WriteString(c, "early")
			c.(*conn).CloseWrite()
		}
		if _, err := a.Dial(t.Context(), r.id, b.id); !errors.Is(err, Busy) {
			t.Errorf("Dial beyond MaxCircuits = %v, want Busy", err)
		}
		for range r.MaxCircuits {
			c, err := b.Accept()
			if err != nil {
				t.Fatal(err)
			}
			if got, err := io.ReadAll(c); string(got) != "early" || err != nil {
				t.Errorf("ReadAll = %q, %v; want early", got, err)
			}
		}
		time.Sleep(time.Hour)
		if got, want := r.Stats(), (Stats{Forwarded: 3, Total: 3, Rejected: 1, Bytes: 15}); got != want || calls.Load() != 1 {
			t.Errorf("Stats = %+v after %d calls of Connect, want %+v after one", got, calls.Load(), want)
		}
	})
}

func TestConnect_Fails(t *testing.T) {
	hang := func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}
	for _, c := range []struct {
		name    string
		connect func(context.Context) error
		want    Reason
		after   time.Duration
	}{
		{"error", func(context.Context) error { return io.EOF }, NoSession, 0},
		{"no answer", hang, NoSession, connectWait},
		{"Close", hang, Quitting, time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, r, b := connectingRelay(t, c.connect)
				if c.want == Quitting {
					time.AfterFunc(c.after, func() { r.Close() })
				}
				began := time.Now()
				_, err := a.Dial(t.Context(), r.id, b.id)
				if took := time.Since(began).Round(100 * time.Millisecond); !errors.Is(err, c.want) || took != c.after {
					t.Errorf("Dial = %v after %v, want %v after %v", err, took, c.want, c.after)
				}
				synctest.Wait()
				if got := r.Stats(); got != (Stats{Rejected: 1}) {
					t.Errorf("Stats = %+v, want only one rejection", got)
				}
			})
		})
	}
}

func TestConnect_TimeoutHasACause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cause := make(chan error, 1)
		a, r, b := connectingRelay(t, func(ctx context.Context) error {
			<-ctx.Done()
			cause <- context.Cause(ctx)
			return ctx.Err()
		})
		_, err := a.Dial(t.Context(), r.id, b.id)
		if got := <-cause; !errors.Is(got, context.DeadlineExceeded) {
			t.Errorf("Dial = %v, and Connect ends with the cause %v, want a deadline", err, got)
		}
	})
}

func TestHide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, new(p2ptest.Network), "a", "b", "guest")
		a, b, guest := w.nodes["a"], w.nodes["b"], w.nodes["guest"]
		hiding := &Relay{
			Connect: func(ctx context.Context, _ node.ID) error {
				<-ctx.Done()
				return ctx.Err()
			},
		}
		wiring.Of(hiding).Hide = func(target, from *p2p.Peer) bool { return target.ID() == b.id && from.ID() == guest.id }
		r := w.start("r", hiding)
		w.connect("r", "a")
		w.connect("r", "guest")
		for _, circuitsWait := range []bool{true, false} {
			hidden, errGuest := guest.DialEarly(t.Context(), r.id, b.id)
			_, errA := a.DialEarly(t.Context(), r.id, b.id)
			if err := errors.Join(errGuest, errA); err != nil {
				t.Fatal(err)
			}
			io.WriteString(hidden, "early")
			time.Sleep(connectWait / 4)
			if circuitsWait {
				w.connect("r", "b")
			}
			hidden.SetDeadline(time.Now().Add(time.Minute))
			if _, err := io.ReadAll(hidden); !errors.Is(err, NoSession) {
				t.Errorf("waiting %v: Read of the guest = %v, want NoSession", circuitsWait, err)
			}
			if c, err := b.Accept(); err != nil || c.(*conn).node != a.id {
				t.Errorf("waiting %v: Accept = %v, want the circuit of a", circuitsWait, err)
			}
		}
		if got, want := r.Stats(), (Stats{Forwarded: 2, Total: 2, Rejected: 2}); got != want {
			t.Errorf("Stats = %+v, want %+v", got, want)
		}
	})
}

func TestHideAbsent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, new(p2ptest.Network), "a", "b", "guest")
		a, b, guest := w.nodes["a"], w.nodes["b"], w.nodes["guest"]
		var calls atomic.Int32
		hiding := &Relay{Connect: func(context.Context, node.ID) error {
			calls.Add(1)
			w.connect("r", "b")
			return nil
		}}
		wiring.Of(hiding).HideAbsent = func(_ node.ID, from *p2p.Peer) bool {
			time.Sleep(connectWait / 4) // lets a second circuit arrive
			return from.ID() == guest.id
		}
		r := w.start("r", hiding)
		w.connect("r", "a")
		w.connect("r", "guest")
		go b.Accept()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := guest.Dial(ctx, r.id, b.id); !errors.Is(err, NoSession) || calls.Load() != 0 {
			t.Fatalf("Dial of the guest = %v after %d calls of Connect, want NoSession after none", err, calls.Load())
		}
		if _, err := guest.DialEarly(t.Context(), r.id, b.id); err != nil {
			t.Fatal(err)
		}
		time.Sleep(connectWait / 8)
		if _, err := a.Dial(ctx, r.id, b.id); err != nil {
			t.Errorf("Dial beside a circuit of the guest = %v", err)
		}
		synctest.Wait() // the circuit can open before Connect has returned
		if got, want := r.Stats(), (Stats{Forwarded: 1, Total: 1, Rejected: 2}); got != want {
			t.Errorf("Stats = %+v, want %+v", got, want)
		}
	})
}
