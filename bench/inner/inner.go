// Package inner measures internal packages of Kith with their own benchmarks.
//
// A [Runner] builds the tests of one of the [Packages] and runs one benchmark for each case. It
// takes the metrics from the output or, if that contains no CPU time, the CPU time of the process
// divided by the number of iterations.
package inner

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"kith/bench/load"
)

// A Package is a package with benchmarks.
type Package struct {
	// Name is the column in the tables.
	Name string
	// Path is relative to Kith's module.
	Path string
	// Cases maps the name of a case to the -bench flag for its benchmark.
	Cases map[string]string
}

// Packages returns all measured packages.
func Packages() []Package {
	return []Package{
		{"binding", "./script/internal/js", map[string]string{
			"script/vm": "^BenchmarkNew$",
		}},
		{"host", "./script/internal/host", map[string]string{
			"script/vm": "^BenchmarkNew$",
		}},
		{"discv4", "./discover/internal/v4", map[string]string{
			load.EncodePing4:     "^BenchmarkEncode$/^ping$",
			load.DecodePing4:     "^BenchmarkDecode$/^ping$",
			load.EncodeNeighbors: "^BenchmarkEncode$/^neighbors$",
			load.DecodeNeighbors: "^BenchmarkDecode$/^neighbors$",
		}},
		{"discv5", "./discover/internal/v5", map[string]string{
			load.EncodePing: "^BenchmarkEncode$",
			load.DecodePing: "^BenchmarkDecode$",
			load.Meeting:    "^BenchmarkHandshake$",
		}},
		{"table", "./discover/internal/table", map[string]string{
			load.GetNode:  "^BenchmarkTable$/^get$",
			load.HearNode: "^BenchmarkTable$/^hear$",
		}},
	}
}

// A Runner is a load.Runner for a Package.
type Runner struct {
	Package
	build func() (file string, err error)
	dir   string
}

// New returns a Runner. Module is the directory of Kith's module. The tests are built in tmp on
// first use.
func New(p Package, module, tmp string) *Runner {
	r := &Runner{Package: p, dir: filepath.Join(module, p.Path)}
	r.build = sync.OnceValues(func() (string, error) {
		file := filepath.Join(tmp, p.Name+".test")
		if out, err := exec.Command("go", "test", "-C", module, "-c", "-o", file, p.Path).CombinedOutput(); err != nil {
			return "", fmt.Errorf("inner: build the tests of %s: %w: %s", p.Path, err, out)
		}
		return file, nil
	})
	return r
}

// Name implements load.Runner.
func (r *Runner) Name() string { return r.Package.Name }

// Close does nothing.
func (r *Runner) Close() error { return nil }

// vms is how many VMs the benchmark starts, so many that the start of the process does not matter.
const vms = "300x"

// Measure runs the benchmark of the case, or returns load.ErrUnsupported if there is none.
func (r *Runner) Measure(ctx context.Context, c load.Case, span load.Span) (load.Values, error) {
	bench, ok := r.Cases[c.Name()]
	if !ok {
		return nil, load.ErrUnsupported
	}
	file, err := r.build()
	if err != nil {
		return nil, err
	}
	most := span.Time.String()
	if c.Kind == load.NewVM {
		most = vms
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, file, "-test.run=^$", "-test.bench="+bench, "-test.benchmem", "-test.benchtime="+most)
	cmd.Dir = r.dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("inner: %s of %s: %w: %s", bench, r.Path, err, bytes.TrimSpace(out))
	}
	spent := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	values, err := parse(string(out), spent)
	if err != nil {
		return nil, fmt.Errorf("inner: %s of %s: %w", bench, r.Path, err)
	}
	return values, nil
}

// parse parses the output of one benchmark, whose process has used the CPU time spent:
//
//	BenchmarkNew-2   300   1643589 ns/op   229720 engine-B   191 allocs/op
func parse(out string, spent time.Duration) (load.Values, error) {
	for line := range strings.Lines(out) {
		fields := strings.Fields(line)
		if len(fields) < 4 || !strings.HasPrefix(fields[0], "Benchmark") {
			continue
		}
		n, err := strconv.ParseFloat(fields[1], 64)
		if err != nil || n <= 0 {
			return nil, fmt.Errorf("invalid line %q", line)
		}
		values := load.Values{load.CPU: float64(spent.Microseconds()) / n}
		for pair := fields[2:]; len(pair) >= 2; pair = pair[2:] {
			v, err := strconv.ParseFloat(pair[0], 64)
			if err != nil {
				return nil, fmt.Errorf("invalid line %q", line)
			}
			note(values, pair[1], v)
		}
		return values, nil
	}
	return nil, fmt.Errorf("no benchmark in %q", out)
}

// note stores a value of the benchmark. It ignores unknown units.
func note(values load.Values, unit string, v float64) {
	switch unit {
	case "ns/op":
		values[load.Rate] = 1e9 / v
	case "allocs/op":
		values[load.Allocs] = v
	case "cpu-µs/vm":
		values[load.CPU] = v
	case "bytes/vm", "engine-B":
		values[load.Engine] = v
	}
}
