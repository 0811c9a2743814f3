//go:build linux

package main

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"kith/bench/load"
)

// lost is the number of a run's messages or lines that did not arrive, and sent the number of all.
const (
	lost load.Metric = "lost"
	sent load.Metric = "sent"
)

// A meter measures a cell on a system that is running.
type meter func(c cell, span load.Span) (load.Values, error)

// A runner is the load.Runner of one system. It starts the system for its first cell.
type runner struct {
	name  string
	cells map[string]cell
	start func(ctx context.Context) (meter, error)
	meter meter
	err   error
}

func (r *runner) Name() string { return r.name }

// Close does nothing, because the processes exit with the sandbox.
func (r *runner) Close() error { return nil }

func (r *runner) Measure(ctx context.Context, which load.Case, span load.Span) (load.Values, error) {
	c, ok := r.cells[which.Name()]
	if !ok {
		return nil, load.ErrUnsupported
	}
	if r.meter == nil && r.err == nil {
		r.meter, r.err = r.start(ctx)
	}
	if r.err != nil {
		return nil, r.err
	}
	return r.meter(c, span)
}

// runners returns what a plan needs for these rows. Peers belong to the first version.
func (l *lab) runners(rows []row, versions []version) (cases []load.Case, all []load.Runner) {
	named := map[string]*runner{}
	add := func(c cell, name string, v version) {
		r := named[v.system(name)]
		if r == nil {
			start := func(ctx context.Context) (meter, error) { return l.startSystem(ctx, name, v) }
			r = &runner{name: v.system(name), cells: map[string]cell{}, start: start}
			named[r.name] = r
			all = append(all, r)
		}
		r.cells[c.String()] = c
	}
	for _, r := range rows {
		if c := (load.Case{Kind: load.Work, Work: r.cell.String()}); !slices.Contains(cases, c) {
			cases = append(cases, c)
		}
		add(r.cell, r.peer, versions[0])
		for _, v := range r.among(versions) {
			add(r.cell, r.kith, v)
		}
	}
	return cases, all
}

func (l *lab) startSystem(ctx context.Context, name string, v version) (meter, error) {
	s, err := l.newSystem(ctx, v)
	if err != nil {
		return nil, err
	}
	if p, ok := programs[name]; ok {
		return s.startPair(p)
	}
	if start, ok := commandServers[name]; ok {
		return s.commandMeter(name), start(s)
	}
	if name == "geth" {
		return s.startChild(name, exec.Command(filepath.Join(l.dir, "peers", "geth")))
	}
	return s.startChild(name, exec.Command(filepath.Join(s.bin, "program"), `{"api": "rlpx"}`))
}

// startChild starts a system of open networks, which measures itself.
func (s *system) startChild(name string, cmd *exec.Cmd) (meter, error) {
	cmd.Env = s.env
	child, err := load.StartChild(name, cmd)
	return func(c cell, span load.Span) (load.Values, error) {
		which := load.Case{Kind: load.Kind(c.op), Work: c.variant, Size: c.size, Open: true}
		if c.op == "p2p" {
			which.Kind = load.Decoded
		}
		span.Warm /= 3 // Go needs no compiler
		return child.Measure(s.ctx, which, span)
	}, err
}

// timed runs work, which makes count operations and returns how many of them have arrived. The cost is
// that of an operation that has arrived.
func (s *system) timed(count int, work func() (arrived int, err error)) (load.Values, error) {
	before, err := s.cpuTime()
	if err != nil {
		return nil, err
	}
	began := time.Now()
	arrived, errWork := work()
	wall := time.Since(began)
	after, err := s.cpuTime()
	if errWork != nil || err != nil {
		return nil, cmp.Or(errWork, err)
	}
	if arrived == 0 || arrived > count {
		return nil, fmt.Errorf("%d of %d operations have arrived", arrived, count)
	}
	return load.Values{
		load.CPU:  float64(after-before) / 1e3 / float64(arrived),
		load.Rate: float64(arrived) / wall.Seconds(),
		lost:      float64(count - arrived),
		sent:      float64(count),
	}, nil
}
