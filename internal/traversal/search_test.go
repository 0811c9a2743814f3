package traversal

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/gossip"
	"kith/internal/traversal/internal/selfaddr"
	"kith/node"
	"kith/p2p/p2ptest"
	"kith/relay"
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

func TestMayBeHeldBack_AfterStall(t *testing.T) {
	checkRules(t, func(s *scene, change func(*scene)) bool {
		s.stall(false)
		change(s)
		return s.MayBeHeldBack(s.target.ID)
	}, map[string]func(*scene){
		"the stall was long ago": func(*scene) { time.Sleep(5 * time.Minute) },
		"the member is suspect":  func(s *scene) { s.target.State = gossip.Suspect },
	})
}

func TestMayBeHeldBack_SuspectLightMember(t *testing.T) {
	checkRules(t, func(s *scene, change func(*scene)) bool {
		s.target.Light, s.target.State = true, gossip.Suspect
		s.stall(false)
		s.observed.End(s.observed.Add(selfaddr.Observation{By: node.ID{1}}), time.Now(), true)
		change(s)
		return s.MayBeHeldBack(s.target.ID)
	}, map[string]func(*scene){
		"a full member":         func(s *scene) { s.target.Light = false },
		"no session has broken": func(s *scene) { s.observed = selfaddr.Table{} },
	})
}

func TestEndSearch_Warns(t *testing.T) {
	checkRules(t, func(s *scene, change func(*scene)) bool {
		var log strings.Builder
		s.Log = slog.New(slog.NewTextHandler(&log, nil))
		s.noteTried(s.target.ID, node.ID{1})
		change(s)
		for range 3 {
			time.Sleep(time.Minute)
			s.endSearch(s.target.ID)
		}
		return strings.Contains(log.String(), "no path to a living member")
	}, map[string]func(*scene){
		"no relay was asked":    func(s *scene) { s.note(s.target.ID, func(e *remote) { e.tried = nil }) },
		"the member is suspect": func(s *scene) { s.target.State = gossip.Suspect },
	})
}

func TestAskForCircuit_AsksAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		circuits := new(relay.Relay)
		defer circuits.Close()
		through := s.start(s.net.Server("relay", new(relay.Relay).Protocol()))
		target := s.start(s.net.Server("target", circuits.Protocol()))
		id := s.connect(through.Self()).ID()
		time.AfterFunc(dialBackTime*3/4, func() {
			if _, err := target.Dial(t.Context(), through.Self()); err != nil {
				t.Error(err)
			}
			if conn, err := circuits.Accept(); err == nil {
				t.Cleanup(func() { conn.Close() })
			}
		})
		s.askForCircuit(id, s.target.ID)
		if via := s.remote(s.target.ID).via; via != id {
			t.Errorf("the search has found %v, want the relay that the member has dialled back", via)
		}
	})
}
