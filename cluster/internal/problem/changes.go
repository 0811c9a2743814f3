package problem

import (
	"slices"
	"time"

	"kith/node"
)

// settle is how long a problem has to last before its start is reported. Members that fail together are
// then one problem.
const settle = 3 * time.Second

// Changes finds out which problems have begun and ended. The zero Changes is ready to use.
type Changes struct{ open []*lasting }

type lasting struct {
	*Problem
	due      time.Time // when to report its start, or that it has grown; zero if that is done
	reported bool
}

// Update compares the current list with the last one. Each problem is returned when it has begun, again when
// more members have died or need another configuration, and once when it has ended, with the texts that it had last.
func (c *Changes) Update(now time.Time, list []*Problem) (began, ended []*Problem) {
	unmatched := make(map[identity]*Problem, len(list))
	for _, p := range list {
		unmatched[p.identity()] = p
	}
	var open []*lasting
	for _, o := range c.open {
		switch p := unmatched[o.identity()]; {
		case p != nil:
			delete(unmatched, p.identity())
			o.continueAs(p, now)
			open = append(open, o)
		case !o.reported: // it has ended before its start was due
		case slices.ContainsFunc(list, o.isReplacedBy):
			open = append(open, o)
		default:
			ended = append(ended, o.Problem)
		}
	}
	for _, p := range list {
		if unmatched[p.identity()] == p {
			open = append(open, begin(p, now))
		}
	}
	for _, o := range open {
		if !o.due.IsZero() && !now.Before(o.due) {
			o.due, o.reported = time.Time{}, true
			began = append(began, o.Problem)
		}
	}
	c.open = open
	return began, ended
}

func begin(p *Problem, now time.Time) *lasting {
	if p.remote || p.Kind.declaration().log == atOnce { // a member's report has settled there
		return &lasting{Problem: p, due: now}
	}
	return &lasting{Problem: p, due: now.Add(settle)}
}

func (o *lasting) continueAs(p *Problem, now time.Time) {
	isNew := func(m node.Ref) bool { return !o.affects(m) }
	switch log := p.Kind.declaration().log; {
	case log == whenGrown && o.due.IsZero() && slices.ContainsFunc(p.Members, isNew):
		o.due = now.Add(settle)
	case log == atOnce && !p.remote && p.Title != o.Title: // the title lists what the operator has to correct
		o.due = now
	}
	o.Problem = p
}

func (o *lasting) affects(m node.Ref) bool { return slices.Contains(o.Members, m) }

// isReplacedBy reports whether a problem has left the list because of p, and not because it has ended. The death of a
// member ends no problem about it.
func (o *lasting) isReplacedBy(p *Problem) bool {
	switch {
	case o.Kind == NoListener && p.Kind == Port && p.Severity == Failure && p.Subject == o.Subject:
		return true // a connection has confirmed it
	case p.remote:
		return false
	}
	silent := p.Kind == Dead || isIsolation(p)
	return o.isHiddenBy(p) || (silent && slices.ContainsFunc(p.Members, o.affects))
}

// IsLogged reports whether the start and the end of p belong in the log.
func (p *Problem) IsLogged() bool { return !p.remote && p.Kind.declaration().log != elsewhere }
