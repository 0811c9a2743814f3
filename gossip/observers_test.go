package gossip_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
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

		r.net.Cut("n0", "n2")
		began = time.Now()
		by := ask()
		if o := by["n2"]; o.Answered || time.Since(began) != 2*time.Second {
			t.Errorf("answer of n2, which cannot be reached = %+v after %v", o, time.Since(began))
		}
		if o := by["n1"]; !o.Answered {
			t.Errorf("answer of n1, which can be reached = %+v", o)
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

// The link fails for one second in four. Random loss would sometimes last long enough for a verdict, after which
// the estimate starts again.
func TestObservers_EstimateLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, net: lan(t)}
		defer r.close()
		r.startWithDatagrams("n0", "n1")
		r.within(5*time.Second, "start", r.allSeeAlive(2))
		for range 100 {
			time.Sleep(3 * time.Second)
			r.net.Block("n1", "n0")
			time.Sleep(time.Second)
			r.net.Heal()
		}
		g := r.node("n1").g
		all, err := g.Observers(t.Context(), g.Self().ID)
		if err != nil || len(all) != 1 || all[0].Loss < 0.2 || all[0].Loss > 0.3 {
			t.Errorf("Observers = %+v, %v; want one, with a loss of about 0.25", all, err)
		}
	})
}
