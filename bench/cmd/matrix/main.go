//go:build linux

// Command matrix measures each feature through each interface of Kith beside a peer, and prints the
// ratios of their CPU times, worst first. Run it in the directory of its module:
//
//	go run ./cmd/matrix                                all cells
//	go run ./cmd/matrix -sizes 100,3000,500000         all cells, with other sizes
//	go run ./cmd/matrix -only '^send/.* python$'       some of them
//	go run ./cmd/matrix -only p2pnat write/1KiB/1      any cell
//	go run ./cmd/matrix -base ../../old -only python   beside another checkout too
//
// The README of the module explains the cells and the method.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"time"

	"kith/bench/load"
	"kith/bench/report"
	"kith/internal/netlab"
)

// usualTime is the default of -time. The commands do a fixed amount of work, which -time scales.
const usualTime = 150 * time.Millisecond

type settings struct {
	rows       []row
	rounds     int
	time       time.Duration
	main, base version
	check      bool
	json       bool
	sandboxed  string
}

func main() {
	s, err := parse(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "matrix: error:", err)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if s.sandboxed == "" {
		err = s.run(ctx)
	} else {
		err = s.measure(ctx)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "matrix: error:", err)
		os.Exit(1)
	}
}

func parse(args []string) (*settings, error) {
	s := &settings{main: version{name: "main"}, base: version{name: "base"}}
	f := flag.NewFlagSet("matrix", flag.ExitOnError)
	only := f.String("only", "", "measure only what matches the `regexp` as \"CELL INTERFACE\"")
	sizes := f.String("sizes", "300,7000,200000", "the small, the medium and the large size, in bytes")
	f.IntVar(&s.rounds, "rounds", 3, "number of runs of each cell and system")
	f.DurationVar(&s.time, "time", usualTime, "CPU time of each run")
	f.StringVar(&s.main.checkout, "checkout", "..", "the `directory` of the Kith to measure")
	f.StringVar(&s.main.command, "kith", "", "use this `file` as its command, instead of building it")
	f.StringVar(&s.base.checkout, "base", "", "also measure the Kith in this `directory`, and compare both")
	f.StringVar(&s.base.command, "base-kith", "", "like -kith, for -base")
	f.BoolVar(&s.check, "check", false, "exit with 1 if a target is missed")
	f.BoolVar(&s.json, "json", false, "print all results as JSON instead of tables")
	f.StringVar(&s.sandboxed, "sandboxed", "", "measure in this `directory` (used by matrix itself)")
	if err := f.Parse(args); err != nil {
		return nil, err
	}
	if s.rounds < 1 || s.time <= 0 {
		return nil, errors.New("-rounds and -time must be positive")
	}
	if s.base.command != "" && s.base.checkout == "" {
		return nil, errors.New("-base-kith needs -base")
	}
	pattern, err := regexp.Compile(*only)
	if err != nil {
		return nil, fmt.Errorf("-only: %w", err)
	}
	names := f.Args()
	if len(names) == 0 {
		if names, err = usualCells(*sizes); err != nil {
			return nil, err
		}
	}
	s.rows, err = selectRows(names, pattern)
	return s, err
}

func (s *settings) versions() []version {
	if s.base.checkout == "" {
		return []version{s.main}
	}
	return []version{s.main, s.base}
}

// run builds the programs, which may need the network, and then repeats this command in a sandbox.
func (s *settings) run(ctx context.Context) (err error) {
	dir, err := os.MkdirTemp("", "matrix")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if err := s.build(ctx, dir); err != nil {
		return err
	}
	return netlab.SandboxAttached(ctx, append([]string{"-sandboxed", dir}, os.Args[1:]...)...)
}

func (s *settings) measure(ctx context.Context) error {
	run, err := report.New() // before the lab changes the directory
	if err != nil {
		return err
	}
	source, err := filepath.Abs(".")
	if err != nil {
		return err
	}
	l, err := newLab(s.sandboxed, source)
	if err != nil {
		return err
	}
	printed := map[string]bool{} // a system that has failed repeats its error for each cell
	progress := func(r report.Result) {
		text := "FAILED"
		switch {
		case r.Err == "":
			text = fmt.Sprintf("%10.2f µs CPU", r.Values[load.CPU])
		case !printed[r.Err]:
			printed[r.Err] = true
			text += ": " + r.Err
		}
		fmt.Fprintf(os.Stderr, "%d/%d  %-24s %-14s %s\n", r.Round+1, s.rounds, r.Case, r.System, text)
	}
	plan := report.Plan{Rounds: s.rounds, Span: load.Span{Warm: s.time, Time: s.time}, OnResult: progress}
	plan.Cases, plan.Runners = l.runners(s.rows, s.versions())
	run.Results = plan.Run(ctx)
	return s.show(run)
}
