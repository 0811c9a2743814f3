package balance

import "time"

// A Call has the attempts of one call that have not run. The zero Call has none.
type Call[T any] struct {
	tried    map[*Backend[T]]bool
	busy     int
	rejected int
}

// Add records an attempt at b.
func (c *Call[T]) Add(b *Backend[T]) {
	if c.tried == nil {
		c.tried = make(map[*Backend[T]]bool)
	}
	c.tried[b] = true
}

// Tried reports whether b has been added.
func (c *Call[T]) Tried(b *Backend[T]) bool { return c.tried != nil && c.tried[b] }

// Last reports whether at most one backend is left for the call.
func (p *Pool[T]) Last(c *Call[T]) bool {
	left := 0
	for i := 0; i < len(p.all) && left < 2; i++ {
		if !c.Tried(p.all[i]) {
			left++
		}
	}
	return left < 2
}

// maxBusy is the number of busy backends at which a call gives up.
const maxBusy = 3

// Retry reports whether a call that has not run should try another backend. Absent backends count against no
// limit, so that a call survives the orderly stop of any number of them.
func (p *Pool[T]) Retry(c *Call[T], o Outcome) bool {
	switch o {
	case Absent:
		return true
	case Busy:
		c.busy++
		if c.busy > 1 {
			p.budget.wasted++
		}
		return c.busy < maxBusy && p.budget.allows()
	}
	c.rejected++
	return c.rejected < Subset
}

// A budget limits the retries that find another busy backend to a tenth of the attempts, plus about five a
// second. Retries that are accepted are free, so one busy backend among idle ones fails no call.
type budget struct {
	attempts, wasted int // halved every second
	second           time.Duration
}

func (b *budget) earn(now time.Duration) {
	if passed := now/time.Second - b.second; passed > 0 {
		b.attempts >>= passed
		b.wasted >>= passed
		b.second += passed
	}
	b.attempts++
}

func (b *budget) allows() bool { return b.wasted < 10+b.attempts/10 }
