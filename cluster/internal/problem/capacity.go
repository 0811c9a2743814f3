package problem

import (
	"fmt"
	"time"
)

// A Usage says how much of a limited resource is in use.
type Usage struct {
	Name        string
	Used, Limit int
	// Overflows, if the resource counts them, shows that the limit was reached between two Views.
	Overflows uint64

	What    string // a plural, such as "relay circuits"
	AtLimit string // a clause that says what happens then
	// Key and Field raise the limit, in a configuration and in a cluster.Node. They are empty if it is fixed.
	Key, Field string
}

const (
	scarcePercent = 80
	// scarceFor is how long the problem outlasts its cause, so that repeated bursts are one problem.
	scarceFor = time.Minute
)

// A shortage is what a Tracker remembers of a resource.
type shortage struct {
	overflows   uint64    // in the last View
	at          time.Time // when it was last scarce
	used, limit int       // at that time
}

func (s *shortage) update(u *Usage, now time.Time) {
	used := u.Used
	if u.Overflows > s.overflows {
		used = u.Limit
	}
	s.overflows = u.Overflows
	if 100*float64(used) >= scarcePercent*float64(u.Limit) {
		s.at = now
		s.used, s.limit = used, u.Limit
	}
}

// scarcities returns a warning for each resource that is scarce or has just been.
func (t *Tracker) scarcities(v *View) (all []*Problem) {
	if t.shortages == nil {
		t.shortages = make(map[string]shortage)
	}
	for i := range v.Usage {
		u := &v.Usage[i]
		s := t.shortages[u.Name]
		s.update(u, v.Now)
		t.shortages[u.Name] = s
		if s.at.IsZero() || v.Now.Sub(s.at) >= scarceFor {
			continue
		}
		why := fmt.Sprintf("%d of %d were in use within the last minute; at the limit, %s.", s.used, s.limit, u.AtLimit)
		if u.Key != "" {
			why += fmt.Sprintf(" Raise the setting %s (in Go, Node.%s) and restart the node.", u.Key, u.Field)
		}
		all = append(all, warning(Capacity, u.Name, ownName(v)+" is near its limit of "+u.What, why))
	}
	return all
}
