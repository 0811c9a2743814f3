//go:build linux

// Command services compares whole nodes with arpc, gRPC and NATS: with handlers that wait, on a long link,
// under overload and with gRPC stubs. It also compares used nodes with fresh ones. It needs ip and nft. Run it as
// root, in the directory of its module:
//
//	go run ./cmd/services                    all cases; takes a quarter of an hour
//	go run ./cmd/services -json >run.json    for cmd/page, which publishes the results
//	go run ./cmd/services -only 'service/rate (kith|arpc)' -rounds 1 -time 3s -profile /tmp/profiles
//
// cases.go lists the cases, and handlers.go has their handlers. Each measurement has a sandbox that reaches no
// other network (lab.go), with a client and a server process (ends.go). callers.go generates the load, meter.go
// counts it, and kith.go, systems.go and stubs.go have the systems. history.go turns fresh nodes into used ones.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"kith/bench/load"
	"kith/bench/report"
)

type settings struct {
	rounds      int
	time        time.Duration
	only        regexp.Regexp
	profile     string
	check, json bool
}

func main() {
	runIfChild()
	var s settings
	flag.IntVar(&s.rounds, "rounds", 0, "number of runs of each case and system (default: 1 to 5, by case)")
	flag.DurationVar(&s.time, "time", 0, "duration of each measurement, after its warm-up (default: up to 2s, by case)")
	flag.TextVar(&s.only, "only", regexp.MustCompile(""), "run only what matches the `regexp` as \"CASE SYSTEM\"")
	flag.StringVar(&s.profile, "profile", "", "write CPU profiles of the client and the server into this `directory`")
	flag.BoolVar(&s.check, "check", false, "exit with 1 if a target is missed")
	flag.BoolVar(&s.json, "json", false, "print all results as JSON, and the tables to standard error")
	flag.Parse()
	if flag.NArg() > 0 || s.rounds < 0 || s.time < 0 {
		fmt.Fprintln(os.Stderr, "services: no arguments are allowed, and -rounds and -time must not be negative")
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	must(s.run(ctx))
}

func (s *settings) run(ctx context.Context) error {
	run, err := report.New()
	if err != nil {
		return err
	}
	run.Versions = versions()
	for _, group := range groups {
		run.Results = append(run.Results, s.plan(group).Run(ctx)...)
	}
	if ctx.Err() != nil {
		return errors.New("interrupted")
	}
	if len(run.Results) == 0 {
		return fmt.Errorf("-only %q matches no case and system; README.md lists them", &s.only)
	}
	tables := os.Stdout
	if s.json {
		tables = os.Stderr
		err = run.JSON(os.Stdout, report.ServiceTargets())
	}
	findings := report.Measured(run.Check(report.ServiceTargets()))
	return errors.Join(err, run.Text(tables, findings), run.Verdict(findings, s.check))
}

func (s *settings) plan(g group) report.Plan {
	p := report.Plan{Rounds: cmp.Or(s.rounds, g.rounds), Span: load.Span{Time: s.time}, Only: &s.only}
	p.OnResult = func(r report.Result) {
		fmt.Fprintf(os.Stderr, "%d/%d  %s %s  %s\n", r.Round+1, p.Rounds, r.Case, r.System, r.Err)
	}
	for _, c := range g.cases {
		p.Cases = append(p.Cases, load.Case{Kind: load.Work, Work: c.name})
	}
	for _, name := range g.systems {
		p.Runners = append(p.Runners, runner{name, s.profile})
	}
	return p
}

func versions() (all []string) {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return nil
	}
	for _, m := range info.Deps {
		name := path.Base(strings.TrimSuffix(m.Path, "/v2"))
		if slices.Contains([]string{"arpc", "grpc", "nats-server", "nats.go", "otelgrpc"}, name) {
			all = append(all, name+" "+m.Version)
		}
	}
	return all
}

// must exits after an error. In a sandbox, that fails one measurement, and the kernel releases all its resources.
func must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "services: error:", err)
		os.Exit(1)
	}
}

// get is must for a function with a result.
func get[T any](v T, err error) T {
	must(err)
	return v
}
