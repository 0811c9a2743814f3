package loadsim

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"kith/internal/seeded"
	"kith/internal/tier"
)

const slots = 20

var bottlenecks = map[string]service{
	"workers":               {Workers: slots, Reaction: continues},
	"pool":                  {Slots: slots},
	"pool, stops waiting":   {Slots: slots, Reaction: stopsWaiting},
	"pool, continues":       {Slots: slots, Reaction: continues, Workers: 1000},
	"processors":            {Slots: slots, Shared: true},
	"processors, continues": {Slots: slots, Shared: true, Reaction: continues, Workers: 1000},
}

var (
	queues = []string{"workers", "pool", "pool, stops waiting", "pool, continues"}
	all    = slices.Sorted(maps.Keys(bottlenecks))
)

func underOverload(t *testing.T, names []string, test func(t *testing.T, s service, load float64)) {
	for _, name := range names {
		for _, load := range []float64{1.2, 2, 10} {
			t.Run(fmt.Sprint(name, " at ", load), func(t *testing.T) { test(t, bottlenecks[name], load) })
		}
	}
}

// leastGoodput is the percentage of its capacity that an overloaded service must answer in time.
const leastGoodput = 80

// goodput returns the answers in time as a percentage of the capacity, for flows with the work of the first one.
func (w workload) goodput(results []result) float64 {
	places, f := w.Service.Slots, w.Flows[0]
	if places == 0 {
		places = w.Service.Workers
	}
	capacity := float64(places) * float64(w.Counted.To-w.Counted.From) / float64(f.Work) / math.Exp(f.Sigma*f.Sigma/2)
	return 100 * float64(successes(results)) / capacity
}

// wantGoodput expects leastGoodput with every seed.
func wantGoodput(t *testing.T, w workload) []result {
	t.Helper()
	w.Seed = seeded.Seed(t, w.Seed)
	return wantGoodputOfFixedRun(t, w)
}

func wantGoodputOfFixedRun(t *testing.T, w workload) []result {
	t.Helper()
	results := w.run(kith)
	if percent := w.goodput(results); percent < leastGoodput {
		t.Errorf("with work of %v, %.0f %% of the capacity are answered in time, want %d", w.Flows[0].Work, percent, leastGoodput)
	}
	return results
}

// overload begins after a second with a light load.
func overload(load float64, work time.Duration) []flow {
	return []flow{
		{Rate: load * slots / work.Seconds(), Work: work, Timeout: sec, During: span{From: sec}},
		{Rate: 50, Work: work, Timeout: sec, During: span{To: sec}},
	}
}

func TestOverload(t *testing.T) {
	tier.Integration(t)
	underOverload(t, all, func(t *testing.T, s service, load float64) {
		for _, work := range []time.Duration{50 * ms, 200 * ms} {
			w := workload{Service: s, Flows: overload(load, work), Counted: span{20 * sec, 40 * sec}}
			r := wantGoodput(t, w)[0]
			if load < 2 && s.Slots == 0 { // the queue fills so slowly that one trial of long waits can take most of 20 s
				w.Counted.To = 400 * sec
				r = wantGoodput(t, w)[0]
			}
			late := r.calls - r.successes() - r.rejected
			if wait := r.untilRejected / time.Duration(max(r.rejected, 1)); wait > 350*ms || late > r.rejected {
				t.Errorf("%d requests time out, and %d are rejected after %v", late, r.rejected, wait)
			}
		}
	})
}

// Shared processors are missing. They answer short work promptly, which looks like a method that does not use them.
func TestOverload_VaryingWork(t *testing.T) {
	tier.Integration(t)
	underOverload(t, queues, func(t *testing.T, s service, load float64) {
		const sigma = 0.8
		f := flow{Rate: load * 200, Work: scale(100*ms, math.Exp(-sigma*sigma/2)), Sigma: sigma, Timeout: sec}
		wantGoodput(t, workload{Service: s, Flows: []flow{f}, Counted: span{20 * sec, 40 * sec}})
	})
}

