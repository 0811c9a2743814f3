package loadsim

import (
	"testing"
	"time"

	"kith/internal/seeded"
	"kith/internal/tier"
)

func TestHarmless(t *testing.T) {
	tier.Slow(t)
	wantNoHarm(t, seeded.Seed(t, 1))
}

// A rule can pass with one seed by chance.
func TestHarmless_FurtherSeeds(t *testing.T) {
	tier.Integration(t)
	for seed := range uint64(16) {
		wantNoHarm(t, 2+seed)
	}
}

// The generated test tolerates a few harmed workloads. These must not be among them.
func wantNoHarm(t *testing.T, seed uint64) {
	t.Helper()
	quick := flow{Name: "quick", Rate: 20, Work: 5 * ms, Timeout: sec, Bypass: true}
	slow := flow{Name: "slow", Rate: 50, Work: 600 * ms, Sigma: 0.1, Timeout: sec}
	pause, homes := span{5 * sec, 7 * sec}, []provider{{Trip: 2 * ms}, {Trip: 20 * ms}, {Trip: 20 * ms}, {Trip: 20 * ms}}
	regions, always := []provider{{}, {Trip: 80 * ms}, {Trip: 80 * ms}}, span{To: ever}
	unequal := []provider{{Faulty: always, Errors: 0.1, Expected: true}, {Faulty: always, Slowdown: 6}, {Faulty: always, Slowdown: 6}}
	for name, w := range map[string]workload{
		"an overloaded method":   {Service: service{Slots: 10}, Flows: []flow{slow, quick}},
		"a method that hangs":    {Service: service{Reaction: continues}, Flows: []flow{{Rate: 80, Work: 5 * sec, Timeout: sec}, quick}},
		"a pause":                {Service: service{Slowed: pause}, Flows: []flow{slow}},
		"an ignored pause":       {Service: service{Slowed: span{5 * sec, 15 * sec}, Reaction: continues}, Flows: []flow{slow}},
		"a slow dependency":      {Service: service{Slowed: span{5 * sec, 15 * sec}, Speed: 0.6}, Flows: []flow{slow}},
		"a spike":                {Service: service{Slots: 50}, Flows: []flow{slow, {Rate: 200, Work: slow.Work, Timeout: sec, During: span{5 * sec, 10 * sec}}}},
		"an impatient caller":    {Flows: []flow{slow, {Rate: 50, Work: 600 * ms, Timeout: 550 * ms}}},
		"handlers never return":  {Service: service{Reaction: continues}, Flows: []flow{{Rate: 100, Work: ever, Timeout: sec, During: pause}, slow}},
		"one burst is too large": {Service: service{Workers: 10}, Flows: []flow{{Burst: 60, Every: sec, Work: 100 * ms, Timeout: 2 * sec}, {Burst: 300, Work: 100 * ms, Timeout: 2 * sec}}},
		"distant workers":        {Service: service{Slots: 1}, Providers: homes, Callers: 12, Flows: []flow{{Loops: 12, Work: 200 * ms, Timeout: 5 * sec}}},
		"slow bursts":            {Service: service{Slots: 2}, Providers: regions, Flows: []flow{{Rate: 100, Work: ms, Timeout: sec}, {Burst: 18, Every: 4 * sec, Work: 200 * ms, Timeout: sec}}},
		"a fast provider errs":   {Service: service{Slots: 2}, Providers: unequal, Flows: []flow{{Rate: 110, Work: 17 * ms, Timeout: 500 * ms}}},
		"one-way jobs":           {Providers: homes, Flows: []flow{{Rate: 10, Work: 200 * ms, Timeout: 5 * sec, OneWay: true}}},
		"many workers":           {Service: service{Slots: 1}, Providers: make([]provider, 96), Flows: []flow{{Loops: 96, Work: sec, Timeout: 5 * sec}}},
	} {
		w.Seed = seed
		w.Counted.To = 60 * sec
		wantHarmless(t, name, w)
	}
}

func wantHarmless(t *testing.T, name string, w workload) {
	t.Helper()
	c := compare(w)
	for _, h := range harms {
		if found := h.find(c); found != nil {
			t.Errorf("%s, seed %d: %v", name, w.Seed, found)
		}
	}
}

