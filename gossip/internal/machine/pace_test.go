package machine

import (
	"math/rand/v2"
	"testing"
	"time"

	"kith/gossip/internal/wire"
	"kith/internal/seeded"
)

// newPacedCluster returns a node for each letter: f and s have heartbeats of 1 and 10 s, and F and S are the same
// without ReachPaces.
func newPacedCluster(t *testing.T, nodes string) *sim {
	s := newSim(t, 3, len(nodes), fastConfig())
	begin := s.Make
	s.Make = func(x *simNode, self wire.Record, seeds []string, rng *rand.Rand) (*Machine, error) {
		kind := nodes[x.Index]
		s.cfg = fastConfig()
		if kind == 's' || kind == 'S' {
			s.cfg.Heartbeat = 10 * time.Second
		}
		if kind == 's' || kind == 'f' {
			self.Reach = wire.ReachPaces
		}
		return begin(x, self, seeds, rng)
	}
	s.BootAll()
	s.Run(2 * time.Minute)
	return s
}

func TestPace_SparesOnlyAMinority(t *testing.T) {
	seeded.Vary(t)
	for nodes, want := range map[string]int{"fs": 0, "ffs": 0, "fffs": 1, "fffss": 1, "fsssss": 2, "fffS": 0, "Fffs": 0, "ssss": 0, "sfff": 0} {
		s := newPacedCluster(t, nodes)
		spared := 0
		for i := 1; i < len(nodes); i++ {
			r := s.row(i, 0)
			if r.subject.win.Mean(&r.subject.rhythm) > 9*r.rec.Heartbeat {
				spared++
			}
			if r.subject.probedAt != never {
				t.Errorf("%s: n%d has suspected n0", nodes, i)
			}
		}
		if spared != want {
			t.Errorf("%s: n0 spares %d observers, want %d", nodes, spared, want)
		}
	}
}

func TestPace_Deaths(t *testing.T) {
	s := newPacedCluster(t, "ffffss")
	s.Crash(1, false)
	s.within(9500*time.Millisecond, "a verdict without the spared observers", func() bool { return s.allHoldDead(1) })
	s.Run(time.Minute) // one of them is no longer spared
	s.checkNoWrongDeaths(t)

	s = newPacedCluster(t, "fffs")
	s.Crash(1, false)
	s.Crash(2, false)
	isDead := func(i int) bool { return s.row(0, i).status == wire.Dead }
	took := s.within(18*time.Second, "the fast survivor's verdicts", func() bool { return isDead(1) && isDead(2) })

	// The spared observer reaches no verdict itself before it has missed three of its rare heartbeats. With
	// another phase of those heartbeats, that takes up to 35 s.
	s.within(30*time.Second-took, "verdicts that need the spared observer", func() bool { return s.allHoldDead(1) && s.allHoldDead(2) })
	s.checkNoWrongDeaths(t)
}

func TestHellos_AbsentMembers(t *testing.T) {
	for name, tc := range map[string]struct{ relay, least, most int }{
		"their relay is alive": {0, 50, 150},
		"their relay is dead":  {8, 1500, 2500}, // one to a dead member and one to the seed in each round
	} {
		s := newCluster(t, 9)
		for _, x := range s.Nodes[3:] {
			err := x.Machine.Update(s.Now, func(r *wire.Record) { r.Relays = []uint64{wire.Short(s.Nodes[tc.relay].ID)} })
			if err != nil {
				t.Fatal(err)
			}
			s.Run(5 * time.Second)
			s.Crash(x.Index, false)
			s.Run(30 * time.Second)
		}
		m := s.Nodes[1].Machine
		for range 1000 {
			m.sendHellos(s.Now, nil)
		}
		if n := len(s.sent(1, wire.KindHello)); n < tc.least || n > tc.most {
			t.Errorf("%s: %d hellos in 1000 rounds, want %d to %d", name, n, tc.least, tc.most)
		}
	}
}
