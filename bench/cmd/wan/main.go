//go:build linux

// Command wan compares kith forward with plain TCP, ssh -L and nebula on emulated home links. Run it as root,
// in the directory of its module:
//
//	go run ./cmd/wan
//	go run ./cmd/wan -only '^(bloat|drop) (tcp|kith)'
//	go run ./cmd/wan -rounds 3 -json >run.json   for cmd/page, which publishes the results
//
// It needs ip, nft, ssh, sshd, nebula, wrk and Redis. Each case of each system runs in namespaces of its own,
// which reach no other network. cases.go lists the cases, systems.go the systems, and lab.go builds the network.
// probes.go has the service and its clients, applications.go the cases with HTTP and Redis, members.go a large cluster,
// and rival.go an upload that competes with the tunnel.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"kith/bench/load"
	"kith/bench/report"
	"kith/internal/netlab"
)

// sandboxed is the first argument of a process that measures one case of one system.
const sandboxed = "sandboxed"

type settings struct {
	rounds int
	only   *regexp.Regexp
	kith   string
	json   bool
}

func main() {
	measureIfSandboxed()
	s := settings{only: regexp.MustCompile("")}
	flag.IntVar(&s.rounds, "rounds", 1, "number of runs of each case and system; each loses other packets")
	flag.Func("only", "run only what matches the `regexp` as \"CASE SYSTEM\"", func(text string) (err error) {
		s.only, err = regexp.Compile(text)
		return err
	})
	flag.StringVar(&s.kith, "kith", "", "the `command` to measure (default: build it)")
	flag.BoolVar(&s.json, "json", false, "print all results as JSON instead of tables")
	flag.Parse()
	if flag.NArg() > 0 || s.rounds < 1 {
		fmt.Fprintln(os.Stderr, "wan: no arguments are allowed, and -rounds must be positive")
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := s.run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "wan: error:", err)
		os.Exit(1)
	}
}

// measureIfSandboxed does not return in a process that measure has started.
func measureIfSandboxed() {
	if len(os.Args) != 6 || os.Args[1] != sandboxed {
		return
	}
	c := cases[slices.IndexFunc(cases, func(c benchCase) bool { return c.name == os.Args[2] })]
	sys := systems[slices.IndexFunc(systems, func(s system) bool { return s.name == os.Args[3] })]
	seed, err := strconv.ParseUint(os.Args[4], 10, 64)
	must(errors.Join(err, netlab.Enter(os.Args[5])))
	l := newLab(c, sys, seed)
	c.run(l)
	must(json.NewEncoder(os.Stdout).Encode(l.figures))
	os.Exit(0)
}

func (s *settings) run(ctx context.Context) error {
	if s.json {
		// A missing program must be noticed now, when no results can be lost.
		if _, err := findVersions(ctx); err != nil {
			return err
		}
	}
	dir, err := os.MkdirTemp("", "wan")
	if err != nil {
		return err
	}
	build := exec.CommandContext(ctx, "go", "-C", "..", "build", "-o", dir+"/kith", "./cmd/kith")
	if s.kith != "" {
		build = exec.CommandContext(ctx, "cp", "--", s.kith, dir+"/kith")
	}
	if out, err := build.CombinedOutput(); err != nil {
		return errors.Join(fmt.Errorf("%v: %w\n%s", build, err, out), os.RemoveAll(dir))
	}
	results := make(map[string][]float64)
	for round := range s.rounds {
		for _, c := range cases {
			if err := s.measure(ctx, c, round, dir, results); ctx.Err() != nil {
				return errors.Join(errors.New("interrupted"), os.RemoveAll(dir))
			} else if err != nil {
				return fmt.Errorf("%w\nthe logs are in %s", err, dir)
			}
		}
	}
	return errors.Join(s.show(ctx, results), os.RemoveAll(dir))
}

