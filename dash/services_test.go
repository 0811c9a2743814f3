package dash

import (
	"reflect"
	"slices"
	"testing"

	"kith/cluster"
	"kith/gossip"
	"kith/node"
	"kith/p2p"
)

func TestOverview_OtherMembers(t *testing.T) {
	v := viewOf(gossip.Alive, gossip.Alive, gossip.Alive, gossip.Dead, gossip.Left)
	before := v.overview()
	for i := range v.members {
		v.members[i].Kith = "v0.3.0"
		v.members[i].Ports = []gossip.Port{{Number: 80, Name: "web"}}
	}
	failing, old := &v.members[1], &v.members[2]
	failing.Ports = append(failing.Ports, gossip.Port{Number: 22})
	failing.Problems = []gossip.Problem{{Kind: "port", Failure: true, Port: 80}}
	failing.Untried = []uint16{22, 80}
	old.Kith = ""
	v.ignored = []gossip.Offer{{Member: old.Ref(), Port: old.Ports[0]}}
	v.problems = allProblems(&cluster.Status{
		Members: v.members, Problems: []cluster.NodeProblem{problem(cluster.ProblemConfig, cluster.Warning, "a warning")},
	})
	o := v.overview()

	if h := o.Headline; h.Level != Failure || h.Text != "b reports that port 80 (web) is failing" {
		t.Errorf("the headline is %+v, want the failure of b", h)
	}
	for i, want := range []Level{OK, Failure, "", "", ""} {
		if m := o.Members[i]; m.Health != want {
			t.Errorf("the health of %s is %q, want %q", m.Name, m.Health, want)
		}
	}
	if got := o.Members[1].Services; got != "@web, port 22" {
		t.Errorf("b offers %q, want @web and port 22", got)
	}
	want := []Service{
		{Name: "web", Total: 4, Available: 1, Level: Warning, Summary: "1 of 4", Providers: []Provider{
			{"b", 80, "failing", false, ""}, {"c", 80, "ignored", false, ""}, {"d", 80, Dead, false, ""}, {"a", 80, Alive, false, cluster.PortOK},
		}},
		{Port: 22, Total: 1, Available: 1, Untried: 1, Level: Info, Summary: "not yet tried", Providers: []Provider{{"b", 22, Alive, true, cluster.PortUntried}}},
	}
	if got := o.since(before).Services; !reflect.DeepEqual(got, want) {
		t.Errorf("the services are %+v, want %+v", got, want)
	}
	if change := v.overview().since(o); change != nil {
		t.Errorf("without a change, the stream sends %+v", change)
	}
}

func TestService_Level(t *testing.T) {
	const ok, untried, unseen, degraded, dead = cluster.PortOK, cluster.PortUntried, cluster.PortNoListener, cluster.PortDegraded, ""
	for _, test := range []struct {
		health  []cluster.PortHealth // the worst last
		level   Level
		summary string
	}{
		{[]cluster.PortHealth{ok, untried}, OK, "2 of 2"},
		{[]cluster.PortHealth{untried, untried}, Info, "not yet tried"},
		{[]cluster.PortHealth{unseen}, Warning, "no listener seen"},
		{[]cluster.PortHealth{untried, unseen}, Warning, "2 of 2"},
		{[]cluster.PortHealth{degraded}, Warning, "degraded"},
		{[]cluster.PortHealth{ok, degraded}, Warning, "2 of 2"},
		{[]cluster.PortHealth{degraded, dead}, Warning, "1 of 2"},
		{[]cluster.PortHealth{dead}, Failure, "0 of 1"},
	} {
		var providers []Provider
		for _, h := range test.health {
			providers = append(providers, Provider{Health: h})
		}
		if s := newService(providers); s.Level != test.level || s.Summary != test.summary || s.Providers[0] != providers[len(providers)-1] {
			t.Errorf("the service of %q is %+v, want %s and %q, with the worst provider first", test.health, s, test.level, test.summary)
		}
	}
}

func TestServices_WithoutProvider(t *testing.T) {
	v := viewOf(gossip.Alive, gossip.Dead)
	before := v.overview()
	v.members[1].Ports = []gossip.Port{{Number: 1, Name: "dead"}}
	for _, name := range []string{"crashed", "dead", "job"} {
		v.lost = append(v.lost, cluster.LostService{Name: name, Since: start, Member: "b"})
	}
	for _, name := range []string{"crashed", "never"} {
		v.problems = append(v.problems, cluster.NodeProblem{Kind: cluster.ProblemService, Severity: cluster.Warning, Service: name})
	}
	v.history.Services = []cluster.ServiceEvent{{Time: start, Name: "job", Member: "b", Lost: true}}
	v.called = []cluster.ServiceStats{{Name: "never", Calls: map[string]uint64{"no_provider": 7}}}
	change := v.overview().since(before)

	want := []Service{
		{Name: "crashed", Level: Warning, Summary: "no provider", Providers: []Provider{}, LostSince: start, LastProvider: "b"},
		{Name: "dead", Level: Failure, Summary: "0 of 1", Total: 1, Providers: []Provider{{Member: "b", Port: 1, State: Dead}}},
		{Name: "job", Level: Info, Summary: "no provider", Providers: []Provider{}, LostSince: start, LastProvider: "b"},
		{Name: "never", Level: Warning, Summary: "no provider", Providers: []Provider{}},
	}
	if !reflect.DeepEqual(change.Services, want) {
		t.Errorf("the services are %+v, want %+v", change.Services, want)
	}
	if want := []ServiceEvent{{start, "job", true, "has lost its last provider, b"}}; !slices.Equal(change.ServiceEvents, want) {
		t.Errorf("the events are %+v, want %+v", change.ServiceEvents, want)
	}
	if len(change.Calls) != 1 || change.Calls[0].Results["no_provider"] != 7 {
		t.Errorf("the calls are %+v, want 7 without a provider", change.Calls)
	}
}

