package sim

import (
	"slices"
	"time"
)

// A fault is a step that lasts for some time.
type fault struct {
	*Step
	who, with []bool // by node; with is nil if it means all others
	until     time.Duration
	links     []link // state of Bursts for each node
}

func (p *simulation) startFault(s *Step) {
	f := &fault{Step: s, who: set(s.Who, len(p.net.Nodes)), until: p.net.Now + s.For}
	if len(s.With) > 0 {
		f.with = set(s.With, len(p.net.Nodes))
	}
	if s.For == 0 {
		f.until = p.length()
	}
	if s.Do == Bursts {
		f.links = make([]link, len(p.net.Nodes))
	}
	p.faults = append(p.faults, f)
	p.updateNetwork()
	switch s.Do {
	case Accuse:
		p.accuse(f)
	case Replay:
		p.replay(f)
	case Invent:
		p.invent(f)
	}
	p.net.At(f.until, func() {
		p.updateNetwork()
		if s.Do == Cut || s.Do == Lose {
			p.faultEnded()
		}
	})
}

func set(who []int, n int) []bool {
	in := make([]bool, n)
	for _, x := range who {
		in[x] = true
	}
	return in
}

func (p *simulation) activeFaults(do Action) (list []*fault) {
	for _, f := range p.faults {
		if f.Do == do && p.net.Now < f.until {
			list = append(list, f)
		}
	}
	return list
}

func (p *simulation) updateNetwork() {
	p.net.Cut, p.net.Drop, p.net.Mute = nil, nil, nil
	if cuts := p.activeFaults(Cut); len(cuts) > 0 {
		p.net.Cut = func(a, b *member) bool {
			return slices.ContainsFunc(cuts, func(f *fault) bool { return f.affects(a, b) })
		}
	}
	if mute := p.activeFaults(Mute); len(mute) > 0 {
		p.net.Mute = func(a *member) bool {
			return slices.ContainsFunc(mute, func(f *fault) bool { return f.who[a.Index] })
		}
	}
	poor := append(p.activeFaults(Lose), p.activeFaults(Bursts)...)
	if len(poor) > 0 {
		p.net.Drop = func(a, b *member) bool {
			return slices.ContainsFunc(poor, func(f *fault) bool { return p.isLost(f, a, b) })
		}
	}
}

func (f *fault) affects(a, b *member) bool {
	return (f.Way != In && f.who[a.Index] && f.isOther(b)) || (f.Way != Out && f.who[b.Index] && f.isOther(a))
}

func (f *fault) isOther(x *member) bool {
	if f.with == nil {
		return !f.who[x.Index]
	}
	return f.with[x.Index]
}

func (p *simulation) isLost(f *fault, a, b *member) bool {
	if f.Do == Lose {
		return f.affects(a, b) && p.net.Rand.Float64() < f.Loss
	}
	return (p.isBad(f, a) && p.net.Rand.Float64() < f.Loss) || (p.isBad(f, b) && p.net.Rand.Float64() < f.Loss)
}

// A link is good or bad until the given time.
type link struct {
	until time.Duration
	bad   bool
}

// isBad reports whether the connection of x is bad now: on average for 3 s every 30 s.
func (p *simulation) isBad(f *fault, x *member) bool {
	l := &f.links[x.Index]
	for f.who[x.Index] && p.net.Now >= l.until {
		l.bad = !l.bad && l.until > 0
		mean := 30 * time.Second
		if l.bad {
			mean /= 10
		}
		l.until = max(p.net.Now, 1) + time.Duration(p.net.Rand.ExpFloat64()*float64(mean))
	}
	return l.bad
}

// oneWay reports whether there is a partition in one direction, or was until recently.
func (p *simulation) oneWay() bool {
	return slices.ContainsFunc(p.faults, func(f *fault) bool {
		return f.Do == Cut && f.Way != Both && p.net.Now <= f.until+20*p.Profile.Round()
	})
}

// isExcused reports whether x may consider the running node y dead: a fault separates them, or did
// until recently, or y was paused.
func (p *simulation) isExcused(x, y *member) bool {
	now := p.net.Now
	if p.lacksRelay(x, y) {
		return true
	}
	if y.PausedUntil > 0 && now < y.PausedUntil+time.Second {
		return true
	}
	for _, f := range p.faults {
		if now > f.until+20*p.Profile.Round() {
			continue
		}
		switch f.Do {
		case Cut:
			if (f.who[x.Index] && f.isOther(y)) || (f.who[y.Index] && f.isOther(x)) {
				return true
			}
		case Lose:
			if f.who[x.Index] || f.who[y.Index] {
				return true
			}
		}
	}
	return false
}

// lacksRelay reports whether x and y can connect only through a relay, or x is one, and none has been
// running for long enough: a relay that has just started learns what the others believe.
func (p *simulation) lacksRelay(x, y *member) bool {
	if p.Relays == 0 || (x.Index >= p.Relays && (y.Index < p.Relays || p.isDirect(x, y))) {
		return false
	}
	return !slices.ContainsFunc(p.net.Nodes[:p.Relays], func(r *member) bool {
		return r.Up && p.net.Now-p.since[r.Index] > 5*time.Second
	})
}
