package sim

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"kith/internal/seeded"
	"kith/internal/tier"
)

func fine(*Report) error { return nil }

func TestLoss_NoFalseDeaths(t *testing.T) {
	for _, p := range []Profile{Fast, Seed, Mixed} {
		for _, n := range shortOrLong([]int{5, 50}, []int{2, 3, 5, 50, 200, 1000}) {
			for _, loss := range shortOrLong([]float64{0.2, 0.4}, []float64{0, 0.05, 0.2, 0.4}) {
				s := &Scenario{Nodes: n, Seed: 1, Profile: p, Loss: loss, Length: shortOrLong(5*time.Minute, time.Hour)}
				run(t, string(p), s, fine)
			}
		}
	}
}

func TestBursts_NoFalseDeaths(t *testing.T) { // every connection is bad for 3 s every 30 s
	for _, n := range shortOrLong([]int{50}, []int{50, 200, 1000}) {
		s := &Scenario{Nodes: n, Seed: 1, Length: shortOrLong(5*time.Minute, 20*time.Minute), Steps: []Step{{Do: Bursts, Who: Every(n, 0, 1), Loss: 0.8}}}
		run(t, "bursts", s, fine)
	}
}

func TestCrash_MixedProfiles(t *testing.T) {
	for _, n := range []int{2, 3, 5, 50} {
		s := oneByOne(n, Mixed, 3, 100*time.Second, func(at time.Duration, who []int) []Step { return []Step{{At: at, Do: Crash, Who: who}} })
		s.Seed, s.Loss = 1, 0.05
		run(t, "mixed", s, func(r *Report) error { return within("crash", r.Crashes, 50*time.Second) })
	}
}

func first(n int) (who []int) { return Every(n, 0, 1) }

func TestPartition_Heals(t *testing.T) {
	tier.Integration(t)
	for _, n := range shortOrLong([]int{50}, []int{50, 200, 1000}) {
		for _, loss := range []float64{0, 0.2} {
			for _, last := range shortOrLong([]time.Duration{5 * time.Second, 30 * time.Second}, []time.Duration{5 * time.Second, 30 * time.Second, 200 * time.Second, time.Hour}) {
				partitions(t, n, loss, last)
			}
			if long && n == 50 {
				partitions(t, n, loss, 24*time.Hour)
			}
		}
	}
}

func partitions(t *testing.T, n int, loss float64, last time.Duration) {
	at := 20 * time.Second
	for name, steps := range map[string][]Step{
		"halves":                           {{Do: Cut, Who: first(n / 2)}},
		"one isolated":                     {{Do: Cut, Who: []int{7}}},
		"a third receives nothing":         {{Do: Cut, Who: Every(n, 0, 3), Way: In}},
		"nothing is received from a third": {{Do: Cut, Who: Every(n, 0, 3), Way: Out}},
		"the seed dies":                    {{Do: Cut, Who: first(n / 2)}, {Do: Kill, Who: []int{0}}},
	} {
		s := &Scenario{Nodes: n, Seed: 2, Loss: loss}
		for _, step := range steps {
			step.At = at
			if step.Do == Cut {
				step.For = last
			}
			s.Steps = append(s.Steps, step)
		}
		limit := 4 * time.Second
		if loss > 0 {
			limit = 6 * time.Second
		}
		run(t, fmt.Sprintf("%s for %v", name, last), s, func(r *Report) error {
			if r.HealBytes > 1_000_000 {
				return fmt.Errorf("healing took %d bytes per node, want at most 1 MB", r.HealBytes)
			}
			return within("healed", r.Heals, limit)
		})
	}
}

func TestGhosts_ManyDeaths(t *testing.T) {
	for _, c := range shortOrLong([][2]int{{50, 60}}, [][2]int{{50, 10_000}, {200, 2500}}) {
		n, deaths := c[0], c[1]
		s := &Scenario{Nodes: n, Seed: 1, Loss: 0.2}
		for k := range deaths {
			at, who := 20*time.Second+time.Duration(k)*2*time.Second, []int{pick(k, n)}
			s.Steps = append(s.Steps, Step{At: at, Do: []Action{Kill, Crash}[k%2], Who: who}, Step{At: at + 20*time.Second, Do: Join, Who: who})
		}
		run(t, fmt.Sprintf("%d deaths", deaths), s, fine)
	}
}

// Most members die together with their observers, so the survivors can prove few of the deaths to each other.
func TestGhosts_FewSurvivors(t *testing.T) {
	for seed := range shortOrLong[uint64](1, 30) {
		for _, survivors := range []int{2, 3, 6} {
			steps := []Step{{At: 5 * time.Second, Do: Crash, Who: Every(60, survivors, 1)}}
			run(t, fmt.Sprint(survivors, " survive"), &Scenario{Nodes: 60, Seed: seed + 1, Length: 6 * time.Minute, Steps: steps}, fine)
		}
	}
}

