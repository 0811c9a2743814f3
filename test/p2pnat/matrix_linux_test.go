package p2pnat

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"kith/internal/netlab"
	"kith/internal/proctest"
	"kith/internal/tier"
	"kith/test/internal/fixture"
)

var (
	wholeMatrix = flag.Bool("matrix", false, "run all scenarios of TestMatrix")
	otherKith   = flag.String("kith", "", "the absolute path of the command for TestMatrix, instead of a new build")
)

// usualScenario runs without -matrix. It is the shortest, and keeps the harness working.
const usualScenario = "closed-output"

// maxAge is how old updates may be under any load. Those that queue are about 10 s old; bench has the exact figure.
const maxAge = 5 * time.Second

func init() {
	roles["trial"] = func(args []string) { runTrial(args[0], args[1], args[2]) }
	roles["service"] = func(args []string) { must(serveInGo(args[0])) }
}

// A variant is one way to run the service.
type variant struct {
	Name         string
	Command, Env []string
}

// variants returns the control first.
func variants(t *testing.T) []variant {
	self, err := os.Executable()
	check(t, err)
	kith := *otherKith
	if kith == "" {
		kith = proctest.Kith(t)
	}
	all := []variant{{Name: "go", Command: []string{self, "service", serviceConfig}}}
	for _, place := range []string{"plain", "pid"} {
		all = append(all, variant{
			Name: "kith-" + place, Command: []string{kith, "run", "--allow-files", ".", "../service.js", serviceConfig, place},
		}, variant{
			Name: "node-" + place, Command: []string{"node", "--require", "kith-p2p/register", "../service.js", serviceConfig, place},
			Env: []string{"KITH_BINARY=" + kith, "SERVICE_RUNTIME=node"},
		})
	}
	return all
}

func TestMatrix(t *testing.T) {
	tier.Integration(t)
	for _, tool := range []string{"node", "ip"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("SKIP %s: no tool", tool)
		}
	}
	if os.Getuid() != 0 {
		t.Skip("SKIP root: no tool")
	}
	root, all := fixture.Programs(t), variants(t)
	for _, s := range scenarios {
		if *wholeMatrix || s.name == usualScenario {
			t.Run(s.name, func(t *testing.T) { s.compare(t, root, all) })
		}
	}
}

// compare runs all variants at the same time, so that a busy machine also slows the control.
func (s *scenario) compare(t *testing.T, root string, all []variant) {
	results, errs := make([]result, len(all)), make([]error, len(all))
	dir := func(v variant) string { return filepath.Join(root, s.name+"-"+v.Name) }
	var trials sync.WaitGroup
	for i, v := range all {
		fixture.Certificates(t, dir(v), "caller", "witness", "device", "service")
		text, err := json.Marshal(v)
		check(t, err)
		trials.Go(func() { errs[i] = netlab.Sandbox(t.Context(), &results[i], "trial", dir(v), s.name, string(text)) })
	}
	trials.Wait()
	for i, v := range all {
		t.Run(v.Name, func(t *testing.T) {
			check(t, errs[i])
			r := &results[i]
			t.Logf("failed calls: %v; lost events: %d; unconfirmed: %d; age of updates: %v", r.Failures, r.Lost, r.Unconfirmed, r.Age)
			if faults := s.judge(r, &results[0]); len(faults) > 0 {
				output := strings.ReplaceAll(readText(filepath.Join(dir(v), "output")), "~\n", "")
				t.Errorf("%s\noutput:\n%.2000s", strings.Join(faults, "\n"), strings.ReplaceAll(output, "~", ""))
			}
		})
	}
}

// judge lists the broken rules, and the ways in which callers have fared worse than with the control.
func (s *scenario) judge(r, control *result) []string {
	faults := r.Broken
	if r.Age > maxAge {
		faults = append(faults, fmt.Sprintf("updates are %v old, want at most %v", r.Age, maxAge))
	}
	if r.Lost > control.Lost+s.slack {
		faults = append(faults, fmt.Sprintf("%d events are lost, and %d with Go", r.Lost, control.Lost))
	}
	for name, codes := range r.Failures {
		if name == s.shed || (name == "updates" && s.slack > 0) {
			continue
		}
		if inGo := control.Failures[name]; sum(codes) > sum(inGo)+s.slack {
			faults = append(faults, fmt.Sprintf("calls to %s fail with %v, and with %v in Go", name, codes, inGo))
		}
	}
	return faults
}

func sum(counts map[string]int) (total int) {
	for _, n := range counts {
		total += n
	}
	return total
}
