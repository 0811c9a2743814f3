package deadline

import (
	"context"
	"sync"
	"time"
)

const (
	// RestInterval replaces the second between the periodic tasks of an idle light member, which may have a battery.
	RestInterval = 5 * time.Second
	// awakeTime lets the short graces and streaks that begin with an event end on time.
	awakeTime = 15 * time.Second
)

// UntilMultiple returns the time until the clock shows the next multiple of interval, so that all tasks with that
// interval share one wake-up of the process. As with Align, a timer that has fired a little early does not fire twice.
func UntilMultiple(interval time.Duration) time.Duration {
	now := time.Now()
	return now.Add(interval / 100).Truncate(interval).Add(interval).Sub(now)
}

// A Pace times the periodic tasks of a light member: they run every second after an event, and otherwise every
// RestInterval. With a nil Pace, they always run every second. The methods are safe for concurrent use.
type Pace struct {
	mu      sync.Mutex
	restsAt time.Time
	woken   chan struct{} // closed by Wake; nil while no task rests
}

// Wake reports an event, or work that is in progress.
func (p *Pace) Wake() {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.restsAt = time.Now().Add(awakeTime)
	if p.woken != nil {
		close(p.woken)
		p.woken = nil
	}
}

// Sleep waits until a task is due, and reports whether ctx is still active.
func (p *Pace) Sleep(ctx context.Context) bool {
	if woken := p.rest(); woken != nil {
		select {
		case <-time.After(UntilMultiple(RestInterval)):
			return ctx.Err() == nil
		case <-ctx.Done():
		case <-woken:
		}
	}
	return Sleep(ctx, Align(time.Second))
}

// rest returns a channel that Wake closes, or nil if the tasks must not rest.
func (p *Pace) rest() <-chan struct{} {
	if p == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Now().Before(p.restsAt) {
		return nil
	}
	if p.woken == nil {
		p.woken = make(chan struct{})
	}
	return p.woken
}