// Polls that time out are no sign of overload, so a provider that declines all calls must not attract more than its turn.
func TestHarmless_ErrorsBesidePolls(t *testing.T) {
	flows := []flow{{Rate: 100, Work: 100 * ms, Timeout: sec}, {Rate: 3, Work: ever, Timeout: sec, Polls: true}}
	providers := []provider{{Faulty: span{To: ever}, Errors: 1, Expected: true}, {}, {}}
	w := workload{Seed: seeded.Seed(t, 1), Providers: providers, Flows: flows, Counted: span{To: 30 * sec}}
	if share := w.run(kith)[0].share(); share < 0.6 {
		t.Errorf("%.0f %% of the calls succeed, want about two thirds", 100*share)
	}
}

// A dependency that becomes too slow for the timeout looks like a queue, so the port sets a limit. A single run can
// lose 7 % of its calls until the limit has risen again.
func TestHarmless_SlowerDependency(t *testing.T) {
	tier.Slow(t)
	slow := flow{Rate: 50, Work: 600 * ms, Sigma: 0.1, Timeout: sec}
	got, want := 0, 0
	for _, end := range []time.Duration{10 * sec, 12 * sec, 15 * sec} {
		for seed := range uint64(10) {
			s := service{Slowed: span{5 * sec, end}, Speed: 0.52}
			c := compare(workload{Seed: seeded.Seed(t, seed), Service: s, Flows: []flow{slow}, Counted: span{To: 60 * sec}})
			got += successes(c.kith)
			want += successes(c.plain)
		}
	}
	if 100*got < 95*want {
		t.Errorf("%d calls succeed instead of %d", got, want)
	}
}

// Work with a heavy tail overloads the handler here, but most calls are quick. In one run of 1,500, so many time out in a
// row that the port sets a limit, which costs a sixth of the answers. Two such runs of these would exceed the bound.
func TestHarmless_HeavyTail(t *testing.T) {
	tier.Slow(t)
	f := flow{Rate: 48, Work: 32 * ms, Sigma: 1.5, Timeout: sec}
	w := workload{Seed: 1, Service: service{Slots: 2}, Flows: []flow{f}, Counted: span{To: 60 * sec}}
	wantHarmless(t, "the fixed run", w)
	got, want := 0, 0
	for seed := range uint64(10) {
		w.Seed = seeded.Seed(t, 1+seed)
		c := compare(w)
		got += successes(c.kith)
		want += successes(c.plain)
		if found := append(c.slowerCalls(), c.lateRejections()...); found != nil {
			t.Errorf("seed %d: %v", c.Seed, found)
		}
	}
	if 100*got < 97*want {
		t.Errorf("%d calls succeed instead of %d", got, want)
	}
}

func TestHarmless_PauseSetsNoLimit(t *testing.T) {
	f := flow{Rate: 100, Work: 600 * ms, Sigma: 0.1, Timeout: sec}
	for seed := range uint64(30) {
		w := workload{Seed: seed, Service: service{Slowed: span{3 * sec, 5 * sec}}, Flows: []flow{f}, Counted: span{To: 8 * sec}}
		if r := w.run(kith)[0]; r.rejected > 0 {
			t.Errorf("seed %d: %d calls are rejected", seed, r.rejected)
		}
	}
}

func TestHarmless_QuickPhaseIsForgotten(t *testing.T) {
	const start = 70 * sec
	failing := flow{Burst: 30, Errors: 1, Timeout: sec}
	usual := flow{Rate: 5, Work: 600 * ms, Sigma: 0.1, Timeout: sec, During: span{sec, start}}
	for name, history := range map[string][]flow{"idle": {failing}, "in use": {failing, usual}} {
		for seed := range uint64(10) {
			w := workload{Seed: seed, History: history, Counted: span{start, start + 12*sec}}
			w.Flows = []flow{{Rate: 100, Work: 600 * ms, Sigma: 0.1, Timeout: sec, During: w.Counted}}
			w.Service.Slowed = span{start + 3*sec, start + 6*sec}
			if r := w.run(kith)[0]; r.rejected > 0 {
				t.Errorf("%s, seed %d: %d calls are rejected after a pause", name, seed, r.rejected)
			}
		}
	}
}