func TestServices_FailingCallsMarkTheRow(t *testing.T) {
	v := viewOf(gossip.Alive, gossip.Alive)
	v.members[1].Ports = []gossip.Port{{Number: 81, Name: "secret"}}
	v.problems = []cluster.NodeProblem{{Kind: cluster.ProblemCalls, Service: "secret"}, {Kind: cluster.ProblemCalls}}
	if all := v.overview().Services; len(all) != 1 || all[0].Level != Warning || all[0].Summary != "calls fail" {
		t.Errorf("the services are %+v, want one whose calls fail", all)
	}
}

func TestServices_RejectedBurstMarksTheRow(t *testing.T) {
	v := viewOf(gossip.Alive, gossip.Alive)
	v.members[1].Ports = []gossip.Port{{Number: 81, Name: "secret"}}
	for _, test := range []struct {
		rejected, ok uint64
		want         Level
	}{{20, 0, Warning}, {1, 0, OK}, {20, 1, OK}} {
		v.called = []cluster.ServiceStats{{Name: "secret", Calls: map[string]uint64{"rejected": test.rejected, "ok": test.ok}}}
		if got := v.overview().Services[0]; got.Level != test.want {
			t.Errorf("after the calls %v, the service is %+v, want the level %s", v.called[0].Calls, got, test.want)
		}
	}
}

func TestServices_AreLimited(t *testing.T) {
	v := viewOf(slices.Repeat([]gossip.State{gossip.Alive}, 25)...)
	for i := range v.members {
		v.members[i].Ports = []gossip.Port{{Number: 1, Name: "all"}}
		for j := range 20 {
			v.members[i].Ports = append(v.members[i].Ports, gossip.Port{Number: uint16(2 + 20*i + j)})
		}
	}
	list, more := v.serviceList()
	if first := list[0]; len(list) != maxServices || more != 1 || len(first.Providers) != maxProviders || first.Total != 25 {
		t.Errorf("%d services and %d more; the first lists %d of %d providers", len(list), more, len(first.Providers), first.Total)
	}
}

func TestMember_Relayed(t *testing.T) {
	v := viewOf(slices.Repeat([]gossip.State{gossip.Alive}, 5)...)
	for i := range 3 {
		v.members[i].Reach.Relays = []node.ID{v.members[4].ID}
	}
	v.sessions = map[node.ID]p2p.SessionStats{v.members[2].ID: {Carrier: "quic"}, v.members[3].ID: {Carrier: "relay"}}
	for i, want := range []bool{false, true, false, true, false} {
		if m := v.member(&v.members[i]); m.Relayed != want {
			t.Errorf("Relayed of %s = %t, want %t", m.Name, m.Relayed, want)
		}
	}
}

func TestOverview_ProblemEvents(t *testing.T) {
	v := viewOf(gossip.Alive)
	before := v.overview()
	v.history.Problems = []cluster.ProblemEvent{
		{Time: start, Problem: problem(cluster.ProblemDead, cluster.Failure, "b is dead")},
		{Time: start, Problem: problem(cluster.ProblemPort, cluster.Failure, "down"), Ended: true, Solved: true},
		{Time: start, Problem: problem(cluster.ProblemPort, cluster.Failure, "gone"), Ended: true},
	}
	want := []ProblemEvent{{start, "port", Failure, "down", true, true, false}, {start, "port", Failure, "gone", true, false, false}}
	if got := v.overview().since(before).ProblemEvents; !slices.Equal(got, want) {
		t.Errorf("the stream sends %+v, want %+v", got, want)
	}
}

// A provider has no other field by which a program could find its member.
func TestServices_ProviderHasTheNameOfItsMember(t *testing.T) {
	v := viewOf(gossip.Alive)
	m := &v.members[0]
	m.Name, m.SPIFFEID, m.Ports = m.ID.Short(), "spiffe://example.org/web", []gossip.Port{{Number: 80}}
	o := v.overview()
	if got, want := o.Services[0].Providers[0].Member, o.Members[0].Name; got != want {
		t.Errorf("the provider is %q, want %q", got, want)
	}
}
