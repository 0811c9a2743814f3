package sim

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"kith/internal/tier"
)

// In these tests the first nodes are public, and all others are behind routers: some pairs connect
// directly, the rest through a relay.

// relayFails stops node 0 six times an hour for a minute, in turn silently and by killing its process.
func relayFails(length time.Duration) (steps []Step) {
	for at, k := 5*time.Minute, 0; at+5*time.Minute <= length; at, k = at+10*time.Minute, k+1 {
		steps = append(steps, Step{At: at, Do: []Action{Kill, Crash}[k%2], Who: []int{0}}, Step{At: at + time.Minute, Do: Join, Who: []int{0}})
	}
	return steps
}

func TestRouters_RelayFails(t *testing.T) {
	tier.Integration(t)
	for _, n := range []int{15, 40} {
		for _, direct := range []float64{0, 0.5} {
			for _, loss := range []float64{0, 0.05} {
				s := &Scenario{Nodes: n, Seed: 1, Loss: loss, Relays: 2, Direct: direct, Length: time.Hour, Steps: relayFails(time.Hour)}
				run(t, fmt.Sprintf("direct=%v", direct), s, func(r *Report) error {
					if r.Verdicts > 0 {
						return fmt.Errorf("%d verdicts on running nodes", r.Verdicts)
					}
					return errors.Join(within("the relay has crashed", r.Crashes, sec(10)), within("the relay is back", r.Joins, sec(4)))
				})
			}
		}
	}
}

// Without any relay, nodes with direct connections stay alive for each other. They also reach the
// others, through common neighbours.
func TestRouters_OnlyRelayFails(t *testing.T) {
	tier.Slow(t)
	for _, n := range []int{15, 40} {
		s := &Scenario{Nodes: n, Seed: 1, Relays: 1, Direct: 0.6, Length: time.Hour, Steps: relayFails(time.Hour)}
		run(t, "one relay", s, func(r *Report) error {
			if r.Verdicts > 0 {
				return fmt.Errorf("%d verdicts on running nodes", r.Verdicts)
			}
			return nil
		})
	}
}

// The kernel of a killed process closes its sessions with the relays, which notify the others.
func TestRouters_KilledProcess(t *testing.T) {
	for _, n := range []int{5, 15, 40} {
		for _, direct := range []float64{0, 0.5} {
			s := &Scenario{Nodes: n, Seed: 1, Relays: 2, Direct: direct}
			for k := range 10 {
				at, who := time.Minute+time.Duration(k)*30*time.Second, []int{2 + k%(n-2)}
				s.Steps = append(s.Steps, Step{At: at, Do: Kill, Who: who}, Step{At: at + 15*time.Second, Do: Join, Who: who})
			}
			run(t, fmt.Sprintf("direct=%v", direct), s, func(r *Report) error { return within("closed sessions", r.Kills, sec(3)) })
		}
	}
}

// Gossip costs the same as between public nodes.
func TestRouters_IdleBytes(t *testing.T) {
	for _, n := range []int{15, 40} {
		s := &Scenario{Nodes: n, Seed: 1, Length: 10 * time.Minute}
		public, err := reseeded(t, s).Run(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		s.Relays = 2
		run(t, "idle", s, func(r *Report) error { return checkBytes(r, 1.01*public.BytesPerNode) })
	}
}
