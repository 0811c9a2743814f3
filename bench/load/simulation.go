package load

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"sync"
)

// A Simulation is a Runner for a system on virtual time. That is only available in tests
// (testing/synctest), so it runs the test TestMeasure of a package, with the flags -system and -case.
// The test parses the second with [Case.Set], and passes its results to [PrintValues].
type Simulation struct {
	system string
	kind   Kind
	build  func() (file string, err error)
	did    map[string]bool
}

// Simulations returns a Runner for each system of the package in dir, which measures the cases of one
// kind. The tests are built in tmp on first use.
func Simulations(kind Kind, dir, tmp string, systems ...string) (all []Runner) {
	build := sync.OnceValues(func() (string, error) {
		file := filepath.Join(tmp, filepath.Base(dir)+".test")
		if out, err := exec.Command("go", "test", "-C", dir, "-vet=off", "-c", "-o", file).CombinedOutput(); err != nil {
			return "", fmt.Errorf("load: build the tests in %s: %w: %s", dir, err, out)
		}
		return file, nil
	})
	for _, name := range systems {
		all = append(all, &Simulation{name, kind, build, map[string]bool{}})
	}
	return all
}

// Name implements Runner.
func (s *Simulation) Name() string { return s.system }

// Close does nothing.
func (s *Simulation) Close() error { return nil }

// Measure runs each case only once, in its own process, because the result does not depend on the
// machine.
func (s *Simulation) Measure(ctx context.Context, c Case, _ Span) (Values, error) {
	if c.Kind != s.kind || s.did[c.Name()] {
		return nil, ErrUnsupported
	}
	s.did[c.Name()] = true
	file, err := s.build()
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(c)
	if err != nil {
		return nil, err
	}
	// With one thread, no time is spent on waking others, which is a quarter of it with two.
	out, err := exec.CommandContext(ctx, file, "-test.run=^TestMeasure$", "-test.cpu=1", "-system="+s.system, "-case="+string(text)).CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("load: simulate %s: %w: %s", s.system, err, bytes.TrimSpace(out))
	}
	for line := range bytes.Lines(out) {
		if text, ok := bytes.CutPrefix(line, []byte(valuesMark)); ok {
			var values Values
			err := json.Unmarshal(text, &values)
			return values, err
		}
	}
	return nil, fmt.Errorf("load: simulate %s: no values in %.200q", s.system, out)
}

// Set changes the fields that a JSON object names. It is meant for flag.Func.
func (c *Case) Set(text string) error { return json.Unmarshal([]byte(text), c) }

// valuesMark begins the output line with the results.
const valuesMark = "values "

// PrintValues passes the results of a test to its Simulation.
func PrintValues(v Values) error {
	text, err := json.Marshal(v)
	if err == nil {
		_, err = fmt.Printf("%s%s\n", valuesMark, text)
	}
	return err
}
