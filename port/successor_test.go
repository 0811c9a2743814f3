package port

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/oneway"
)

func (r *orderRig) connectInOrder(ctx context.Context, number uint16) (*Client, error) {
	return r.a.Connect(oneway.WithOrder(ctx, 77), r.srvA, r.nodeB, 0, number)
}

func TestSuccessor_FollowsUnhandledMessages(t *testing.T) {
	withOrderRig(t, new(Mux), func(r *orderRig) {
		for i, name := range []string{"first", "second", "third"} {
			c, err := r.connectInOrder(r.t.Context(), 1)
			if err != nil {
				r.t.Fatal(err)
			}
			r.sendWith(c, byte(200-100*i), name)
			c.Close()
			if i == 0 { // the next successor arrives before the receiver knows of the close
				time.Sleep(time.Second)
			}
		}
		time.Sleep(10 * time.Minute)
		synctest.Wait() // orders the reads below after the last writes of both sides
		r.mu.Lock()
		defer r.mu.Unlock()
		if want := []handlerResult{{"first", 200, false}, {"second", 300, false}, {"third", 300, false}}; !slices.Equal(r.results, want) {
			r.t.Errorf("handled %v, want %v", r.results, want)
		}
		for _, o := range r.b.orders {
			if len(o.left) > 0 {
				r.t.Errorf("the receiver keeps %d finished sequences", len(o.left))
			}
		}
		if len(r.a.continued) > 0 {
			r.t.Errorf("closed Clients keep %d numbers", len(r.a.continued))
		}
	})
}

func TestSuccessor_WaitsOnlyForASender(t *testing.T) {
	withOrderRig(t, new(Mux), func(r *orderRig) {
		handle(r.t, r.b, 3, Request, echo)
		for number, want := range map[uint16]error{1: context.DeadlineExceeded, 3: nil} {
			first, err := r.connectInOrder(r.t.Context(), number)
			if err != nil {
				r.t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(r.t.Context(), time.Second)
			if _, err := r.connectInOrder(ctx, number); !errors.Is(err, want) {
				r.t.Errorf("port %d: Connect beside an open predecessor = %v, want %v", number, err, want)
			}
			cancel()
			first.Close()
		}
	})
}
