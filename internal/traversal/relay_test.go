package traversal

import (
	"fmt"
	"testing"
	"time"

	"kith/node"
	"kith/relay"
)

func TestRelayedDial_ListsEachErrorOnce(t *testing.T) {
	var d relayedDial
	var relays [2]request
	for i := range 12 {
		relays[i%2].begin(0, 0)
		d.finish(result{request: &relays[i%2], err: fmt.Errorf("through n%d: %w", i%2, relay.NoSession)})
	}
	if len(d.failed) != 2 {
		t.Errorf("the error is %q, want one cause for each relay", d.failed)
	}
}

func TestRequest_TimedRepeatsLeaveTheTries(t *testing.T) {
	var r request
	r.begin(0, 0)
	for range maxRelayedTries {
		r.due = true
		r.begin(0, 0)
	}
	r.begin(1, 0)
	if r.times != 2 {
		t.Errorf("%d tries are counted, want the first and the one after progress", r.times)
	}
}

func TestDialView_Patience(t *testing.T) {
	const trip = 10 * time.Millisecond
	now := time.Now()
	for name, test := range map[string]struct {
		change func(*dialView)
		want   time.Duration
	}{
		"a known path has failed":      {func(*dialView) {}, 0},
		"the direct dial runs":         {func(v *dialView) { v.dialling = 1 }, searchPatience},
		"the answer may still come":    {func(v *dialView) { v.first = true }, answerTrips * trip},
		"no request was sent":          {func(v *dialView) { v.first, v.asked = true, time.Time{} }, 0},
		"the member has answered":      {func(v *dialView) { v.seenAlive = now }, searchPatience - time.Second},
		"it has died since":            {func(v *dialView) { v.seenAlive, v.living = now, false }, 0},
		"an earlier search has failed": {func(v *dialView) { v.seenAlive, v.notFound.pause = now, time.Second }, 0},
	} {
		v := dialView{living: true}
		v.searching, v.asked = now.Add(-time.Second), now
		test.change(&v)
		if got := max(v.patience(now, func() time.Duration { return trip }), 0); got != test.want {
			t.Errorf("%s: patience = %v, want %v", name, got, test.want)
		}
	}
}

func TestDialView_NextRelayRepeats(t *testing.T) {
	id := node.ID{1}
	v := dialView{progress: 2}
	v.dialling, v.via, v.finds = 1, id, 1
	for name, test := range map[string]struct {
		last            request
		allFailed, want bool
	}{
		"nothing has changed":         {request{progress: 2, finds: 1}, true, false},
		"the search has found it":     {request{progress: 2}, false, true},
		"the member may have dialled": {request{progress: 2, finds: 1, due: true}, true, true},
		"an outage may have ended":    {request{finds: 1}, true, true},
		"another relay may answer":    {request{finds: 1, due: true}, false, false},
		"the tries are used up":       {request{finds: 1, times: maxRelayedTries}, true, false},
	} {
		if got := v.nextRelay([]node.ID{id}, map[node.ID]*request{id: &test.last}, test.allFailed) == 0; got != test.want {
			t.Errorf("%s: the relay is asked again: %v, want %v", name, got, test.want)
		}
	}
}

func TestDialView_SeemsRunningToLightMember(t *testing.T) {
	for name, test := range map[string]struct{ light, first, noRoute, want bool }{
		"there is no route":            {true, true, true, true},
		"its machine was reached":      {true, true, false, false},
		"a known path has failed":      {true, false, true, false},
		"a full member gets no answer": {false, true, true, false},
	} {
		v := dialView{light: test.light, first: test.first, noRoute: test.noRoute}
		if got := v.seemsRunning(time.Now()); got != test.want {
			t.Errorf("%s: seemsRunning = %v, want %v", name, got, test.want)
		}
	}
}

func TestWantsRelay_AfterFailedSearch(t *testing.T) {
	through := node.ID{1}
	checkRules(t, func(s *scene, change func(*scene)) bool {
		s.note(s.target.ID, func(e *remote) { e.notFound.record(time.Now()) })
		change(s)
		return s.wantsRelay(through, s.target.ID)
	}, map[string]func(*scene){
		"there is no route to the relay": func(s *scene) { s.note(through, func(e *remote) { e.noRoute = true }) },
		"there has been a session since": func(s *scene) { s.noteSession(s.target.ID, node.ID{}, false) },
	})
}
