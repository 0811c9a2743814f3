package problem

import (
	"fmt"
	"os"
	"testing"
	"time"

	"kith/gossip"
	"kith/node"
)

func offerOf(m gossip.Member, service string) gossip.Offer {
	return gossip.Offer{Member: m.Ref(), Name: m.Name, State: m.State, Port: gossip.Port{Name: service}, Light: m.Light}
}

func TestUpdateServices_WhatIsNoLoss(t *testing.T) {
	b, device, unheard := observed("b", 0), observed("b", 0), died("b", 0)
	device.Light, unheard.Local = true, true
	for name, test := range map[string]struct {
		before, after gossip.Member
		lost          int
	}{
		"a member dies":                      {b, died("b", 0), 1},
		"a device goes offline":              {device, died("b", 0), 0},
		"only this node misses the provider": {b, unheard, 0},
	} {
		var tracker Tracker
		tracker.UpdateServices(view(nil, test.before), []gossip.Offer{offerOf(test.before, "web")})
		events := tracker.UpdateServices(view(nil, test.after), []gossip.Offer{offerOf(test.after, "web")})
		if lost := tracker.LostServices(); len(events) != test.lost || len(lost) != test.lost {
			t.Errorf("%s: the events are %v and the lost services %v, want %d of each", name, events, lost, test.lost)
		}
	}
}

func TestUpdateServices_ForgetsTheOldest(t *testing.T) {
	var tracker Tracker
	v := view(nil)
	for i := range 2 * maxLost {
		v.Now = v.Now.Add(time.Second)
		tracker.UpdateServices(v, []gossip.Offer{offerOf(observed("b", 0), fmt.Sprint("job-", i))})
	}
	if lost := tracker.LostServices(); len(lost) != maxLost || lost[0].Name != "job-199" {
		t.Errorf("%d services are lost, the first is %v", len(lost), lost[0])
	}
	v.Now = v.Now.Add(lostFor)
	tracker.Update(v)
	if lost := tracker.LostServices(); lost != nil {
		t.Errorf("after a day, %d services are lost", len(lost))
	}
}

// The event and the offers reach the tracker in any order.
func TestServices_OnlyAFailureIsAProblem(t *testing.T) {
	b, restarted := observed("b", 0), observed("b", 0)
	restarted.Generation++
	for _, test := range []struct {
		name        string
		event       gossip.Event
		isLate, bad bool
	}{
		{"restart", gossip.Event{Kind: gossip.Departed, Restarted: true, Time: now}, false, true},
		{"restart with a late event", gossip.Event{Kind: gossip.Departed, Restarted: true, Time: now}, true, true},
		{"leave", gossip.Event{Kind: gossip.Departed, Time: now}, false, false},
		{"death after the end of the job", gossip.Event{Kind: gossip.Died, Time: now.Add(time.Second)}, true, false},
	} {
		var tracker Tracker
		v := view(nil, restarted)
		test.event.ID, test.event.Generation = b.ID, b.Generation
		tracker.UpdateServices(view(nil, b), []gossip.Offer{offerOf(b, "web")})
		if !test.isLate {
			tracker.Event(&test.event)
		}
		tracker.UpdateServices(v, nil)
		if test.isLate {
			tracker.Event(&test.event)
		}
		if got := tracker.services(v); (got != nil) != test.bad {
			t.Errorf("%s: the problems are %q", test.name, summary(got))
		}
	}
}

func TestMisses_AreLimited(t *testing.T) {
	m, db := make(Misses), Target{Service: "db"}
	m.Add(now.Add(-missRound), db, node.ID{}, os.ErrNotExist)
	m.Add(now, db, node.ID{}, os.ErrNotExist)
	for i := range 20 * maxMisses {
		m.Add(now, Target{Service: fmt.Sprint(i)}, node.ID{}, os.ErrNotExist)
	}
	if got := m.Current(now); len(got) > maxMisses || got[db].rounds != 2 {
		t.Errorf("there are %d targets, and the repeated one has %d calls, want at most %d, and 2", len(got), got[db].rounds, maxMisses)
	}
	if later := m.Current(now.Add(2 * missesOver)); len(later) > 0 {
		t.Errorf("%d targets remain after the calls have stopped", len(later))
	}
}

func findIn(members []gossip.Member) func(node.ID) gossip.Member {
	return func(id node.ID) gossip.Member {
		for _, m := range members {
			if m.ID == id {
				return m
			}
		}
		return gossip.Member{State: gossip.Unknown}
	}
}