// Polls fail with the plain policy too, so a comparison does not notice their rejection.
func TestHarmless_LongPolls(t *testing.T) {
	tier.Slow(t)
	for _, earlier := range []time.Duration{10 * ms, 200 * ms, ever} {
		for _, fail := range []bool{false, true} {
			polls := flow{Rate: 50, Work: ever, Timeout: sec, During: span{From: sec}, Polls: !fail}
			w := workload{Seed: seeded.Seed(t, 1), Flows: []flow{polls, {Burst: 3, Work: earlier, Timeout: sec}}, Counted: span{To: 600 * sec}}
			if r := w.run(kith)[0]; r.rejected > 0 || r.delayed > r.calls/20 || (!fail && r.delayed > 0) {
				t.Errorf("after work of %v, %d of %d polls are rejected and %d delayed; want only a few delays if they fail (%v)", earlier, r.rejected, r.calls, r.delayed, fail)
			}
		}
	}
}

// By chance, polls that fail at their deadline can time out in a row, as in a collapse. So a few are rejected: 0.07 % on
// average. A single run can lose 8 %, so each rate gets so many polls that the mean varies by about 0.02 between seeds.
func TestHarmless_PollsWithEvents(t *testing.T) {
	tier.Integration(t)
	var percent, cases float64
	for _, rate := range []float64{3, 30, 100} {
		for _, wait := range []time.Duration{sec, 3 * sec, 10 * sec} {
			polls, runs := flow{Rate: rate, Work: wait, Sigma: 1.5, Timeout: sec}, 2400/rate
			for seed := range uint64(runs) {
				r := workload{Seed: seeded.Seed(t, seed), Flows: []flow{polls}, Counted: span{To: 200 * sec}}.run(kith)[0]
				percent += 100 * float64(r.rejected) / float64(r.calls) / runs
			}
			cases++
		}
	}
	if mean := percent / cases; mean > 0.2 {
		t.Errorf("on average, %.2f %% of the polls are rejected, want at most 0.2", mean)
	}
}

func TestHarmless_QuickMethodEndsALimit(t *testing.T) {
	quick := flow{Rate: 50, Work: 5 * ms, Timeout: sec, Bypass: true, During: span{From: 10 * sec}}
	w := workload{Seed: seeded.Seed(t, 1), Service: bottlenecks["pool"], Flows: append(overload(2, 100*ms), quick), Counted: span{To: 20 * sec}}
	if r := w.run(kith)[0]; r.rejected == 0 || r.lastRejected > 12*sec {
		t.Errorf("%d calls are rejected until %v, want a limit until the quick calls begin", r.rejected, r.lastRejected)
	}
}

// The sums in the tests of slower dependencies and of polls can hide a small loss, so one fixed run of each must
// have none. Some other seeds do not meet that.
func TestHarmless_FixedRuns(t *testing.T) {
	tier.Slow(t)
	slow := flow{Name: "slow", Rate: 50, Work: 600 * ms, Sigma: 0.1, Timeout: sec}
	slowed := service{Slowed: span{5 * sec, 15 * sec}, Speed: 0.52}
	c := compare(workload{Seed: 1, Service: slowed, Flows: []flow{slow}, Counted: span{To: 60 * sec}})
	for _, h := range harms {
		if found := h.find(c); found != nil {
			t.Errorf("a slower dependency: %v", found)
		}
	}
	for _, rate := range []float64{3, 30, 100} {
		for _, wait := range []time.Duration{sec, 3 * sec, 10 * sec} {
			w := workload{Seed: 1, Flows: []flow{{Rate: rate, Work: wait, Sigma: 1.5, Timeout: sec}}, Counted: span{To: 200 * sec}}
			if r := w.run(kith)[0]; r.rejected > 0 {
				t.Errorf("with events after about %v, %d of %d polls are rejected", wait, r.rejected, r.calls)
			}
		}
	}
}