func TestOverload_MixedDeadlines(t *testing.T) {
	tier.Integration(t)
	underOverload(t, all, func(t *testing.T, s service, load float64) {
		for _, timeout := range []time.Duration{2 * sec, 3 * sec} {
			flows := []flow{{Rate: load * 100, Work: 100 * ms, Timeout: sec}, {Rate: load * 100, Work: 100 * ms, Timeout: timeout}}
			w := workload{Service: s, Flows: flows, Counted: span{30 * sec, 90 * sec}}
			if s.Shared && s.Reaction == continues { // goodput dips for seconds at random, and a minute can have several dips
				wantGoodputOfFixedRun(t, w)
				w.Counted.To = 330 * sec
			}
			wantGoodput(t, w)
		}
	})
}

// The patient callers keep a queue of a second inside the handler. They need no limit, but the others answer nothing,
// and their abandoned work stops both unless their limit stays and rejects them.
func TestOverload_BesidePatientCallers(t *testing.T) {
	tier.Slow(t)
	for name, rate := range map[string]float64{"a trial becomes a limit": 200, "the limit stays": 400} {
		t.Run(name, func(t *testing.T) {
			flows := []flow{{Loops: 10 * slots, Work: 100 * ms, Timeout: 2 * sec}, {Rate: rate, Work: 100 * ms, Timeout: sec}}
			for seed := range uint64(3) {
				wantGoodput(t, workload{Seed: seed, Service: bottlenecks["pool, continues"], Flows: flows, Counted: span{30 * sec, 70 * sec}})
			}
		})
	}
}

func TestOverload_BatchLeavesWorkersForOthers(t *testing.T) {
	users := flow{Rate: 60, Work: 100 * ms, Sigma: 0.3, Timeout: sec}
	batch := flow{Loops: 300, Work: sec, Sigma: 0.3}
	w := workload{Seed: seeded.Seed(t, 1), Service: bottlenecks["workers"], Flows: []flow{users, batch}, Counted: span{3 * sec, 30 * sec}}
	if share := w.run(kith)[0].share(); share < 0.97 {
		t.Errorf("%.0f %% of the users' calls succeed, want 97", 100*share)
	}
}

// A standing queue makes the port forget how quick its handler is without load.
func TestOverload_AfterAStandingQueue(t *testing.T) {
	tier.Integration(t)
	underOverload(t, queues, func(t *testing.T, s service, load float64) {
		standing := flow{Loops: 7 * slots, Work: 100 * ms, Timeout: sec, During: span{To: 100 * sec}}
		f := flow{Rate: load * 200, Work: 100 * ms, Timeout: sec, During: span{From: 100 * sec}}
		wantGoodput(t, workload{Service: s, History: []flow{standing}, Flows: []flow{f}, Counted: span{120 * sec, 140 * sec}})
	})
}

func TestOverload_AfterAPause(t *testing.T) {
	tier.Integration(t)
	underOverload(t, all, func(t *testing.T, s service, load float64) {
		s.Slowed = span{10 * sec, 20 * sec}
		wantGoodput(t, workload{Service: s, Flows: overload(load, 100*ms), Counted: span{40 * sec, 50 * sec}})
	})
}

func TestOverload_LongRoundTrip(t *testing.T) {
	tier.Integration(t)
	underOverload(t, all, func(t *testing.T, s service, load float64) {
		wantGoodput(t, workload{Service: s, Providers: []provider{{Trip: 400 * ms}}, Flows: overload(load, 100*ms), Counted: span{20 * sec, 40 * sec}})
	})
}

func TestOverload_Recovery(t *testing.T) {
	tier.Integration(t)
	underOverload(t, all, func(t *testing.T, s service, load float64) {
		flows := append(overload(load, 100*ms),
			flow{Name: "steady", Rate: 100, Work: 100 * ms, Timeout: sec, During: span{From: 20 * sec}},
			flow{Name: "burst", Burst: 140, Work: 100 * ms, Timeout: sec, During: span{From: 23 * sec}},
		)
		flows[0].During.To = 20 * sec
		flows[2].During.To = 22 * sec
		w := workload{Seed: seeded.Seed(t, 1), Service: s, Flows: flows, Counted: span{21 * sec, 30 * sec}}
		for i, r := range w.run(kith) {
			if r.successes() < r.calls {
				t.Errorf("after the overload, %d of %d calls of %q succeed", r.successes(), r.calls, flows[i].Name)
			}
		}
	})
}

