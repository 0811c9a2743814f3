package sim

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"kith/internal/tier"
)

// The monitor's counts must match the nodes' tables.
func TestNamed(t *testing.T) {
	tier.Slow(t)
	for _, k := range Kinds() {
		s, err := Named(k.Name, 30, Fast, 60)
		if err != nil {
			t.Fatal(err)
		}
		s.Seed, s.Loss = 1, 0.05
		run(t, k.Name, s, fine)
		p := begin(t.Context(), s)
		for at := time.Duration(0); at <= s.Length; at += 5 * time.Second {
			p.net.Until(at, func() bool { return false })
			compare(t, p, k.Name)
		}
	}
}

func compare(t *testing.T, p *simulation, name string) {
	t.Helper()
	off := 0
	for i, x := range p.net.Nodes {
		if p.runs[i] == 0 {
			continue
		}
		alive := map[int]bool{}
		for _, id := range x.Machine.Living() {
			alive[p.net.ByID[id].Index] = true
		}
		for j, y := range p.net.Nodes {
			if i == j {
				continue
			}
			if alive[j] != (p.view(i, j).run != 0) {
				t.Errorf("%s, %v: n%d considers n%d alive: %v, but its events say otherwise", name, p.net.Now, i, j, alive[j])
			}
			if alive[j] != (p.runs[j] != 0) || alive[j] && x.Machine.Lookup(y.ID).Generation != y.Generation {
				off++
			}
		}
	}
	if off != p.wrongPairs {
		t.Errorf("%s, %v: %d views are wrong, counted %d", name, p.net.Now, off, p.wrongPairs)
	}
}

func TestRun_SameSeedSameHash(t *testing.T) {
	hash := func(seed uint64) uint64 {
		s, err := Named("churn", 40, Fast, 60)
		if err != nil {
			t.Fatal(err)
		}
		s.Seed, s.Loss = seed, 0.2
		r, err := s.Run(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		return r.Hash
	}
	if a, b, c := hash(7), hash(7), hash(8); a != b || a == c {
		t.Errorf("hashes %x and %x with the same seed, %x with another", a, b, c)
	}
}

func TestRun_Canceled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	s := &Scenario{Nodes: 10, Length: time.Hour}
	r, err := s.Run(ctx, func(at, length time.Duration) {
		if at >= length/2 {
			cancel()
		}
	})
	if !errors.Is(err, context.Canceled) || r == nil || r.Length < time.Hour/2 || r.Length >= time.Hour {
		t.Errorf("Run = %+v, %v; want a report of half an hour", r, err)
	}
}

func TestCheck(t *testing.T) {
	for want, s := range map[string]*Scenario{
		"sim: 1 nodes: a scenario needs 2 to 10000":                                           {Nodes: 1},
		"sim: the loss is 1, want 0 or more and less than 1":                                  {Loss: 1},
		"sim: unknown profile \"slow\", want fast, seed or mixed":                             {Profile: "slow"},
		"sim: step 0, crash at 1s: there is no node 100 of 100":                               {Steps: []Step{{At: time.Second, Do: Crash, Who: []int{100}}}},
		"sim: step 0, crash at 0s: no nodes are given":                                        {Steps: []Step{{Do: Crash}}},
		"sim: step 0, sing at 0s: unknown action \"sing\"":                                    {Steps: []Step{{Do: "sing", Who: []int{1}}}},
		"sim: the latency is 2s to 1s: the first value is negative or higher than the second": {Nearest: 2 * time.Second, Farthest: time.Second},
	} {
		if r, err := s.Run(t.Context(), nil); r != nil || err == nil || err.Error() != want {
			t.Errorf("Run = %v, %v; want %s", r, err, want)
		}
	}
	if _, err := Named("flapping", 10, Seed, 20); err == nil || err.Error() != "sim: 20 rounds are too few for flapping" {
		t.Errorf("Named = %v", err)
	}
	if _, err := Named("nothing", 10, Fast, 60); err == nil || !strings.HasPrefix(err.Error(), `sim: no scenario "nothing": there are churn, kills, `) {
		t.Errorf("Named = %v", err)
	}
}

func TestShrink(t *testing.T) {
	s, err := Named("churn", 20, Fast, 120)
	if err != nil {
		t.Fatal(err)
	}
	s.Steps = append(s.Steps, Step{At: 30 * time.Second, Do: Pause, Who: []int{5}, For: 20 * time.Second})
	short := s.Shrink(t.Context(), func(r *Report) bool { return r.Verdicts > 0 })
	if len(short.Steps) != 1 || short.Steps[0].Do != Pause {
		t.Errorf("%d steps remain, first %v; want only the pause", len(short.Steps), short.Steps[0])
	}
	lines, err := short.Transcript(t.Context(), 5)
	text := strings.Join(lines, "\n")
	for _, want := range []string{"30.00 s  pause n5", ": n5 suspect", ": n5 dead, ", " vote: ", ": n5 returned"} {
		if !strings.Contains(text, want) {
			t.Errorf("the transcript lacks %q:\n%s (%v)", want, text, err)
		}
	}
}
