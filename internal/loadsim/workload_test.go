package loadsim

import (
	"slices"
	"time"
)

const (
	ms   = time.Millisecond
	sec  = time.Second
	ever = 1000 * time.Hour
)

// A workload describes a service and its callers.
type workload struct {
	Seed      uint64
	Service   service
	Providers []provider // nil means a single one
	Callers   int        // 0 means 1
	Flows     []flow
	History   []flow // earlier flows, which have no results
	Counted   span   // the calls that begin in it are counted, and none begins later
}

// A span is a period of time. The zero span is empty.
type span struct{ From, To time.Duration }

func (s span) contains(t time.Duration) bool { return s.From <= t && t < s.To }

// A service describes the handlers of all providers.
type service struct {
	Workers  int  // 0 means 3072
	Slots    int  // of each provider's bottleneck; 0 means any number
	Shared   bool // all requests share the slots, as on processors, instead of taking them in order
	Reaction reaction
	Slowed   span
	Speed    float64 // of the bottleneck while it is slowed; 0 is a pause
}

// A reaction is what a handler does when its context is done.
type reaction string

const (
	stops        reaction = ""
	stopsWaiting reaction = "stops waiting" // for a slot, but finishes work that has begun
	continues    reaction = "continues"
	abandons     reaction = "abandons" // it returns and leaves its work in the bottleneck, as a script does
)

// A provider has a distance, and can have a fault for some time.
type provider struct {
	Trip     time.Duration // to each caller and back
	Faulty   span
	Slowdown float64 // a factor for its work
	Hangs    bool
	Errors   float64 // the share of calls that it answers at once with an error
	Expected bool    // these are expected errors, as from a rate limiter
}

// A flow is one method with one kind of callers.
type flow struct {
	Name   string
	During span // the zero span means always

	Rate  float64 // random arrivals per second
	Burst int     // calls at once, at the beginning and then at intervals of Every
	Every time.Duration
	Loops int // callers that each wait for their answer

	Timeout    time.Duration // 0 means no deadline
	Cancel     time.Duration // the caller gives up after this time
	OwnTimeout time.Duration // the handler gives up after this time

	Work   time.Duration // the median
	Sigma  float64       // of its logarithm
	Errors float64       // the share of calls that every provider answers at once with an error
	Bypass bool          // the work does not use the bottleneck
	Polls  bool          // the handler returns no error when its context is done
	OneWay bool          // a job succeeds if it is finished within Timeout
}

// A result says what has become of the calls of a flow.
type result struct {
	calls, rejected          int
	delayed                  int             // their handlers have not started at once
	latencies                []time.Duration // of the successful calls
	untilRejected            time.Duration   // the sum
	lastFailed, lastRejected time.Duration   // when those calls began
}

func (r *result) successes() int { return len(r.latencies) }

func (r *result) share() float64 { return float64(r.successes()) / float64(max(r.calls, 1)) }

func (r *result) latency(quantile float64) time.Duration {
	if len(r.latencies) == 0 {
		return 0
	}
	slices.Sort(r.latencies)
	return r.latencies[int(quantile*float64(len(r.latencies)-1))]
}

func successes(results []result) (n int) {
	for _, r := range results {
		n += r.successes()
	}
	return n
}
