// Package conns compares the connections of Kith with bare TLS, yamux on TLS, quic-go and gRPC. Both
// ends run in this process.
package conns

import (
	"context"
	"runtime"
	"slices"

	"kith/bench/load"
)

// Cases returns the cases that the [Runners] measure.
func Cases() (all []load.Case) {
	for _, c := range cases {
		all = append(all, load.Case{Kind: load.Work, Work: c.name})
	}
	return all
}

// Runners returns one Runner for each system.
func Runners(id *load.Identity) (all []load.Runner) {
	for _, s := range systems {
		all = append(all, &runner{system: s, id: id})
	}
	return all
}

type runner struct {
	system
	id *load.Identity
}

func (r *runner) Name() string { return r.name }
func (r *runner) Close() error { return nil }

// Measure ignores the span, because each case transfers a fixed amount of data.
func (r *runner) Measure(_ context.Context, which load.Case, _ load.Span) (load.Values, error) {
	i := slices.IndexFunc(cases, func(c benchCase) bool { return c.name == which.Work })
	if i < 0 || slices.Contains(cases[i].without, r.name) {
		return nil, load.ErrUnsupported
	}
	p, err := r.start(r.id)
	if err != nil {
		return nil, err
	}
	defer p.stop()
	runtime.GC()
	return cases[i].run(p)
}
