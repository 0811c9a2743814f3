//go:build linux

// Command mesh compares package mesh with go-libp2p. It builds the application of package meshapp with each, and
// measures its size, its CPU time and the time until its first reply. It needs ip (iproute2) and nft (nftables). Run
// it as root, in the directory of its module:
//
//	go run ./cmd/mesh                    takes 90 seconds after the builds
//	go run ./cmd/mesh -json >run.json    for cmd/page, which publishes the results
//
// The programs run in a sandbox that reaches no other network. lab.go has its networks and the measurements.
package main

import (
	"context"
	"debug/buildinfo"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"time"

	"kith/bench/load"
	"kith/bench/report"
	"kith/bench/weight"
	"kith/internal/netlab"
)

type settings struct {
	rounds      int
	time        time.Duration
	check, json bool
	sandbox     string
}

func main() {
	var s settings
	flag.IntVar(&s.rounds, "rounds", 7, "number of runs of each case and system")
	flag.DurationVar(&s.time, "time", 500*time.Millisecond, "duration of each measurement of CPU time, after its warm-up")
	flag.BoolVar(&s.check, "check", false, "exit with 1 if a target is missed")
	flag.BoolVar(&s.json, "json", false, "print all results as JSON, and the tables to standard error")
	flag.StringVar(&s.sandbox, "sandbox", "", "set by the command itself: the `directory` of the programs")
	flag.Parse()
	if flag.NArg() > 0 || s.rounds <= 0 || s.time <= 0 {
		fmt.Fprintln(os.Stderr, "mesh: no arguments are allowed, and -rounds and -time must be positive")
		os.Exit(2)
	}
	if s.sandbox != "" {
		must(netlab.Enter(s.sandbox))
		must(json.NewEncoder(os.Stdout).Encode(measure(s.rounds, s.time)))
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	must(s.run(ctx))
}

func (s *settings) run(ctx context.Context) (err error) {
	run, err := report.New()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "mesh")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	for _, p := range []struct{ name, source string }{{"kith", "cmd/mesh/kith"}, {"libp2p", "libp2p/mesh"}} {
		if err := build(ctx, run, p.source, filepath.Join(dir, p.name)); err != nil {
			return fmt.Errorf("build %s: %w", p.source, err)
		}
	}
	var results []report.Result
	if err := netlab.Sandbox(ctx, &results, append([]string{"-sandbox", dir}, os.Args[1:]...)...); err != nil {
		return err
	}
	run.Results = append(run.Results, results...)
	tables := os.Stdout
	if s.json {
		tables = os.Stderr
		err = run.JSON(os.Stdout, report.MeshTargets())
	}
	findings := run.Check(report.MeshTargets())
	return errors.Join(err, run.Text(tables, findings), run.Verdict(findings, s.check))
}

// build compiles a program, and adds its size and its version of go-libp2p to the run.
func build(ctx context.Context, run *report.Report, source, file string) error {
	if out, err := exec.CommandContext(ctx, "go", "build", "-C", source, "-ldflags=-s -w", "-o", file).CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	stat, err := os.Stat(file)
	if err != nil {
		return err
	}
	size := load.Values{weight.MB: float64(stat.Size()) / 1e6}
	run.Results = append(run.Results, report.Result{System: filepath.Base(file), Case: report.MeshSize, Values: size})
	info, err := buildinfo.ReadFile(file)
	if err != nil {
		return err
	}
	for _, m := range info.Deps {
		if m.Path == "github.com/libp2p/go-libp2p" {
			run.Versions = append(run.Versions, "go-libp2p "+m.Version)
		}
	}
	return nil
}

// must exits after an error. In the sandbox, the kernel then kills all programs.
func must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "mesh: error:", err)
		os.Exit(1)
	}
}
