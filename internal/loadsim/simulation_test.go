package loadsim

import (
	"cmp"
	"container/heap"
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

// A policy selects the code that sheds and balances.
type policy int

const (
	plain policy = iota
	kith
)

// A simulation is one run of a workload.
type simulation struct {
	workload
	clock
	policy  policy
	ports   []*port
	callers []*caller
}

// run returns a result for each flow. Both policies get the same arrivals and the same work.
func (w workload) run(p policy) []result {
	if w.Providers == nil {
		w.Providers = make([]provider, 1)
	}
	s := &simulation{workload: w, policy: p}
	for _, provider := range w.Providers {
		s.ports = append(s.ports, newPort(s, provider))
	}
	rng := rand.New(rand.NewPCG(w.Seed, 0))
	for range max(w.Callers, 1) {
		s.callers = append(s.callers, newCaller(s, rng))
	}
	flows := slices.Concat(w.Flows, w.History)
	results := make([]result, len(flows))
	var longest time.Duration
	for i, f := range flows {
		f.During.To = min(cmp.Or(f.During.To, ever), w.Counted.To)
		src := &source{flow: f, sim: s, result: &results[i], rng: rand.New(rand.NewPCG(w.Seed, uint64(i+1)))}
		s.after(f.During.From, src.start)
		longest = max(longest, f.Timeout, f.Cancel)
	}
	s.runUntil(w.Counted.To + 2*longest)
	return results[:len(w.Flows)]
}

// A source makes the calls of a flow.
type source struct {
	flow
	sim    *simulation
	result *result
	rng    *rand.Rand
}

func (f *source) start() {
	for range f.Loops {
		f.loop(f.anyCaller())
	}
	f.burst()
	if f.Rate > 0 {
		f.arrive()
	}
}

func (f *source) anyCaller() *caller { return choose(f.rng, f.sim.callers...) }

// later does nothing if the flow has ended by then.
func (f *source) later(d time.Duration, do func()) {
	if f.During.contains(f.sim.now + d) {
		f.sim.after(d, do)
	}
}

func (f *source) arrive() {
	f.call(f.anyCaller(), nil)
	f.later(scale(sec, f.rng.ExpFloat64()/f.Rate), f.arrive)
}

func (f *source) burst() {
	for range f.Burst {
		f.call(f.anyCaller(), nil)
	}
	f.later(cmp.Or(f.Every, ever), f.burst)
}

func (f *source) loop(from *caller) {
	f.call(from, func() { f.later(f.Work/10, func() { f.loop(from) }) })
}

func (f *source) call(from *caller, then func()) {
	c := &call{source: f, caller: from, began: f.sim.now, then: then, result: f.result}
	c.work = scale(f.Work, math.Exp(f.Sigma*f.rng.NormFloat64()))
	c.luck = f.rng.Float64()
	if !f.sim.Counted.contains(c.began) {
		c.result = new(result)
	}
	c.result.calls++
	c.start()
}

func scale(d time.Duration, factor float64) time.Duration { return time.Duration(float64(d) * factor) }

// A clock runs functions in the order of their times, and those with the same time in the order of their addition.
type clock struct {
	now    time.Duration
	added  int
	events events
}

type event struct {
	at    time.Duration
	order int
	do    func()
}

func (c *clock) after(d time.Duration, do func()) {
	c.added++
	heap.Push(&c.events, &event{c.now + d, c.added, do})
}

func (c *clock) runUntil(end time.Duration) {
	for len(c.events) > 0 && c.events[0].at <= end {
		e := heap.Pop(&c.events).(*event)
		c.now = e.at
		e.do()
	}
}

type events []*event

func (h events) Len() int      { return len(h) }
func (h events) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *events) Push(e any)   { *h = append(*h, e.(*event)) }

func (h events) Less(i, j int) bool {
	if h[i].at == h[j].at {
		return h[i].order < h[j].order
	}
	return h[i].at < h[j].at
}

func (h *events) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
