package dash

import (
	"context"
	"strings"
	"testing"
	"time"

	"kith/cluster"
	"kith/gossip"
	"kith/node"
)

var start = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// viewOf returns the view of node a on the members a, b and so on, whose states are in the same order.
func viewOf(states ...gossip.State) *view {
	v := &view{now: start, self: node.Ref{ID: node.ID{1}, Generation: uint64(start.UnixMilli())}}
	v.portHealth = new(cluster.Status).PortHealth
	for i, s := range states {
		v.members = append(v.members, gossip.Member{
			ID: node.ID{byte(i + 1)}, Name: string(rune('a' + i)), State: s, Self: i == 0, Since: start, Addresses: []string{"10.0.0.1:24080"},
		})
	}
	return v
}

func problem(kind cluster.ProblemKind, severity cluster.Severity, title string) cluster.NodeProblem {
	return cluster.NodeProblem{Kind: kind, Severity: severity, Title: title, Since: start}
}

func TestHeadline(t *testing.T) {
	const alive, suspect, dead, left = gossip.Alive, gossip.Suspect, gossip.Dead, gossip.Left
	isDead := problem(cluster.ProblemDead, cluster.Failure, "b is dead")
	for name, test := range map[string]struct {
		view     *view
		problems []cluster.NodeProblem
		want     Headline
	}{
		"not running": {viewOf(), nil, Headline{Info, "The node is not running", ""}},
		"first node":  {viewOf(alive), nil, Headline{Info, "a is the only member", "at 10.0.0.1:24080"}},
		"healthy":     {viewOf(alive, alive, alive, left), nil, Headline{OK, "All 3 members are alive", ""}},
		"one dead":    {viewOf(alive, dead, alive), []cluster.NodeProblem{isDead}, Headline{Failure, "b is dead", "2 of 3 members are alive"}},
		"two dead and one suspect": {
			viewOf(alive, dead, dead, suspect, alive),
			[]cluster.NodeProblem{isDead, problem(cluster.ProblemSuspect, cluster.Warning, "d is suspect")},
			Headline{Failure, "b and c are dead, d does not answer", "2 of 5 members are alive"},
		},
		"many dead": {viewOf(alive, dead, dead, dead), []cluster.NodeProblem{isDead}, Headline{Failure, "3 members are dead", "1 of 4 members are alive"}},
		"expiring certificate": {
			viewOf(alive, alive),
			[]cluster.NodeProblem{problem(cluster.ProblemCertificate, cluster.Warning, "the certificate expires in 3 days")},
			Headline{Warning, "the certificate expires in 3 days", "2 of 2 members are alive"},
		},
		"cut off": {
			viewOf(alive, suspect, alive),
			[]cluster.NodeProblem{problem(cluster.ProblemCutOff, cluster.Failure, "a hears no other member")},
			Headline{Failure, "a hears no other member", ""},
		},
		"not joined": {viewOf(alive), []cluster.NodeProblem{problem(cluster.ProblemNotJoined, cluster.Failure, "any title")}, Headline{Failure, "a cannot join through x:1", "no answer"}},
	} {
		t.Run(name, func(t *testing.T) {
			test.view.problems = test.problems
			test.view.joinErr = gossip.NewJoinError("x:1", context.DeadlineExceeded)
			if got := test.view.headline(); *got != test.want {
				t.Errorf("headline() = %+v, want %+v", *got, test.want)
			}
		})
	}
}

func TestHeadline_StillJoining(t *testing.T) {
	v := viewOf(gossip.Alive)
	v.problems = []cluster.NodeProblem{problem(cluster.ProblemNotJoined, cluster.Failure, "a is still joining")}
	v.joinErr = gossip.NewJoinError("x:1", nil)
	if got := v.headline(); got.Text != "a is still joining" || got.Rest != "" {
		t.Errorf("before any attempt has failed, the headline is %+v", got)
	}
}

