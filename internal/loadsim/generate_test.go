package loadsim

import (
	"math"
	"math/rand/v2"
	"time"
)

const (
	// length is the duration of a generated workload, in timeouts of its main flow.
	length = 60
	// maxCalls in each of these timeouts keeps a simulation short.
	maxCalls = 400
)

// A generator makes a main flow that suits the service, and adds a history, other flows and faults.
type generator struct {
	workload
	rng           *rand.Rand
	timeout, work time.Duration // of the main flow
	capacity      float64       // of the service, in such calls per second
}

func generate(seed uint64) workload {
	g := &generator{Seed: seed, rng: rand.New(rand.NewPCG(seed, math.MaxUint64))}
	g.timeout = choose(g.rng, 500*ms, sec, sec, 2*sec, 5*sec)
	g.Callers = choose(g.rng, 1, 1, 2, 4, 12)
	load := choose(g.rng, 0.1, 0.3, 0.5, 0.7, 0.9, 1.2, 2, 5)
	g.addService(load)
	g.placeProviders()
	for range g.rng.IntN(3) {
		g.addHistory()
	}
	g.Counted.To = g.Counted.From + length*g.timeout
	g.addMainFlow(load)
	for range g.rng.IntN(4) {
		g.addOtherFlow()
	}
	for range g.rng.IntN(3) {
		choose(g.rng, g.addSlowdown, g.addSpike, g.addFaultyProviders)()
	}
	return g.workload
}

func choose[T any](rng *rand.Rand, values ...T) T { return values[rng.IntN(len(values))] }

// between returns a number whose logarithm is evenly distributed.
func (g *generator) between(low, high float64) float64 {
	return low * math.Pow(high/low, g.rng.Float64())
}

func (g *generator) timeouts(low, high float64) time.Duration {
	return scale(g.timeout, g.between(low, high))
}

func (g *generator) period(shortest, longest float64) span {
	from := g.Counted.From + g.timeouts(5, 30)
	return span{from, from + g.timeouts(shortest, longest)}
}

func (g *generator) addService(load float64) {
	var providers, slots int
	for slots == 0 || max(load, 0.5)*g.capacity*g.timeout.Seconds() > maxCalls {
		providers = choose(g.rng, 1, 1, 1, 2, 3, 4, 8, 16, 48, 64, 96, 128)
		slots = choose(g.rng, 1, 1, 2, 4, 10, 20, 50)
		g.work = g.timeouts(0.005, 0.7)
		g.capacity = float64(providers*slots) / g.work.Seconds()
	}
	g.Providers = make([]provider, providers)
	g.Service = choose(g.rng, service{}, service{Workers: slots}, service{Slots: slots}, service{Slots: slots}, service{Slots: slots, Shared: true})
	g.Service.Reaction = choose(g.rng, stops, stops, stopsWaiting, continues, abandons)
}

// placeProviders makes the first provider one of the nearest.
func (g *generator) placeProviders() {
	trips := choose(g.rng, []time.Duration{2 * ms}, []time.Duration{20 * ms}, []time.Duration{2 * ms, 20 * ms, 80 * ms}, []time.Duration{80 * ms, 200 * ms})
	for i := range g.Providers {
		g.Providers[i].Trip = choose(g.rng, trips...)
	}
	g.Providers[0].Trip = choose(g.rng, 0, 2*ms, trips[0])
}

// addHistory puts an unusual phase before the counted calls, which can leave wrong estimates behind. A quiet period
// follows, in which even the plain policy works off its backlog.
func (g *generator) addHistory() {
	f := choose(g.rng,
		flow{Name: "errors", Rate: g.capacity / 2, Work: g.work, Errors: choose(g.rng, 0.3, 1)},
		flow{Name: "quick answers", Rate: g.capacity / 2, Work: g.work / 100},
		flow{Name: "slow answers", Rate: g.capacity / 2, Work: g.timeouts(0.7, 1.5), Sigma: 0.1, Bypass: true},
		flow{Name: "overload", Rate: g.between(1.2, 3) * g.capacity, Work: g.work, Sigma: 0.1},
	)
	f.Timeout = g.timeout
	f.During = span{g.Counted.From, g.Counted.From + g.timeouts(2, 10)}
	quiet := flow{Name: "quiet", Rate: choose(g.rng, 0, g.capacity/50), Timeout: g.timeout, Work: g.work, Sigma: 0.1}
	quiet.During = span{f.During.To, f.During.To + g.timeouts(20, 300)}
	g.History = append(g.History, f, quiet)
	g.Counted.From = quiet.During.To
}

