package balance

import (
	"slices"
	"time"
)

const (
	// Backends are equally near up to sameSite plus 1.5 times the shortest round trip. That covers the node
	// itself, the zones of a region, and the noise of a busy machine.
	sameSite = 10 * time.Millisecond
	// minQueue is the smallest number of calls in progress that counts as a queue, so that one or two long polls
	// send no calls to another continent.
	minQueue = 3

	// Pings is the number of round trips in one measurement. A single one may have waited for a processor.
	Pings = 3
	// The interval between two measurements of a backend doubles from firstInterval to maxInterval.
	firstInterval = time.Second
	maxInterval   = time.Minute
)

// roundTrips has the results of the last two measurements. The times of calls cannot replace them, because they
// depend on the request.
type roundTrips struct {
	rtt      time.Duration // the minimum of samples
	samples  []time.Duration
	interval time.Duration
	due      time.Duration
}

// AddRoundTrip records the result of a ping.
func (r *roundTrips) AddRoundTrip(d time.Duration) {
	if len(r.samples) == 2*Pings {
		r.samples = slices.Delete(r.samples, 0, 1)
	}
	r.samples = append(r.samples, d)
	r.rtt = slices.Min(r.samples)
}

// Measure is called with each result of Pick. It returns a backend that the caller should ping in the background,
// or nil. It looks beyond the picked backend only if the subset has distant ones, which get no calls.
func (p *Pool[T]) Measure(picked *Backend[T], now time.Duration) *Backend[T] {
	b := picked
	if now < b.due && p.farthest > sameSite {
		p.survey = (p.survey + 1) % len(p.subset())
		b = p.all[p.survey]
	}
	if now < b.due || len(p.all) == 1 {
		return nil
	}
	b.interval = min(max(2*b.interval, firstInterval), maxInterval)
	b.due = now + b.interval
	return b
}

// distance assumes the worst of a backend that has not been measured, so that pings explore it instead of calls.
func (p *Pool[T]) distance(b *Backend[T]) time.Duration {
	if b.samples == nil {
		return p.farthest
	}
	return b.rtt
}

// nearLimit updates p.farthest, and returns the greatest distance that counts as near for a call.
func (p *Pool[T]) nearLimit(c *Call[T], now time.Duration) time.Duration {
	nearest, farthest := forever, time.Duration(0)
	for _, b := range p.subset() {
		farthest = max(farthest, b.rtt)
		if b.rtt < nearest && b.samples != nil && b.healthy(now) && !c.Tried(b) {
			nearest = b.rtt
		}
	}
	p.farthest = farthest
	if nearest == forever {
		return forever
	}
	return nearest + nearest/2 + sameSite
}

// delay estimates how long a call to b takes besides its handler.
func (p *Pool[T]) delay(b *Backend[T], now time.Duration) time.Duration {
	return p.distance(b) + p.queueing(b, now)
}

// queueing estimates how long a call waits at b. Calls without a deadline are neither rejected nor time out, so
// only this shows that b has no capacity left.
func (p *Pool[T]) queueing(b *Backend[T], now time.Duration) time.Duration {
	if b.running < minQueue {
		return 0
	}
	took := b.mean
	if b.unanswered >= minQueue {
		took = max(took, now-b.stalled-b.rtt)
	}
	return max(took-p.unloaded, 0)
}

// addSample records the time of an answer. If p.unloaded is too low, calls go to an idle distant backend, whose
// answers raise it.
func (p *Pool[T]) addSample(a Attempt[T], now time.Duration) {
	b := a.Backend
	took := max(now-a.began-b.rtt, 1)
	b.mean = average(b.mean, took)
	if a.alone {
		p.unloaded = average(p.unloaded, took)
	} else {
		p.unloaded = min(p.unloaded, b.mean)
	}
}

// average is a moving average with the weight that TCP uses for round trips (RFC 6298). A mean of 0 has no samples.
func average(mean, sample time.Duration) time.Duration {
	if mean == 0 {
		return sample
	}
	return mean + (sample-mean)/8
}