// A node that is cut off cannot know that others are dead.
func TestMember_NotHeard(t *testing.T) {
	v := viewOf(gossip.Alive, gossip.Suspect, gossip.Dead, gossip.Dead)
	v.members[2].Local = true
	v.problems = []cluster.NodeProblem{problem(cluster.ProblemCutOff, cluster.Failure, "a hears no other member")}
	for i, want := range []string{Alive, NotHeard, NotHeard, Dead} {
		if got := v.overview().Members[i].State; got != want {
			t.Errorf("state of %s = %s, want %s", v.members[i].Name, got, want)
		}
	}
}

func TestSteps(t *testing.T) {
	for name, want := range map[string]string{"a": "b", "fra-1": "fra-2", "db09": "db10", "web": "node-2", "z": "node-2", "x99999999999": "node-2", "a;b 1": "node-2"} {
		v := viewOf(gossip.Alive)
		v.members[0].Name = name
		steps := v.steps()
		if len(steps) != 2 || steps[0].Commands[0] != "kith certs node "+want+" --dir pki" || steps[1].Commands[0] != "kith init --name "+want+" --seed 10.0.0.1:24080" {
			t.Errorf("steps of %s = %q, want those for %s", name, steps, want)
		}
	}
	signer := viewOf(gossip.Alive)
	signer.members[0].Renewer = true
	if steps := signer.steps(); len(steps) != 1 || steps[0].Commands[0] != "kith invite b" {
		t.Errorf("steps of a signer = %q, want an invitation", steps)
	}
	if steps := viewOf(gossip.Alive, gossip.Dead).steps(); len(steps) > 0 {
		t.Errorf("steps with a dead member = %q, want none", steps)
	}
}

// Text from members is one printable line.
func TestOverview_HostileName(t *testing.T) {
	v := viewOf(gossip.Alive, gossip.Alive)
	v.members[1].Name = "<b>\u202egnp\n" + strings.Repeat("x", 200)
	v.history.Events = []gossip.Event{{Kind: gossip.Joined, Name: v.members[1].Name, Address: "\x1b[2J"}}
	o := v.overview()
	for _, text := range []string{o.Members[1].Name, o.Events[0].Name, o.Events[0].Text} {
		if strings.ContainsAny(text, "\u202e\n\x1b") || len([]rune(text)) > maxName+1 {
			t.Errorf("text %q, want one short line without control characters", text)
		}
	}
}

func TestHeadline_OfflineGuest(t *testing.T) {
	v := viewOf(gossip.Alive, gossip.Dead, gossip.Alive)
	v.members[1].Guest = true
	if got, want := *v.headline(), (Headline{OK, "2 of 3 members are alive", "guests may be offline"}); got != want {
		t.Errorf("headline = %v, want %v", got, want)
	}
	v.members[2].State = gossip.Dead
	v.problems = []cluster.NodeProblem{problem(cluster.ProblemDead, cluster.Failure, "c is dead")}
	if got := v.headline().Text; got != "c is dead" {
		t.Errorf("headline = %q, want only the full member", got)
	}
}

func TestEvents_OfOneOutage(t *testing.T) {
	b := node.ID{2}
	died := gossip.Event{Kind: gossip.Died, ID: b, Time: start, Local: true, Silence: 6 * time.Second}
	returned := gossip.Event{Kind: gossip.Returned, ID: b, Time: start.Add(7 * time.Second), Silence: 7 * time.Second}
	suspected, again := gossip.Event{Kind: gossip.Suspected, ID: b}, gossip.Event{Kind: gossip.Suspected, ID: b, Again: true}
	for want, events := range map[string][]gossip.Event{
		"is alive again, after 13.0 s without a heartbeat":       {suspected, again, died, returned},
		"is alive again, after it was considered dead for 7.0 s": {suspected, again, {Kind: gossip.Died, ID: b, Time: start}, returned},
	} {
		v := viewOf(gossip.Alive, gossip.Alive)
		v.history.Events = events
		if got := v.events(); len(got) != 3 || got[2].Text != want {
			t.Errorf("the events are %+v, want one suspicion, a death and %q", got, want)
		}
	}
}
