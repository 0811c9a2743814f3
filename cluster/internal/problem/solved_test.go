package problem

import (
	"os"
	"strings"
	"testing"
	"time"

	"kith/gossip"
	"kith/internal/parts"
	"kith/topic"
)

func TestIsSolved(t *testing.T) {
	calls := func(c PortCount) *View { return view(func(v *View) { v.Ports = []PortCount{c} }) }
	part := func(s parts.State) *View {
		s.Port = 80
		return view(func(v *View) { v.Parts = []parts.State{s} })
	}
	b, restarted := observed("b", 0), observed("c", 0)
	restarted.Generation++
	down, dead := part(parts.State{Err: os.ErrNotExist}), view(nil, b, died("c", 0))
	quarter, failing := calls(PortCount{Calls: 100, Errors: 25}), calls(PortCount{Failing: 5})
	loss := view(func(v *View) { v.Topics = []topic.Stats{{LastLoss: topic.Loss{Time: now, Reason: topic.Slow}}} })
	for name, test := range map[string]struct {
		during, after *View
		want          bool
	}{
		"the service answers":       {down, part(parts.State{Reached: true}), true},
		"it is exposed anew":        {down, part(parts.State{}), false},
		"it is no longer exposed":   {down, view(nil), false},
		"calls succeed":             {quarter, calls(PortCount{Calls: 100, Errors: 1}), true},
		"calls become rare":         {quarter, calls(PortCount{Calls: 16, Errors: 4}), false},
		"calls stop":                {quarter, calls(PortCount{}), false},
		"one call succeeds":         {failing, calls(PortCount{HasSucceeded: true}), true},
		"the handler is replaced":   {failing, calls(PortCount{}), false},
		"the port is closed":        {failing, view(nil), false},
		"the overload has stopped":  {calls(PortCount{Busy: 1}), calls(PortCount{}), false},
		"calls are in time":         {calls(PortCount{Timeouts: 5}), calls(PortCount{InTime: true}), true},
		"slow calls stop":           {calls(PortCount{Timeouts: 5}), calls(PortCount{}), false},
		"the member answers":        {dead, view(nil, b, observed("c", 0)), true},
		"the member restarts":       {dead, view(nil, b, restarted), false},
		"the member is forgotten":   {dead, view(nil, b), false},
		"the loss is some time ago": {loss, view(nil), false},
		"the node has joined":       {view(func(v *View) { v.JoinErr = os.ErrDeadlineExceeded }), view(nil), true},
	} {
		var tracker Tracker
		during, after := tracker.Update(test.during), tracker.Update(test.after)
		if len(during) != 1 || after != nil {
			t.Errorf("%s: the problems are %q and then %q, want one that ends", name, summary(during), summary(after))
		} else if got := during[0].IsSolved(test.after); got != test.want {
			t.Errorf("%s: IsSolved = %v, want %v", name, got, test.want)
		}
	}
}

func TestTimeouts_InTime(t *testing.T) {
	var timeouts Timeouts
	for _, step := range []struct {
		calls, timeouts uint64
		want            bool
	}{{10, 10, false}, {10, 10, false}, {20, 10, true}, {30, 20, false}} {
		timeouts.Update(now, step.calls, step.timeouts)
		if got := timeouts.InTime(); got != step.want {
			t.Errorf("after %+v, InTime = %v", step, got)
		}
	}
}

func TestReported_EndsWithItsPortAndIsNeverSolved(t *testing.T) {
	m := observed("b", 0)
	m.Problems = []gossip.Problem{{Kind: string(Port), Failure: true, Port: 80}, {Kind: string(Unreachable)}}
	all := Reported([]gossip.Member{m})
	if len(all) != 1 || all[0].Kind != Unreachable || all[0].IsSolved(view(nil)) {
		t.Errorf("the reports are %q, want one without the closed port, whose end is no solution", summary(all))
	}
}

// A killed process seems silent to every member that had no session with it.
func TestDead_SilenceHasNoCause(t *testing.T) {
	for _, v := range []*View{
		view(nil, observed("b", 0), died("c", 0)),
		view(nil, observed("b", 0), died("c", 0), died("d", 0)),
	} {
		p := new(Tracker).Update(v)[0]
		if strings.Contains(p.Why, "probably") {
			t.Errorf("%s: %s", p.Title, p.Why)
		}
	}
}

func TestDead_ActionsNameTheNodeAndStartIt(t *testing.T) {
	do := new(Tracker).Update(view(nil, observed("b", 0), died("c", 0)))[0].Do
	if len(do) != 3 || do[1].Command != "kith --node c status" || do[2].Command != "kith up -c FILE" {
		t.Errorf("Do = %v", do)
	}
}

func TestAnnouncer_MissingListenerDelaysNoFailure(t *testing.T) {
	var a Announcer
	var log []string
	at := now
	for _, step := range []*Problem{{Kind: NoListener, Port: 80}, {Kind: Port, Port: 80}, {Kind: Limit}} {
		for range 5 {
			at = at.Add(time.Second)
			a.Update(at, []*Problem{step}, func(all []gossip.Problem) error {
				log = append(log, all[0].Kind)
				return nil
			})
		}
	}
	if got := strings.Join(log, " "); got != "no-listener port" {
		t.Errorf("within 15 s, the announcements are %q, want no-listener and port", got)
	}
}
