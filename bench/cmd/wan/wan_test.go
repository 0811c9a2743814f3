//go:build linux

package main

import (
	"os"
	"regexp"
	"slices"
	"testing"

	"kith/internal/slow"
)

func TestMain(m *testing.M) {
	cases = append(cases, benchCase{name: "test", link: home, run: requests(64, 2*home.Delay)})
	measureIfSandboxed()
	os.Exit(m.Run())
}

// A request on a new connection needs at least two round trips, so it has passed the link.
func TestMeasure(t *testing.T) {
	slow.Test(t)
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
	want := []string{"move", "never", "-", "0.50", "-", "-", "-"}
	if len(got) != 1 || len(got[0].Rows) != 1 || !slices.Equal(got[0].Rows[0], want) {
		t.Errorf("tables = %v, want one with the row %v", got, want)
	}
}