func (g *generator) addMainFlow(load float64) {
	f := flow{Name: "main", During: span{From: g.Counted.From}, Timeout: g.timeout, Work: g.work, Sigma: choose(g.rng, 0, 0.1, 0.3, 1)}
	rate := load * g.capacity / math.Exp(f.Sigma*f.Sigma/2)
	switch g.rng.IntN(5) {
	case 0:
		f.Every = g.timeouts(0.2, 2)
		f.Burst = 1 + int(rate*f.Every.Seconds())
	case 1:
		f.Loops = 1 + int(rate*g.work.Seconds())
	default:
		f.Rate = rate
	}
	switch g.rng.IntN(8) {
	case 0:
		f.OwnTimeout = g.timeouts(0.5, 0.9)
	case 1:
		f.Cancel = g.timeout
		f.Timeout = choose(g.rng, 0, 5*g.timeout)
	}
	g.Flows = append(g.Flows, f)
}

func (g *generator) addOtherFlow() {
	rate, some := g.between(4, 100)/g.timeout.Seconds(), g.between(0.03, 0.3)*g.capacity
	timeout := scale(g.timeout, choose(g.rng, 0.6, 1, 1, 1, 3))
	f := choose(g.rng,
		flow{Name: "cache", Rate: rate, Timeout: timeout, Work: g.timeouts(0.001, 0.01), Sigma: 0.3, Bypass: true},
		flow{Name: "other method", Rate: rate, Timeout: timeout, Work: scale(timeout, g.between(0.03, 0.7)), Sigma: 0.1, Bypass: true},
		flow{Name: "other caller", Rate: some, Timeout: timeout, Work: g.work, Sigma: 0.1},
		flow{Name: "impatient", Rate: some, Timeout: scale(g.work, g.between(0.3, 1.2)), Work: g.work, Sigma: 0.1},
		flow{Name: "cancelling", Rate: some, Timeout: timeout, Cancel: min(g.work, timeout/2), Work: g.work, Sigma: 0.5},
		flow{Name: "long polls", Rate: rate / 4, Timeout: timeout, Work: g.timeouts(0.5, 20), Sigma: 1, Bypass: true, Polls: g.rng.IntN(2) == 0},
		flow{Name: "jobs", Rate: rate, Timeout: 20 * g.timeout, Work: scale(sec, g.between(0.1, 0.8)*float64(len(g.Providers))/rate), OneWay: true},
	)
	f.During.From = g.Counted.From
	if g.rng.IntN(4) == 0 {
		f.During = g.period(10, length)
	}
	g.Flows = append(g.Flows, f)
}

func (g *generator) addSlowdown() {
	g.Service.Slowed = g.period(0.5, 15)
	g.Service.Speed = choose(g.rng, 0, g.between(0.1, 0.7))
}

func (g *generator) addSpike() {
	f := flow{Name: "spike", During: g.period(0.2, 5), Rate: g.between(1, 5) * g.capacity, Timeout: g.timeout, Work: g.work, Sigma: 0.1}
	g.Flows = append(g.Flows, f)
}

func (g *generator) addFaultyProviders() {
	fault := choose(g.rng,
		provider{Hangs: true},
		provider{Slowdown: g.between(2, 50)},
		provider{Errors: choose(g.rng, 0.1, 0.3, 1), Expected: g.rng.IntN(2) == 0},
	)
	fault.Faulty = g.period(3, length)
	for range 1 + g.rng.IntN(1+len(g.Providers)/4) {
		p := &g.Providers[choose(g.rng, 0, g.rng.IntN(len(g.Providers)))]
		fault.Trip = p.Trip
		*p = fault
	}
}
