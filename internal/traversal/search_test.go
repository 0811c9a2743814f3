package traversal

import (
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/selfaddr"
	"kith/p2p/p2ptest"
)

func TestStepPace(t *testing.T) {
	var pace stepPace
	now := time.Now()
	count := func(d time.Duration) (steps int) {
		for end := now.Add(d); now.Before(end); now = now.Add(firstStepPause) {
			if pace.take(now) {
				steps++
			}
		}
		return steps
	}
	first := count(12 * time.Second)
	count(time.Hour)
	late := count(320 * time.Second)
	now = now.Add(2 * maxSetback)
	if rested := count(12 * time.Second); first != 64 || late != 10 || rested != 64 {
		t.Errorf("%d steps at first, %d after an hour, and %d after a rest; want 64, 10 and 64", first, late, rested)
	}
}

func TestSetback_Expires(t *testing.T) {
	var s setback
	now := time.Now()
	for _, seconds := range []time.Duration{1, 4, 16, 64, 256, 600, 600} {
		s.record(now)
		s.record(now) // another caller of the same dial
		now = now.Add(seconds * time.Second)
		if !s.holds(now.Add(-1)) || s.holds(now) {
			t.Fatalf("the setback lasts %v, want %d s", s.pause, seconds)
		}
	}
}

func TestSearch_AwaitsVerdictAfterBrokenSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, self := startAskingAgent(t)
		a.Self = self
		id := p2ptest.ID("public")
		for _, broken := range []bool{false, true} {
			began := time.Now()
			a.observed.End(a.observed.Add(selfaddr.Observation{By: id}), began, broken)
			a.search(id)
			if took := time.Since(began); (took >= verdictRounds*a.slowerHeartbeat(id)) != broken {
				t.Errorf("broken = %v: the search has failed after %v", broken, took)
			}
		}
	})
}
