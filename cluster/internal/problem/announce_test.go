package problem

import (
	"errors"
	"slices"
	"testing"
	"time"

	"kith/gossip"
	"kith/node"
)

func TestAnnouncer(t *testing.T) {
	port := Problem{Kind: Port, Title: "port 80 (web) fails all calls"}
	always := func(int) bool { return true }
	for name, c := range map[string]struct {
		problem Problem
		lasts   func(second int) bool
		err     error
		want    []int // the seconds of the announcements
	}{
		"lasting":        {port, always, nil, []int{3}},
		"brief":          {port, func(s int) bool { return s%10 < 3 }, nil, nil},
		"solved":         {port, func(s int) bool { return s < 50 }, nil, []int{3, 53}},
		"flapping":       {port, func(s int) bool { return s%10 < 5 }, nil, []int{3, 38, 73}},
		"not signed":     {port, always, errors.New("no key"), []int{3, 33, 63, 93}},
		"another member": {Problem{Kind: Revocation, Members: []node.Ref{{}}}, always, nil, nil},
		"the cluster":    {Problem{Kind: NoSigner}, always, nil, nil},
	} {
		var a Announcer
		var got []int
		for second := range 100 {
			now := time.Unix(int64(second), 0)
			var all []*Problem
			if c.lasts(second) {
				c.problem.Since = now
				all = append(all, &c.problem)
			}
			var want error
			err := a.Update(now, all, func([]gossip.Problem) error {
				got = append(got, second)
				want = c.err
				return c.err
			})
			if err != want {
				t.Errorf("%s: Update = %v, want %v", name, err, want)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: announced after %v seconds, want %v", name, got, c.want)
		}
	}
}

func TestReported(t *testing.T) {
	web := []gossip.Port{{Number: 80, Name: "web"}}
	early := gossip.Problem{Kind: "port", Failure: true, Port: 80, Since: time.Unix(1, 0)}
	late := gossip.Problem{Kind: "port", Failure: true, Port: 80, Since: time.Unix(2, 0)}
	all := Reported([]gossip.Member{
		{Name: "new\x1b", State: gossip.Alive, Problems: []gossip.Problem{{Kind: "disk\x1b"}, {Kind: "cut-off"}}},
		{Name: "b", State: gossip.Alive, Ports: web, Problems: []gossip.Problem{late, late}},
		{Name: "a", State: gossip.Suspect, Ports: web, Problems: []gossip.Problem{early}},
		{Name: "c", State: gossip.Left, Ports: web, Problems: []gossip.Problem{early}},
	})
	var got []string
	for _, p := range all {
		got = append(got, p.Severity.String()+": "+p.Title)
	}
	want := []string{"failure: a and b report that port 80 (web) is failing", `warning: new? reports a problem of the kind "disk?"`}
	if !slices.Equal(got, want) {
		t.Fatalf("Reported = %q, want %q", got, want)
	}
	if !all[0].Since.Equal(early.Since) {
		t.Errorf("the problem began at %v, want the earliest report, %v", all[0].Since, early.Since)
	}
}
