package dash

import (
	"reflect"
	"slices"
	"testing"

	"kith/cluster"
	"kith/gossip"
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
	want := []Service{
		{Name: "web", Total: 4, Available: 1, Providers: []Provider{{"b", 80, "failing"}, {"c", 80, "ignored"}, {"d", 80, Dead}, {"a", 80, Alive}}},
		{Port: 22, Total: 1, Available: 1, Providers: []Provider{{"b", 22, Alive}}},
	}
	if got := o.since(before).Services; !reflect.DeepEqual(got, want) {
		t.Errorf("the services are %+v, want %+v", got, want)
	}
	if change := v.overview().since(o); change != nil {
		t.Errorf("without a change, the stream sends %+v", change)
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
