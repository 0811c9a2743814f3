// Package report runs the benchmarks of several systems and compares the results.
//
// A [Plan] measures every case of every system once per round, so that a temporary slowdown of the
// machine affects all systems. The values of a [Report] are medians over the rounds, and its ratios
// are medians of the ratios within each round. [Report.Check] compares them with the [Targets], and
// [Report.Page] writes docs/BENCHMARKS.md.
package report

import (
	"encoding/json"
	"io"
	"slices"
	"strings"

	"kith/bench/load"
)

// A Report holds the results of a run.
type Report struct {
	// Command is the command line of the run.
	Command string `json:"command"`
	// About describes the date, the machine and the versions, one fact per element.
	About   []string `json:"about"`
	Results []Result `json:"results"`
}

// A Term identifies one value of one system in one case.
type Term struct {
	System string      `json:"system"`
	Case   string      `json:"case"`
	Metric load.Metric `json:"metric"`
}

// Median returns the median of a term over the rounds, or false if it was not measured.
func (r *Report) Median(t Term) (float64, bool) {
	var values []float64
	for _, v := range r.perRound(t) {
		values = append(values, v)
	}
	return Median(values)
}

// Ratio returns the median of a/b over the rounds that have both.
func (r *Report) Ratio(a, b Term) (float64, bool) {
	divisors := r.perRound(b)
	var values []float64
	for round, v := range r.perRound(a) {
		if d := divisors[round]; d != 0 {
			values = append(values, v/d)
		}
	}
	return Median(values)
}

func (r *Report) perRound(t Term) map[int]float64 {
	values := map[int]float64{}
	for _, res := range r.Results {
		if res.System != t.System || res.Case != t.Case {
			continue
		}
		if v, ok := res.Values[t.Metric]; ok {
			values[res.Round] = v
		}
	}
	return values
}

// Median sorts values. It returns the mean of the two middle ones if their number is even, and false if
// there are none.
func Median(values []float64) (float64, bool) {
	n := len(values)
	if n == 0 {
		return 0, false
	}
	slices.Sort(values)
	return (values[(n-1)/2] + values[n/2]) / 2, true
}

// Errors returns the distinct errors of all rounds.
func (r *Report) Errors() []string {
	var all []string
	for _, res := range r.Results {
		line := res.Case + " " + res.System + ": " + res.Err
		if res.Err != "" && !slices.Contains(all, line) {
			all = append(all, line)
		}
	}
	return all
}

func (r *Report) systems(match func(name string) bool) []string {
	return r.distinct(match, func(res Result) string { return res.System })
}

func (r *Report) cases(match func(name string) bool) []string {
	return r.distinct(match, func(res Result) string { return res.Case })
}

func (r *Report) distinct(match func(name string) bool, name func(Result) string) []string {
	var names []string
	for _, res := range r.Results {
		if res.Err == "" && match(res.Case) && !slices.Contains(names, name(res)) {
			names = append(names, name(res))
		}
	}
	return names
}

// JSON writes the results of every round and the findings.
func (r *Report) JSON(w io.Writer, targets []Target) error {
	enc := json.NewEncoder(w)
	enc.SetIndent("", " ")
	return enc.Encode(struct {
		Schema int `json:"schema"`
		*Report
		Targets []Finding `json:"targets"`
	}{1, r, r.Check(targets)})
}

// maxLoss is the highest share of lost datagrams in a case that counts as PREFIX/kept.
const maxLoss = 0.01

// Best adds the best result of each system and round among the cases with the prefix: as case
// PREFIX/best over all cases, and as PREFIX/kept over those within maxLoss.
func Best(results []Result, prefix string) []Result {
	type key struct {
		system, name string
		round        int
	}
	best := map[key]Result{}
	var order []key
	add := func(name string, r Result) {
		k := key{r.System, name, r.Round}
		old, ok := best[k]
		if !ok {
			order = append(order, k)
		}
		if !ok || r.Values[load.Rate] > old.Values[load.Rate] {
			r.Case = name
			best[k] = r
		}
	}
	for _, r := range results {
		if r.Err != "" || !strings.HasPrefix(r.Case, prefix+"/") {
			continue
		}
		add(prefix+"/best", r)
		if r.Values[load.Loss] <= maxLoss {
			add(prefix+"/kept", r)
		}
	}
	for _, k := range order {
		results = append(results, best[k])
	}
	return results
}
