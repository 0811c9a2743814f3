// Package balance decides which provider of a service gets a call. It has no clock, socket, goroutine or source
// of random numbers. Callers serialize their calls, and pass the time since a fixed moment.
//
// [Pool.Pick] chooses the backend with the fewest calls in progress among the nearest healthy ones of a random
// subset. [Pool.End] learns from the outcome.
package balance

//	pool.go      the subset, and the choice of a backend
//	backend.go   the load and the health of a backend
//	distance.go  which backends are near, and when to measure that
//	retry.go     whether a rejected call is repeated

import (
	"math"
	"slices"
	"time"
)

const (
	// Subset is the number of backends that share the calls. A session costs about 150 kB.
	Subset = 32
	// rotateEvery is how often a distant or unhealthy backend of the subset is replaced. The session with it
	// lasts another three minutes, so this adds about six sessions.
	rotateEvery = 30 * time.Second

	forever = time.Duration(math.MaxInt64)
)

// A Pool has the backends that can take the same calls. The zero Pool is empty.
type Pool[T any] struct {
	all      []*Backend[T] // in random order; the first ones are the subset
	next     int           // where the search begins, so that equal backends take turns
	survey   int           // see Measure
	rotated  time.Duration
	farthest time.Duration // the greatest distance in the subset, as of the last Pick
	unloaded time.Duration // mean time of the handler for a call that has a backend to itself
	budget   budget
}

// Add inserts a backend at a position that depends on a random number. Each backend is therefore equally likely
// to be in the subset and to get the first call, and a new one displaces at most one other.
func (p *Pool[T]) Add(b *Backend[T], random uint) {
	p.all = append(p.all, b)
	i, last := random%uint(len(p.all)), len(p.all)-1
	p.all[i], p.all[last] = p.all[last], p.all[i]
}

// Remove removes a backend that has been added. Its calls may still be in progress.
func (p *Pool[T]) Remove(b *Backend[T]) {
	last := len(p.all) - 1
	p.all[slices.Index(p.all, b)] = p.all[last]
	p.all = slices.Delete(p.all, last, last+1)
}

func (p *Pool[T]) subset() []*Backend[T] { return p.all[:min(len(p.all), Subset)] }

// Pick returns the backend for the next attempt of a call, or nil if the call has tried all.
func (p *Pool[T]) Pick(c *Call[T], now time.Duration) *Backend[T] {
	p.rotate(now)
	limit := p.nearLimit(c, now)
	i := p.leastLoaded(c, now, func(b *Backend[T]) bool { return p.distance(b) <= limit })
	if i < 0 {
		return p.recruit(c)
	}
	if near := p.all[i]; p.farthest > limit && p.queueing(near, now) > 0 {
		delay := p.delay(near, now)
		i = p.leastLoaded(c, now, func(b *Backend[T]) bool { return p.delay(b, now) <= delay })
	}
	p.next = i + 1
	return p.all[i]
}

// leastLoaded returns an index into the subset, or -1 if the call has tried all eligible backends.
func (p *Pool[T]) leastLoaded(c *Call[T], now time.Duration, eligible func(*Backend[T]) bool) int {
	subset := p.subset()
	best, least := -1, math.MaxInt
	for n := 0; n < len(subset) && least > 0; n++ {
		i := (p.next + n) % len(subset)
		b := subset[i]
		if load := b.load(now); load < least && eligible(b) && !c.Tried(b) {
			best, least = i, load
		}
	}
	return best
}

// recruit is for a call that has tried the whole subset. It moves another backend into that, or returns nil.
func (p *Pool[T]) recruit(c *Call[T]) *Backend[T] {
	from := slices.IndexFunc(p.all, func(b *Backend[T]) bool { return !c.Tried(b) })
	if from < 0 {
		return nil
	}
	to := p.next % Subset
	p.next++
	p.replace(to, from)
	return p.all[to]
}

// rotate replaces the worst backend of the subset from time to time, unless all are near and healthy. So a caller
// finds better ones that the random choice has missed.
func (p *Pool[T]) rotate(now time.Duration) {
	if len(p.all) <= Subset || now-p.rotated < rotateEvery {
		return
	}
	p.rotated = now
	worst, most := -1, sameSite
	for i, b := range p.subset() {
		d := b.rtt
		if !b.healthy(now) {
			d = forever
		}
		if d > most {
			worst, most = i, d
		}
	}
	if worst >= 0 {
		p.replace(worst, Subset)
	}
}

// replace moves a backend into the subset, and the one that it displaces behind all others.
func (p *Pool[T]) replace(to, from int) {
	displaced := p.all[to]
	p.all[to] = p.all[from]
	p.all = append(slices.Delete(p.all, from, from+1), displaced)
}