// A node that sleeps while others die and the cluster doubles knows other observers than those that
// have voted. It must still accept the verdicts.
func TestPause_WhileClusterDoubles(t *testing.T) {
	tier.Integration(t)
	for seed := range uint64(40) {
		young := Every(120, 60, 1)
		s := &Scenario{Nodes: 120, Seed: seed + 1, Length: 6 * time.Minute, Steps: []Step{
			{At: time.Millisecond, Do: Kill, Who: young},
			{At: time.Minute, Do: Pause, Who: []int{7, 17, 27}, For: 4 * time.Minute},
		}}
		for k := range 10 {
			s.Steps = append(s.Steps, Step{At: time.Duration(70+8*k) * time.Second, Do: Crash, Who: []int{30 + k}})
		}
		for k, x := range young {
			s.Steps = append(s.Steps, Step{At: time.Duration(170+k) * time.Second, Do: Join, Who: []int{x}})
		}
		run(t, "asleep", s, fine)
	}
}

func TestRollingRestart(t *testing.T) {
	n := shortOrLong(50, 1000)
	s := &Scenario{Nodes: n, Seed: 1}
	s.Steps = rolling(n, time.Second, 12*time.Minute)
	run(t, "rolling", s, func(r *Report) error {
		if r.Kills.Count != n-1 {
			return fmt.Errorf("%d restarts, want %d", r.Kills.Count, n-1)
		}
		return nil
	})
}

// A node that is cut off repeatedly gets a verdict each time, and no other node does.
func TestFlapping(t *testing.T) {
	times := shortOrLong(8, 60)
	for _, p := range []Profile{Fast, Seed} {
		s := &Scenario{Nodes: shortOrLong(50, 200), Seed: 1, Profile: p}
		for k := range times {
			s.Steps = append(s.Steps, Step{At: 20*p.Round() + time.Duration(k)*40*time.Second, Do: Cut, Who: []int{9}, For: 20 * time.Second})
		}
		want := times
		if p == Seed {
			want = 0
		}
		run(t, string(p), s, func(r *Report) error {
			if r.Verdicts != want || r.MostVerdicts != want {
				return fmt.Errorf("%d verdicts, %d of them on one node, want %d on the flapping one", r.Verdicts, r.MostVerdicts, want)
			}
			return within("all agree", r.Heals, 2*p.Round())
		})
	}
}

func TestHostile_Liars(t *testing.T) {
	tier.Integration(t)
	for _, k := range []int{1, 2, 3} {
		s, err := Named("liars", shortOrLong(50, 200), Fast, 120)
		if err != nil {
			t.Fatal(err)
		}
		s.Seed = uint64(k)
		run(t, "liars", s, func(r *Report) error { return within("crash", r.Crashes, sec(7.5)) })
	}
}

// A member that notifies all others of their own death can neither hide real deaths nor keep the
// others busy with refutations.
func TestHostile_AccuserHidesNoDeath(t *testing.T) {
	tier.Slow(t)
	n := shortOrLong(30, 100)
	liar, dead := pick(0, n), []int{pick(1, n), pick(2, n), pick(3, n)}
	s := &Scenario{Nodes: n, Seed: 1, Length: 2 * time.Minute, Steps: []Step{{At: 10 * time.Second, Do: Accuse, Who: []int{liar}, With: Every(n, 0, 1)}}}
	for k, x := range dead {
		s.Steps = append(s.Steps, Step{At: time.Duration(20+30*k) * time.Second, Do: Crash, Who: []int{x}})
	}
	run(t, "accuser", s, func(r *Report) error {
		if r.Messages > 1 {
			return within("crash", r.Crashes, 8*time.Second)
		}
		return nil
	})
}

func TestHostile_InventedMembers(t *testing.T) {
	tier.Slow(t)
	n := shortOrLong(50, 200)
	for k, seed := range []uint64{1, 2, 3} {
		victims := []int{0, pick(1, n), pick(2, n)}
		s := &Scenario{Nodes: n, Seed: seed, Steps: []Step{
			{At: 10 * time.Second, Do: Invent, Who: []int{pick(3, n), pick(4, n)}, With: victims},
			{At: 20 * time.Second, Do: Crash, Who: []int{pick(5+k, n)}},
			{At: 40 * time.Second, Do: Join, Who: []int{pick(5+k, n)}},
			{At: 50 * time.Second, Do: Kill, Who: []int{pick(9+k, n)}},
		}}
		run(t, "inventors", s, func(r *Report) error {
			return errors.Join(within("crash", r.Crashes, sec(7.5)), within("kill", r.Kills, sec(2)), within("join", r.Joins, time.Second))
		})
	}
}

