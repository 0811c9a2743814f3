package problem

import (
	"strings"
	"testing"

	"kith/internal/parts"
)

func TestPorts_WorstSymptomWins(t *testing.T) {
	const failsAll = "failure port: port 80 fails all calls"
	for _, test := range []struct {
		name  string
		count PortCount
		want  string
	}{
		{"after healthy minutes", PortCount{Calls: 3000, Errors: 300, Failing: 300}, failsAll},
		{"after a rejection", PortCount{Calls: 100, Errors: 5, Failing: 5, Busy: 1}, failsAll},
		{"after timeouts", PortCount{Calls: 100, Errors: 5, Failing: 5, Timeouts: 50}, failsAll},
		{"rare calls", PortCount{Calls: 1, Errors: 1, Failing: 5}, failsAll},
		{"the only call", PortCount{Calls: 1, Errors: 1, Failing: 1}, ""},
		{"no call", PortCount{}, ""},
		{"a few after a success", PortCount{Calls: 5, Errors: 4, Failing: 4}, ""},
		{"most calls, and a rejection", PortCount{Calls: 100, Errors: 60, Busy: 1}, "failure port: port 80 fails 60 % of the calls"},
		{"streams that began earlier", PortCount{Calls: 20, Errors: 300}, "failure port: port 80 fails 100 % of the calls"},
		{"only shedding", PortCount{Calls: 100, Busy: 900, Timeouts: 100}, "warning port: port 80 is overloaded"},
		{"only timeouts", PortCount{Calls: 100, Timeouts: 100}, "warning port: port 80 does not answer in time"},
	} {
		test.count.Number = 80
		if got := summary(ports(&View{Ports: []PortCount{test.count}})); got != test.want {
			t.Errorf("%s: the problem is %q, want %q", test.name, got, test.want)
		}
	}
}

// A handler's ErrBusy has no text, so only the problem can name the settings.
func TestPorts_OverloadNamesSettings(t *testing.T) {
	all := new(Tracker).Update(view(func(v *View) { v.Ports = []PortCount{{Number: 80, Calls: 100, Busy: 1}} }))
	if len(all) != 1 || !strings.Contains(all[0].Why, "--workers") || !strings.Contains(all[0].Why, "--queue") {
		t.Errorf("the problems are %+v, want one that names --workers and --queue", all)
	}
}

func TestPorts_OverloadOfExposedPortNamesItsLimit(t *testing.T) {
	all := ports(&View{Ports: []PortCount{{Number: 80, Busy: 1}}, Parts: []parts.State{{Part: parts.Part{Kind: parts.Service, Port: 80}}}})
	if len(all) != 1 || !strings.Contains(all[0].Why, "--max-connections") || strings.Contains(all[0].Why, "--workers") {
		t.Errorf("the problems are %+v, want one that names only --max-connections", all)
	}
}
