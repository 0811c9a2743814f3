package relay

import (
	"slices"
	"time"

	"kith/internal/quota"
)

// The relay holds the data that it receives until the rates cover it:
//
//	hold ─▶ address.held ─▶ RatePerAddress ─▶ Relay.turns ─▶ MaxRate ─▶ the leg may send
//
// The window of the circuit bounds what is held, and slows the sender down. Delaying only the credit would not
// be enough, because each new circuit begins with a free window.

const (
	// burst is the time for which an unused rate is saved. Windows grow during a burst, and then fill with held
	// data, so a longer one adds delay.
	burst = 250 * time.Millisecond
	// turnSize is what is released at once. At 1 MB/s, a request waits a quarter of a second for 64 busy circuits.
	turnSize = 4 << 10
	// minPause keeps a high rate from needing more than 1,000 timers per second.
	minPause = time.Millisecond
)

// A bucket is a token bucket that may be overdrawn by one turn.
type bucket struct {
	quota.Bucket
	refilled alarm
}

func (b *bucket) take(n, rate int, now time.Time) {
	if rate > 0 {
		b.Take(time.Duration(n)*time.Second/time.Duration(rate), burst, now)
	}
}

func (r *Relay) limitsRate() bool { return r.RatePerAddress > 0 || r.MaxRate > 0 }

// hold keeps g from sending the last n bytes of its queue until the rates cover them.
func (r *Relay) hold(g *leg, n int) {
	if n == 0 || !r.limitsRate() {
		return
	}
	a := g.next.link.address
	if g.held == 0 {
		a.held = append(a.held, g)
	}
	g.held += n
	if !a.scheduled {
		r.resume(a)
	}
	r.stats.Delayed += uint64(min(n, g.held))
}

// resume releases what the rates allow, now that a has data or has waited for its rate.
func (r *Relay) resume(a *address) {
	r.schedule(a, time.Now())
	r.takeTurns()
}

// schedule lets an address with held data wait for its own rate, or else for its turn.
func (r *Relay) schedule(a *address, now time.Time) {
	a.scheduled = len(a.held) > 0
	if !a.scheduled {
		return
	}
	if wait := a.rate.Debt(now); wait > 0 {
		r.warn(ratePerAddress, r.RatePerAddress, a)
		a.rate.refilled.set(r, wait, func() { r.resume(a) })
		return
	}
	r.turns = append(r.turns, a)
}

// takeTurns releases data until none is ready or MaxRate is used up.
func (r *Relay) takeTurns() {
	now := time.Now()
	for len(r.turns) > 0 {
		a := r.turns[0]
		if wait := r.rate.Debt(now); wait > 0 {
			r.warn(totalRate, r.MaxRate, a)
			r.rate.refilled.set(r, wait, r.takeTurns)
			return
		}
		r.turns = slices.Delete(r.turns, 0, 1)
		n := a.release()
		a.rate.take(n, r.RatePerAddress, now)
		r.rate.take(n, r.MaxRate, now)
		r.schedule(a, now)
	}
}

// release lets the next circuit of the address send, and returns how much.
func (a *address) release() int {
	if len(a.held) == 0 { // its circuits have closed while it was waiting
		return 0
	}
	g := a.held[0]
	a.held = slices.Delete(a.held, 0, 1)
	n := min(g.held, turnSize)
	g.held -= n
	if g.held > 0 {
		a.held = append(a.held, g)
	}
	g.wake()
	return n
}

// stopAlarms is called when Close has discarded all held data.
func (r *Relay) stopAlarms() {
	r.turns = nil
	r.rate.refilled.stop()
	for _, a := range r.addresses {
		a.rate.refilled.stop()
		r.expire(a)
	}
}

// An alarm calls a function later, with Relay.mu held. The callers of its methods hold that too.
type alarm struct{ timer *time.Timer }

// set does nothing if the alarm is set already.
func (a *alarm) set(r *Relay, wait time.Duration, f func()) {
	if a.timer != nil {
		return
	}
	var timer *time.Timer
	timer = time.AfterFunc(max(wait, minPause), func() {
		r.lock()
		defer r.mu.Unlock()
		if a.timer == timer { // else it was stopped while we waited for the lock
			a.timer = nil
			f()
		}
	})
	a.timer = timer
}

func (a *alarm) stop() {
	if a.timer != nil {
		a.timer.Stop()
		a.timer = nil
	}
}
