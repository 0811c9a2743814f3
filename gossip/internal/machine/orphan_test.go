package machine

import (
	"testing"
	"time"
)

// All members but one have reached a local verdict, and that one is no observer.
func TestOrphan_IsObservedUntilItAnswersOrDies(t *testing.T) {
	s := newCluster(t, 20)
	m, j := s.Nodes[0].Machine, 1
	for s.row(0, j).subject != nil {
		j++
	}
	r := s.row(0, j)

	now := s.Time(s.Nodes[0])
	m.orphans = []*orphan{{row: r, first: now, last: now, adopted: true}}
	m.dirty = true
	s.Run(s.Now + 30*time.Second)
	if r.state() != alive || r.subject != nil || len(m.orphans) > 0 {
		t.Fatalf("a living orphan has the state %d and the subject %v, want alive and none", r.state(), r.subject)
	}

	s.Nodes[j].Up = false
	s.Run(s.Now + time.Second) // until its last messages have arrived
	for _, x := range s.Nodes[1:] {
		if x.Up {
			x.Machine.convictLocally(s.Time(x), s.row(x.Index, j), tally{})
		}
	}
	s.within(40*time.Second, "all consider the orphan dead", func() bool { return s.allHoldDead(j) })
}
