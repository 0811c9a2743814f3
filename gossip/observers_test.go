package gossip_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"kith/gossip"
	"kith/node"
)

// An observer that cannot be reached is included after two seconds, without an answer.
func TestObservers(t *testing.T) {
	runCluster(t, 5, lan(t), func(t *testing.T, r *rig) {
		time.Sleep(30 * time.Second)
		about := r.node("n3").g.Self().ID
		ask := func() map[string]gossip.Observation {
			t.Helper()
			all, err := r.nodes[0].g.Observers(t.Context(), about)
			if err != nil || len(all) != 4 {
				t.Fatalf("Observers = %v, %v", all, err)
			}
			by := map[string]gossip.Observation{}
			for _, o := range all {
				by[o.Name] = o
			}
			return by
		}
		began := time.Now()
		for name, o := range ask() {
			if !o.Answered || !o.Known || !o.Observes || o.State != gossip.Alive || o.Phi > 1.2 || o.Loss > 0.05 || time.Since(o.LastSeen) > 1200*time.Millisecond || o.Self != (name == "n0") {
				t.Errorf("answer of %s = %+v", name, o)
			}
		}
		if took := time.Since(began); took > 50*time.Millisecond {
			t.Errorf("the answers took %v on a LAN", took)
		}

		r.net.SetLoss(0.5, "n3")
		time.Sleep(5 * time.Minute) // enough heartbeats for an estimate
		r.net.Cut("n0", "n2")
		began = time.Now()
		by := ask()
		if o := by["n2"]; o.Answered || time.Since(began) != 2*time.Second {
			t.Errorf("answer of n2, which cannot be reached = %+v after %v", o, time.Since(began))
		}
		if o := by["n1"]; o.Loss < 0.1 || o.Loss > 0.7 {
			t.Errorf("answer of n1 about n3, half of whose messages are lost = %+v", o)
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := r.nodes[0].g.Observers(ctx, about); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Observers = %v, want that of ctx", err)
		}
		if _, err := r.nodes[0].g.Observers(t.Context(), node.ID{7}); !errors.Is(err, gossip.ErrUnknown) {
			t.Errorf("Observers of an unknown node = %v, want ErrUnknown", err)
		}
	})
}
