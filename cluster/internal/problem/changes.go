package problem

import (
	"slices"
	"strings"
	"time"

	"kith/node"
)

// settle is how long a problem has to last before its begin is reported. Members that fail together are
// then one problem.
const settle = 3 * time.Second

// Changes finds out which problems have begun and ended. The zero Changes is ready to use.
type Changes struct{ open []*lasting }

type lasting struct {
	*Problem
	due      time.Time // when to report its begin, or that it has grown; zero if that is done
	reported bool
}

// Update compares the current list with the last one. Each problem is returned when it has begun, again when
// more members have died, and once when it has ended, with the texts that it had last.
func (c *Changes) Update(now time.Time, list []*Problem) (began, ended []*Problem) {
	matched := make([]bool, len(list))
	var open []*lasting
	for _, o := range c.open {
		i := slices.IndexFunc(list, func(p *Problem) bool { return same(o.Problem, p) })
		switch {
		case i < 0 && o.reported:
			ended = append(ended, o.Problem)
		case i >= 0 && !matched[i]:
			matched[i] = true
			if o.reported && o.due.IsZero() && list[i].Kind == Dead && hasMore(list[i].Members, o.Members) {
				o.due = now.Add(settle)
			}
			o.Problem = list[i]
			open = append(open, o)
		}
	}
	for i, p := range list {
		if !matched[i] {
			open = append(open, &lasting{Problem: p, due: now.Add(settle)})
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

func hasMore(now, before []node.Ref) bool {
	return slices.ContainsFunc(now, func(m node.Ref) bool { return !slices.Contains(before, m) })
}

// same reports whether two descriptions are of one problem. When some of its members have returned, Since
// can be another.
func same(a, b *Problem) bool {
	switch {
	case a.Kind != b.Kind:
		return false
	case a.Kind == Revocation: // several can begin at the same time; only the names of members in a title change
		return a.Title == b.Title || len(a.Members) > 0 && a.Why == b.Why
	case a.Kind == Capacity || a.Kind == Rules:
		return a.Title == b.Title
	case a.Kind == Port: // several can begin at the same time; each title begins with "port" and the number
		return strings.Fields(a.Title)[1] == strings.Fields(b.Title)[1]
	}
	return a.Since.Equal(b.Since) || slices.ContainsFunc(a.Members, func(m node.Ref) bool { return slices.Contains(b.Members, m) })
}