// measure runs a case for the chosen systems, and appends each figure to results["CASE/FIGURE/SYSTEM"].
func (s *settings) measure(ctx context.Context, c benchCase, round int, dir string, results map[string][]float64) error {
	measured, errs := make([]map[string]float64, len(systems)), make([]error, len(systems))
	var all sync.WaitGroup
	for i, sys := range systems {
		name := c.name + " " + sys.name
		if !c.measures(sys.name) || !s.only.MatchString(name) {
			continue
		}
		all.Go(func() {
			own := filepath.Join(dir, fmt.Sprintf("%s-%d-%d", strings.ReplaceAll(c.name, "/", "-"), i, round))
			err := os.Mkdir(own, 0o700)
			if err == nil {
				err = netlab.Sandbox(ctx, &measured[i], sandboxed, c.name, sys.name, strconv.Itoa(round), own)
			}
			if err != nil {
				errs[i] = fmt.Errorf("%s: %w", name, err)
				return
			}
			fmt.Fprintf(os.Stderr, "%d/%d  %s\n", round+1, s.rounds, name)
		})
		if c.alone {
			all.Wait()
		}
	}
	all.Wait()
	for i, sys := range systems {
		for figure, v := range measured[i] {
			key := c.name + "/" + figure + "/" + sys.name
			results[key] = append(results[key], v)
		}
	}
	return errors.Join(errs...)
}

func (s *settings) show(ctx context.Context, results map[string][]float64) error {
	all := tables(results)
	if len(all) == 0 {
		return fmt.Errorf("-only %q matches no case and system", s.only)
	}
	if s.json {
		return writeJSON(ctx, results)
	}
	for _, t := range all {
		if err := t.Text(os.Stdout); err != nil {
			return err
		}
	}
	return nil
}

const printVersions = `ssh=$(ssh -V 2>&1); nebula=$(nebula -version); linux=$(uname -r)
printf '%s\nnebula %s\nLinux %s' "${ssh%% *}" "${nebula##* }" "${linux%%-*}"`

func findVersions(ctx context.Context) ([]string, error) {
	out, err := exec.CommandContext(ctx, "bash", "-ec", printVersions).Output()
	if err != nil {
		return nil, fmt.Errorf("find the versions of ssh and nebula, which must be installed: %w", err)
	}
	return strings.Split(string(out), "\n"), nil
}

func writeJSON(ctx context.Context, results map[string][]float64) error {
	versions, err := findVersions(ctx)
	if err != nil {
		return err
	}
	run, err := report.New()
	if err != nil {
		return err
	}
	run.Versions, run.Results = versions, byRound(results)
	return run.JSON(os.Stdout, nil)
}

// byRound returns a Result for each case, system and round.
func byRound(results map[string][]float64) (all []report.Result) {
	for _, c := range cases {
		for _, sys := range systems {
			first := len(all)
			for _, f := range figures {
				for round, v := range results[c.name+"/"+f+"/"+sys.name] {
					if first+round == len(all) {
						all = append(all, report.Result{System: sys.name, Case: report.Link + c.name, Round: round, Values: load.Values{}})
					}
					all[first+round].Values[metrics[f]] = v
				}
			}
		}
	}
	return all
}

// tables has a table for each figure, with the cases that have measured it.
func tables(results map[string][]float64) (all []report.Table) {
	for _, f := range figures {
		t := report.Table{Section: "Emulated links", Title: f, Head: []string{"case"}}
		for _, sys := range systems {
			t.Head = append(t.Head, sys.name)
		}
		for _, c := range cases {
			row, measured := []string{c.name}, false
			for _, sys := range systems {
				v := results[c.name+"/"+f+"/"+sys.name]
				row, measured = append(row, cell(v)), measured || len(v) > 0
			}
			if measured {
				t.Rows = append(t.Rows, row)
			}
		}
		if len(t.Rows) > 0 {
			all = append(all, t)
		}
	}
	return all
}

func cell(values []float64) string {
	m, ok := report.Median(slices.Clone(values)) // byRound needs their order
	if !ok {
		return "-"
	}
	return report.Short(m)
}