func TestOverload_OwnTimeout(t *testing.T) {
	for _, own := range []time.Duration{400 * ms, 800 * ms} {
		flows := overload(2, 100*ms)
		flows[0].OwnTimeout = own
		wantGoodput(t, workload{Service: bottlenecks["pool"], Flows: flows, Counted: span{10 * sec, 30 * sec}})
	}
}

// With shared processors, not one request is answered before the port acts.
func TestOverload_ColdStart(t *testing.T) {
	for _, name := range []string{"pool", "pool, stops waiting", "processors"} {
		for _, timeout := range []time.Duration{sec, 20 * sec} {
			t.Run(fmt.Sprint(name, " within ", timeout), func(t *testing.T) {
				f := flow{Rate: 10 * slots * 5 / timeout.Seconds(), Work: timeout / 5, Timeout: timeout}
				wantGoodput(t, workload{Service: bottlenecks[name], Flows: []flow{f}, Counted: span{4 * timeout, 10 * timeout}})
			})
		}
	}
}

// More requests arrive within a timeout than the port has workers, so they wait in both places.
func TestOverload_BeyondTheWorkers(t *testing.T) {
	tier.Slow(t)
	f := flow{Rate: 10000, Work: 20 * ms, Sigma: 0.02, Timeout: 500 * ms}
	wantGoodput(t, workload{Service: bottlenecks["pool, stops waiting"], Flows: []flow{f}, Counted: span{2 * sec, 5 * sec}})
}

func TestOverload_AbandonedWork(t *testing.T) {
	wantGoodput(t, workload{Service: service{Slots: slots, Reaction: abandons}, Flows: overload(10, 200*ms), Counted: span{25 * sec, 35 * sec}})
}

func TestOverload_SmallPool(t *testing.T) {
	for _, rate := range []float64{6, 20} {
		f := flow{Burst: 5, Rate: rate, Work: 900 * ms, Timeout: 3 * sec}
		wantGoodput(t, workload{Service: service{Slots: 2}, Flows: []flow{f}, Counted: span{20 * sec, 110 * sec}})
	}
}

// tinyBottleneck answers five requests within one timeout, and must first finish those that it has.
func tinyBottleneck(seed uint64, r reaction, load float64) workload {
	f := flow{Rate: load * 5, Work: 200 * ms, Timeout: sec}
	return workload{Seed: seed, Service: service{Slots: 1, Reaction: r}, Flows: []flow{f}, Counted: span{50 * sec, 250 * sec}}
}

func TestOverload_TinyBottleneckIgnoresDeadlines(t *testing.T) {
	for _, r := range []reaction{continues, abandons} {
		for _, load := range []float64{1.2, 2, 10} {
			t.Run(fmt.Sprintf("%s at %v", r, load), func(t *testing.T) {
				want := wantGoodput
				if r == abandons { // see TestOverload_RareCollapseWithAbandonedWork
					want = wantGoodputOfFixedRun
				}
				for seed := range uint64(3) {
					want(t, tinyBottleneck(seed, r, load))
				}
			})
		}
	}
}

// The queue of a tiny bottleneck can drain once by chance. Its prompt answer delays the limit, until the timeouts look
// like long polls. The port then only makes trials, which do not reduce abandoned work, so it answers nothing. In 1,000
// runs, that happened 37 times at 1.2 times the capacity, and once or twice at the higher loads. At those rates, fewer
// than 1 seed in 100,000 exceeds the limits below.
func TestOverload_RareCollapseWithAbandonedWork(t *testing.T) {
	tier.Integration(t)
	const runs = 200
	for load, limit := range map[float64]int{1.2: 24, 2: 7, 10: 7} {
		collapsed := 0
		for seed := range uint64(runs) {
			w := tinyBottleneck(seeded.Seed(t, seed), abandons, load)
			if w.goodput(w.run(kith)) < leastGoodput {
				collapsed++
			}
		}
		if collapsed > limit {
			t.Errorf("at %v times the capacity, %d of %d runs answer less than %d %% of it, want at most %d", load, collapsed, runs, leastGoodput, limit)
		}
	}
}
