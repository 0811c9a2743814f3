package problem

import (
	"strings"
	"testing"
	"time"
)

func TestShortages(t *testing.T) {
	var tracker Tracker
	for _, step := range []struct {
		second    int64
		used      int
		overflows uint64
		want      string
	}{
		{0, 79, 0, ""},
		{1, 80, 0, "80 of 100"},
		{60, 0, 0, "80 of 100"},
		{61, 0, 0, ""},
		{62, 0, 3, "100 of 100"},
		{122, 0, 3, ""},
	} {
		usage := []Usage{{Name: "x", Used: step.used, Limit: 100, Overflows: step.overflows}}
		got := ""
		for _, p := range tracker.Update(&View{Now: time.Unix(step.second, 0), Usage: usage}) {
			got, _, _ = strings.Cut(p.Why, " were")
		}
		if got != step.want {
			t.Errorf("in second %d the problem is %q, want %q", step.second, got, step.want)
		}
	}
}

func TestShortages_AreLoggedSeparately(t *testing.T) {
	var tracker Tracker
	var changes Changes
	usage := []Usage{{Name: "x", What: "x", Used: 1, Limit: 1}, {Name: "y", What: "y", Used: 1, Limit: 1}}
	logged := 0
	for second := range int64(10) {
		now := time.Unix(second, 0)
		began, _ := changes.Update(now, tracker.Update(&View{Now: now, Usage: usage}))
		logged += len(began)
	}
	if logged != 2 {
		t.Errorf("%d problems have begun, want 2", logged)
	}
}
