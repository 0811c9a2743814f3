package machine

import (
	"testing"
	"time"

	"kith/gossip/internal/event"
	"kith/gossip/internal/wire"
)

// On an overloaded machine, a member restarts long before the verdict on its old id.
func TestFirstSuccessor_AfterALateVerdict(t *testing.T) {
	s, _, _ := clusterWithObservers(t)
	m, chain := s.Nodes[0].Machine, &wire.Chain{Name: "web"}
	started := m.self.added + time.Hour
	next := &row{rec: &wire.Record{Generation: m.self.rec.Generation + uint64(time.Hour.Milliseconds())}, chain: chain, added: started}
	for heard, want := range map[time.Duration]int{never: 0, started - time.Second: 0, started + time.Second: -1} {
		old := &row{rec: m.self.rec, chain: chain, status: wire.Dead, heard: heard, at: started + 70*time.Second}
		if got := m.firstSuccessor(old, []*row{next}); got != want {
			t.Errorf("last heard at %v, with a namesake since %v: firstSuccessor = %d, want %d", heard, started, got, want)
		}
	}
}

// The first process was replaced by one that this node never learned of in time, so it has used up the third.
func TestPairNamesakes_AtTheSameAddresses(t *testing.T) {
	for name, c := range map[string]struct {
		sequence uint64
		address  string
		heard    time.Duration
		died     time.Duration
		limit    time.Duration // 0 if this node was no observer
		want     bool
	}{
		"process keys":           {1, "10.0.0.1:1", -time.Second, time.Minute, 0, true},
		"no process keys":        {0, "10.0.0.1:1", -time.Second, time.Minute, 0, false},
		"another address":        {1, "10.0.0.2:1", -time.Second, time.Minute, 0, false},
		"both ran for a time":    {1, "10.0.0.1:1", time.Second, time.Minute, time.Second, false},
		"late verdict, observed": {1, "10.0.0.1:1", -time.Second, time.Hour, time.Second, true},
		"late verdict":           {1, "10.0.0.1:1", -time.Second, time.Hour, 0, false},
	} {
		s, _, _ := clusterWithObservers(t)
		m, chain := s.Nodes[0].Machine, &wire.Chain{Name: "web", Sequence: c.sequence}
		started, generation := m.self.added+time.Hour, m.self.rec.Generation+uint64(time.Hour.Milliseconds())
		second := &row{
			rec:   &wire.Record{Generation: generation - 10_000, Addresses: []string{"10.0.0.1:1"}},
			chain: chain, status: wire.Dead, heard: started + c.heard, at: started + c.died,
			evidence: &event.Evidence{Limits: [2]time.Duration{c.limit, c.limit}},
		}
		third := &row{
			rec:   &wire.Record{Generation: generation, Addresses: []string{c.address}},
			chain: chain, status: wire.Alive, added: started, hasExcused: true,
		}
		m.pairNamesakes(second.at, []*row{second, third})
		if second.excused != c.want {
			t.Errorf("%s: excused = %t, want %t", name, second.excused, c.want)
		}
	}
}
