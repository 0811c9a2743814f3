package loadsim

import (
	"cmp"
	"time"

	"kith/internal/balance"
	"kith/internal/shed"
)

// A port uses its queue as the workers of package port do.
type port struct {
	provider
	sim        *simulation
	queue      shed.Queue[*request]
	bottleneck *bottleneck
	handlers   int
	ticking    bool
}

func newPort(s *simulation, p provider) *port {
	return &port{provider: p, sim: s, bottleneck: newBottleneck(&s.clock, s.Service)}
}

func (p *port) fails(c *call) bool {
	return c.luck < c.Errors || (p.Faulty.contains(p.sim.now) && c.luck < p.Errors)
}

func (p *port) workFor(c *call) time.Duration {
	switch {
	case !p.Faulty.contains(p.sim.now):
		return c.work
	case p.Hangs:
		return c.work + p.Faulty.To - p.sim.now
	}
	return scale(c.work, cmp.Or(p.Slowdown, 1))
}

func (p *port) dispatch() {
	for p.queue.Ready() && p.handlers < cmp.Or(p.sim.Service.Workers, 3072) {
		r, ticket, start := p.queue.Pop(p.sim.now)
		switch {
		case !start:
			r.reject()
		case r.cancelled:
			p.queue.Done(ticket, p.sim.now, shed.Aborted)
		default:
			r.handle(ticket)
		}
	}
	if p.queue.Len() > 0 && !p.ticking && p.sim.policy == kith {
		p.ticking = true
		p.sim.after(shed.Tick, p.tick)
	}
}

func (p *port) tick() {
	p.ticking = false
	p.queue.Expire(p.sim.now, (*request).reject)
	p.dispatch()
}

// A request is an attempt of a call, as its provider sees it.
type request struct {
	call             *call
	port             *port
	arrived, timeout time.Duration
	ticket           shed.Ticket
	job              job
	running          bool
	cancelled        bool
}

func (r *request) arrive() {
	s := r.port.sim
	r.arrived = s.now
	if s.policy == plain {
		r.timeout = 0 // so the queue neither limits nor rejects it
	}
	r.port.queue.Push(r, s.now, r.timeout, r.port.Trip)
	r.port.dispatch()
}

func (r *request) reject() { r.reply(balance.Busy) }

func (r *request) reply(o balance.Outcome) {
	r.port.sim.after(r.port.Trip/2, func() { r.call.end(o) })
}

func (r *request) handle(t shed.Ticket) {
	c, p, s := r.call, r.port, r.port.sim
	r.ticket = t
	r.running = true
	p.handlers++
	if s.now > r.arrived {
		c.result.delayed++
	}
	if t.Cutoff() > 0 {
		s.after(max(t.Cutoff()-s.now, 0), r.cancel)
	}
	if c.OwnTimeout > 0 {
		s.after(c.OwnTimeout, func() { r.interrupt(shed.Expired) })
	}
	r.job = job{work: p.workFor(c), done: func() { r.finish(shed.Answered, balance.Answered) }}
	switch {
	case p.fails(c) && p.Expected:
		s.after(0, func() { r.finish(shed.Answered, balance.Declined) })
	case p.fails(c):
		s.after(0, func() { r.finish(shed.Answered, balance.Failed) })
	case c.Bypass:
		s.after(r.job.work, r.job.done)
	default:
		p.bottleneck.add(&r.job)
	}
}

func (r *request) cancel() {
	r.cancelled = true
	r.interrupt(shed.Aborted)
}

// interrupt lets the handler react to the end of its context.
func (r *request) interrupt(o shed.Outcome) {
	if r.running && (r.call.Bypass || r.port.bottleneck.interrupt(&r.job)) {
		r.finish(o, balance.Failed)
	}
}

func (r *request) finish(o shed.Outcome, answer balance.Outcome) {
	switch {
	case !r.running:
		return
	case !r.cancelled:
		r.reply(answer)
	case r.call.Polls:
		o = shed.Polled
	default:
		o = shed.Aborted
	}
	r.running = false
	r.port.handlers--
	r.port.queue.Done(r.ticket, r.port.sim.now, o)
	r.port.dispatch()
}