func TestAsymmetricFaults(t *testing.T) {
	n, last := shortOrLong(50, 200), shortOrLong(90*time.Second, 10*time.Minute)
	at, ill := 20*time.Second, Every(n, 9, 50)
	var pairs, pauses []Step
	for x := 0; x+1 < n; x += 5 {
		pairs = append(pairs, Step{At: at, Do: Cut, Who: []int{x}, With: []int{x + 1}, Way: Out, For: last})
	}
	for d := time.Duration(0); d < last; d += 10 * time.Second {
		pauses = append(pauses, Step{At: at + d, Do: Pause, Who: Every(n, 9, 10), For: 5 * time.Second})
	}
	for name, steps := range map[string][]Step{
		"80 % ingress loss": {{At: at, Do: Lose, Who: ill, Way: In, Loss: 0.8, For: last}},
		"80 % egress loss":  {{At: at, Do: Lose, Who: ill, Way: Out, Loss: 0.8, For: last}},
		"half reachable":    {{At: at, Do: Lose, Who: ill, With: Every(n, 0, 2), Loss: 1, For: last}},
		"one-way pairs":     pairs,
		"stop and go":       pauses,
	} {
		run(t, name, &Scenario{Nodes: n, Seed: 1, Steps: steps}, func(r *Report) error {
			if r.MostVerdicts > 1 {
				return fmt.Errorf("%d verdicts on a faulty node, want at most 1", r.MostVerdicts)
			}
			return nil
		})
	}
}

// The sides of a partition still find each other, even if their seed has died.
func TestPartition_ForDays(t *testing.T) {
	tier.Slow(t)
	for _, n := range shortOrLong([]int{3}, []int{3, 10, 50}) {
		last := 50 * time.Hour
		s := &Scenario{Nodes: n, Seed: 1, Length: last + 5*time.Minute, Steps: []Step{
			{At: 20 * time.Second, Do: Kill, Who: []int{0}},
			{At: time.Minute, Do: Cut, Who: first(n/2 + 1), For: last},
		}}
		run(t, "days", s, func(r *Report) error { return within("healed", r.Heals, 2*time.Minute) })
	}
}

// The partition heals just when the observers on each side reach their verdicts, which then spread
// with the signs of life. In some runs a node dies when the partition begins, unknown to one side.
func TestPartition_EndsAtVerdict(t *testing.T) {
	tier.Integration(t)
	for _, n := range shortOrLong([]int{50}, []int{50, 200}) {
		for _, last := range []float64{5, 5.5, 6, 7, 8, 9, 12} {
			for _, dies := range []bool{false, true} {
				slowest, seeds := time.Duration(0), shortOrLong(3, 40)
				for k := range seeds {
					at := 20*time.Second + time.Duration(k)*137*time.Millisecond
					s := &Scenario{Nodes: n, Seed: seeded.Seed(t, uint64(k+1)), Steps: []Step{{At: at, Do: Cut, Who: first(n / 2), For: sec(last)}}}
					if dies {
						s.Steps = append(s.Steps, Step{At: at, Do: Kill, Who: []int{pick(k, n)}})
					}
					r, err := s.Run(t.Context(), nil)
					if err != nil {
						t.Fatal(err)
					}
					if err := errors.Join(r.Err(), within("healed", r.Heals, 4*time.Second)); err != nil {
						t.Errorf("n=%d, partition for %v s, with a death %v, seed %d: %v", n, last, dies, s.Seed, err)
					}
					slowest = max(slowest, r.Heals.Max)
				}
				t.Logf("n=%d, partition for %v s, with a death %v: healed within %.1f s in %d runs", n, last, dies, slowest.Seconds(), seeds)
			}
		}
	}
}

// A node that is cut off from exactly its observers and subjects can still be pinged through
// others.
func TestPartition_FromAllObservers(t *testing.T) {
	n := shortOrLong(50, 200)
	s := &Scenario{Nodes: n, Seed: 1}
	p := begin(t.Context(), s)
	for k := range shortOrLong(2, 10) {
		x := p.net.Nodes[pick(k, n)]
		step := Step{At: 20 * time.Second, Do: Cut, Who: []int{x.Index}, For: shortOrLong(time.Minute, time.Hour)}
		for _, rec := range x.Machine.Partners(0) {
			step.With = append(step.With, p.net.ByID[rec.ID].Index)
		}
		s.Steps = append(s.Steps, step)
	}
	run(t, "rings", s, func(r *Report) error {
		if r.Dead > 0 {
			return fmt.Errorf("%d times a reachable node was considered dead", r.Dead)
		}
		return within("healed", r.Heals, 4*time.Second)
	})
}
