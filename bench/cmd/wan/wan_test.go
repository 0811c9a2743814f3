//go:build linux

package main

import (
	"os"
	"reflect"
	"regexp"
	"slices"
	"testing"

	"kith/bench/load"
	"kith/bench/report"
	"kith/internal/tier"
)

func TestMain(m *testing.M) {
	cases = append(cases, benchCase{name: "test", link: home, run: requests(64, 2*home.Delay)})
	measureIfSandboxed()
	os.Exit(m.Run())
}

// A request on a new connection needs at least two round trips, so it has passed the link.
func TestMeasure(t *testing.T) {
	tier.Slow(t)
	s, results := settings{rounds: 1, only: regexp.MustCompile("^test tcp$")}, make(map[string][]float64)
	if err := s.measure(t.Context(), cases[len(cases)-1], 0, t.TempDir(), results); err != nil {
		t.Fatal(err)
	}
	if trips := results["test/"+figTrips+"/tcp"]; len(results) != 1 || len(trips) != 1 || trips[0] < 2 {
		t.Errorf("results = %v, want at least 2 round trips for tcp", results)
	}
}

func TestTables(t *testing.T) {
	got := tables(map[string][]float64{"move/" + figOpen + "/tcp": {never, 1, never}, "move/" + figOpen + "/nebula": {0.5, never, 0.25}})
	want := []string{"move", "never", "-", "0.50", "-", "-", "-", "-", "-"}
	if len(got) != 1 || len(got[0].Rows) != 1 || !slices.Equal(got[0].Rows[0], want) {
		t.Errorf("tables = %v, want one with the row %v", got, want)
	}
}

func TestByRound(t *testing.T) {
	got := byRound(map[string][]float64{"bloat/" + figRate + "/ssh": {19, 18}, "bloat/" + figKey + "/ssh": {800, 700}, "move/" + figOpen + "/tcp": {never}})
	want := []report.Result{
		{System: "ssh", Case: "link/bloat", Values: load.Values{report.Upload: 19, report.Key50: 800}},
		{System: "ssh", Case: "link/bloat", Round: 1, Values: load.Values{report.Upload: 18, report.Key50: 700}},
		{System: "tcp", Case: "link/move", Values: load.Values{report.Recovery: never}},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("byRound = %v, want %v", got, want)
	}
}

func TestParseWrk(t *testing.T) {
	const summary = "  20410 requests in 2.00s, 22.24MB read\n"
	for out, want := range map[string]int{
		summary: 20410,
		summary + "  Non-2xx or 3xx responses: 20410\n":                      0,
		summary + "  Socket errors: connect 0, read 3, write 0, timeout 0\n": 0,
		"  0 requests in 2.00s, 0.00B read\n":                                0,
	} {
		got, err := parseWrk(out)
		if got != want || (err != nil) != (want == 0) {
			t.Errorf("parseWrk(%q) = %d, %v, want %d, and an error only with 0", out, got, err, want)
		}
	}
}
