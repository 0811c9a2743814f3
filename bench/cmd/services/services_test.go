//go:build linux

package main

import (
	"context"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/bench/load"
	"kith/bench/report"
	"kith/internal/tier"
	"kith/port"
)

func TestMain(m *testing.M) {
	runIfChild()
	os.Exit(m.Run())
}

// simulate measures a case on virtual time, with direct calls of its handler. More than limit simultaneous
// calls are rejected.
func simulate(t *testing.T, c benchCase, limit int) load.Values {
	e := &end{benchCase: c, meter: new(meter)}
	if c.overload > 0 {
		e.handler.pool = make(chan struct{}, cap(c.handler.pool)) // belongs to the bubble
		e.Server.Capacity = e.handler.capacity()
	}
	admitted := make(chan struct{}, limit)
	direct := func(ctx context.Context, data []byte) ([]byte, error) {
		select {
		case admitted <- struct{}{}:
			defer func() { <-admitted }()
			return e.handler.serve(ctx, data)
		default:
			return nil, port.ErrBusy
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), c.warm+c.time)
	defer cancel()
	measured := make(chan sample)
	time.AfterFunc(c.warm, func() {
		s, _ := e.meter.measure(c.time)
		measured <- s
	})
	e.generate(ctx, []call{direct})
	values, err := c.values(<-measured, sample{}, e.Server.Capacity)
	if err != nil {
		t.Fatal(err)
	}
	return values
}

func TestCases_MatchTheory(t *testing.T) {
	const unlimited = 1 << 20
	for _, test := range []struct {
		name  string
		limit int
		want  load.Values
	}{
		{report.ServiceBurst, unlimited, load.Values{load.P50: 1000, load.Rate: 2000}},
		{report.ServiceSlow, unlimited, load.Values{load.P50: 200_000, load.Rate: 5000}},
		{report.ServiceRate, unlimited, load.Values{load.Rate: 1000}},
		{"overload/pool/1.2", unlimited, load.Values{report.Capacity: 1000, report.Goodput: 0, report.Failed: 100}},
		{"overload/pool/2", 40, load.Values{report.Goodput: 100, report.Rejected: 50, report.Failed: 0}},
	} {
		synctest.Test(t, func(t *testing.T) {
			got := simulate(t, caseNamed(test.name), test.limit)
			for m, want := range test.want {
				if math.Abs(got[m]-want) > max(3, 0.05*want) {
					t.Errorf("%s: %s = %v, want about %v", test.name, m, got[m], want)
				}
			}
		})
	}
}

func TestAwaitProblem(t *testing.T) {
	for after, want := range map[time.Duration]float64{3 * time.Second: 3, time.Minute: report.Never} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			e := &end{benchCase: benchCase{overload: 2}, overloaded: func() bool { return time.Since(start) >= after }}
			if got := e.awaitProblem(start); got != want {
				t.Errorf("awaitProblem with a problem after %v = %v, want %v", after, got, want)
			}
		})
	}
}

func TestGroups_CoverTargetsAndPage(t *testing.T) {
	run := new(report.Report)
	for _, g := range groups {
		for _, c := range g.cases {
			for i, system := range g.systems {
				s := sample{Succeeded: 1, Bytes: 1, Cores: float64(1 + i), P50: ms, Noticed: 1}
				if c.name == report.ServiceRate {
					s.Cores = 1 // the page claims a tie
				}
				server := s
				if system == "kith" && (c.name == report.ServiceEcho || c.overload > 0) {
					s.Succeeded = 4 // the page claims a lead in these cases
				}
				run.Results = append(run.Results, report.Result{System: system, Case: c.name, Values: get(c.values(s, server, 1))})
			}
		}
	}
	for _, f := range run.Check(report.ServiceTargets()) {
		if f.State == report.NotMeasured {
			t.Errorf("no case measures %v", f.Target)
		}
	}
	archive := get(report.ReadArchive("../../../" + report.ArchiveFile))
	files, err := get(archive.Add(run)).Files()
	if n := strings.Count(string(files["bench/RESULTS.md"]), "\n## Services"); err != nil || n != 4 {
		t.Errorf("Files = %v, and the page has %d sections on services, want 4", err, n)
	}
}

// Every system carries data between real processes, in each way that a case needs.
func TestMeasure(t *testing.T) {
	tier.Integration(t)
	for _, g := range groups {
		if g.cases[0].overload > 0 {
			continue // these take long, and use the same requests as the first group
		}
		c := load.Case{Work: g.cases[0].name}
		for _, system := range g.systems {
			dir := t.TempDir()
			values, err := measureLongEnough(t, runner{system, dir}, c)
			profiles := get(filepath.Glob(dir + "/*.pprof"))
			if err != nil || values[load.CPU] <= 0 || len(profiles) != 2 {
				t.Errorf("%s %s: Measure = %v, %v with the profiles %v, want a CPU time and two profiles", c.Work, system, values, err, profiles)
			}
		}
	}
}

// measureLongEnough raises the time until an operation fits into it. A large reply on a long link takes seconds.
func measureLongEnough(t *testing.T, r runner, c load.Case) (values load.Values, err error) {
	for _, d := range []time.Duration{time.Second, 8 * time.Second, time.Minute} {
		values, err = r.Measure(t.Context(), c, load.Span{Warm: ms, Time: d})
		if err == nil || !strings.Contains(err.Error(), "raise -time") { // the error comes from another process
			break
		}
	}
	return values, err
}
