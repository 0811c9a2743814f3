package report

import (
	"context"
	"errors"
	"regexp"

	"kith/bench/load"
)

// A Plan says what to measure.
type Plan struct {
	Runners []load.Runner
	Cases   []load.Case
	Rounds  int
	Span    load.Span
	// Only selects runs by "CASE SYSTEM". Nil selects all.
	Only *regexp.Regexp
	// OnResult, unless it is nil, is called with each result.
	OnResult func(Result)
}

// A Result is what one system achieved in one case of one round.
type Result struct {
	System string      `json:"system"`
	Case   string      `json:"case"`
	Round  int         `json:"round"`
	Values load.Values `json:"values,omitempty"`
	// Err is the error of a failed run, which has no values.
	Err string `json:"err,omitempty"`
}

// Run measures until the plan is complete or ctx is cancelled. It omits cases that a system does not
// support; a failed run is a Result with an Err.
func (p Plan) Run(ctx context.Context) []Result {
	var all []Result
	unsupported := map[string]bool{}
	for round := range p.Rounds {
		for _, c := range p.Cases {
			for i := range p.Runners {
				r := p.Runners[(i+round)%len(p.Runners)] // another system is first in each round
				id := c.Name() + " " + r.Name()
				if ctx.Err() != nil || unsupported[id] || (p.Only != nil && !p.Only.MatchString(id)) {
					continue
				}
				values, err := r.Measure(ctx, c, p.Span)
				if errors.Is(err, load.ErrUnsupported) {
					unsupported[id] = true
					continue
				}
				result := Result{System: r.Name(), Case: c.Name(), Round: round, Values: values}
				if err != nil {
					result.Values, result.Err = nil, err.Error()
				}
				if p.OnResult != nil {
					p.OnResult(result)
				}
				all = append(all, result)
			}
		}
	}
	return all
}
