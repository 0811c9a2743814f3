package cluster_test

import (
	"slices"
	"testing"
	"time"

	"kith/gossip"
	"kith/internal/netsim"
	"kith/internal/seeded"
	"kith/internal/tier"
)

// Independent losses can delay any event. So each event must only become known once the losses end, and the deadlines
// of members_test.go apply to most events.
//
// docs/reference/CLUSTERS.md allows 1 late event in 100. At that rate, more than 7 of these 96 events are late for
// 1 seed in 160,000.
func TestMembership_IndependentLosses(t *testing.T) {
	tier.Integration(t)
	seeded.Vary(t)
	const trials, mostLate = 12, 7
	var late []string
	for seed := range uint64(trials) {
		withSimCluster(t, seed, 4, nil, func(t *testing.T, c *simCluster) {
			for _, e := range c.membershipEvents() {
				c.useWAN(0.2, netsim.IndependentLosses)
				time.Sleep(20 * time.Second)
				e.cause()
				if !happensWithin(e.limit, e.known) {
					late = append(late, e.name)
					c.useWAN(0, netsim.IndependentLosses)
					eventually(t, time.Minute, "without loss, all nodes know of the "+e.name, e.known)
				}
			}
		})
	}
	t.Logf("late events: %q", late)
	if len(late) > mostLate {
		t.Errorf("%d events are late, want at most %d", len(late), mostLate)
	}
}

// A membershipEvent is a change of which all nodes must learn.
type membershipEvent struct {
	name  string
	cause func()
	known func() bool
	limit time.Duration // with 20 % loss
}

// membershipEvents returns events that must happen in this order.
func (c *simCluster) membershipEvents() []membershipEvent {
	const joinTime = 7 * time.Second // both steps of simCluster.join
	s := c.all[1]
	restart := func() {
		s.Close()
		s.restart()
	}
	partition := func() {
		c.net.Partition([]*netsim.Machine{c.all[0].m, s.m})
		time.Sleep(time.Minute)
		c.net.Heal()
	}
	return []membershipEvent{
		{"crash", func() { s.m.Crash() }, s.isSeenAs(gossip.Dead), 9 * time.Second},
		{"return after a crash", restart, s.isKnown, joinTime},
		{"kill", func() { s.m.Kill() }, s.isSeenAs(gossip.Dead), 3 * time.Second},
		{"return after a kill", restart, s.isKnown, joinTime},
		{"leave", func() { s.Close() }, s.isAbsent, 2 * time.Second},
		{"return after a leave", s.restart, s.isKnown, joinTime},
		{"end of a partition", partition, c.noneDead, 6 * time.Second},
		{"join", func() { c.add() }, c.complete, joinTime},
	}
}

// isAbsent reports whether all other nodes see that the node has left or, if its last message was lost, is dead.
func (s *simNode) isAbsent() bool {
	return !slices.ContainsFunc(s.cluster.all, func(o *simNode) bool {
		state := o.sees(s).State
		return o != s && state != gossip.Left && state != gossip.Dead
	})
}
