package report

import (
	"bytes"
	"encoding/xml"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"kith/bench/conns"
	"kith/bench/load"
)

const root = "../.."

func published(t *testing.T) Archive {
	t.Helper()
	a, err := ReadArchive(filepath.Join(root, ArchiveFile))
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// rerun returns the archive with a new run of one case, in which a metric of Kith has a new value.
func rerun(t *testing.T, a Archive, name string, m load.Metric, v float64) Archive {
	t.Helper()
	run := &Report{Kith: "9.9.9", Machine: "a laptop", Command: "the rerun", Note: "It was busy."}
	for _, r := range a.runOf(name).Results {
		if r.Case != name || r.Err != "" {
			continue
		}
		if r.Values = maps.Clone(r.Values); r.System == kith {
			r.Values[m] = v
		}
		run.Results = append(run.Results, r)
	}
	next, err := a.Add(run)
	if err != nil {
		t.Fatal(err)
	}
	return next
}

func TestFiles_AreCurrent(t *testing.T) {
	files, err := published(t).Files()
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range files {
		if got, err := os.ReadFile(filepath.Join(root, name)); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s is out of date (%v); run in bench: go run ./cmd/page", name, err)
		}
		if filepath.Ext(name) == ".svg" {
			if err := xml.Unmarshal(want, new(struct{})); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
	for _, name := range []string{"docs/BENCHMARKS.md", "bench/RESULTS.md"} {
		text, _, _ := strings.Cut(string(files[name]), "\n## Routers\n")
		if names := regexp.MustCompile(`\w+/\d+(B|KiB|MiB)\S*|\w+_(us|ms|s)\b`).FindAllString(text, -1); names != nil {
			t.Errorf("%s contains the internal names %q", name, names)
		}
	}
}

func TestReadme(t *testing.T) {
	old, err := os.ReadFile(filepath.Join(root, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	a := published(t)
	if got, err := a.Readme(old); err != nil || !bytes.Equal(got, old) {
		t.Errorf("README.md is out of date (%v); run in bench: go run ./cmd/page", err)
	}
	if _, err := a.Readme([]byte("# Kith\n")); err == nil {
		t.Error("Readme accepts a page without marks")
	}
	if _, err := rerun(t, a, ServiceEcho, load.Rate, 1).Readme(old); err == nil {
		t.Error("Readme accepts results that contradict its text")
	}

	for rate, row := range map[float64]string{
		300: "| 300 | grpc-go: 456 | loses |\n", 412: "| 412 | grpc-go: 456 | tie |\n", 600: "| 600 | grpc-go: 456 | wins |\n",
	} {
		run := &Report{Machine: "another machine"}
		for system, rate := range map[string]float64{"kithgrpc": rate, "grpc-go": 456} {
			run.Results = append(run.Results, Result{System: system, Case: "stubs/unary/64B/64", Values: load.Values{load.Rate: rate}})
		}
		next, err := a.Add(run)
		if err != nil {
			t.Fatal(err)
		}
		got, err := next.Readme(old)
		if err != nil || bytes.Count(got, []byte(row)) != 1 || !bytes.Contains(got, []byte(run.Machine)) {
			t.Errorf("Readme = %v, want the row %q and the machine of the new run:\n%s", err, row, got)
		}
	}
	if got, err := rerun(t, a, "service/rate", load.CPU, 1.23).Readme(old); err != nil || !regexp.MustCompile(`\| 1.23 \|.*\| wins \|`).Match(got) {
		t.Errorf("Readme = %v, want that less CPU time wins:\n%s", err, got)
	}
}

func TestDescribeCase_KnowsAllCases(t *testing.T) {
	for _, c := range append(load.Cases(), conns.Cases()...) {
		if name := c.Name(); describeCase(name) == name || strings.HasPrefix(name, subject(name)) {
			t.Errorf("words.go lacks the description or the subject of %s", name)
		}
	}
}

// A partial run changes the conclusions and the tables, and the page names it as their source.
func TestFiles_FollowNewResults(t *testing.T) {
	a := rerun(t, published(t), ServiceEcho, load.Rate, 98_700_000)
	files, err := a.Files()
	if err != nil {
		t.Fatal(err)
	}
	summary := string(files["docs/BENCHMARKS.md"])
	if !strings.Contains(summary, "98,700,000") || !strings.Contains(summary, "version 9.9.9 on a laptop") {
		t.Errorf("the summary lacks the new figure or its version:\n%s", summary)
	}
	tables, method, _ := strings.Cut(string(files["bench/RESULTS.md"]), "\n## Method\n")
	if !strings.Contains(tables, "98,700,000") {
		t.Error("the full results lack the new figure")
	}
	const row = "| Services (64 callers, echo) | 9.9.9 on a laptop | `the rerun` It was busy. |"
	if !strings.Contains(method, row) {
		t.Errorf("the method lacks the row %s:\n%s", row, method)
	}
}

// Two versions share a table. The page names their machine once, and the version of each row.
func TestRuns_TwoVersions(t *testing.T) {
	p := new(page)
	p.section("Tunnels")
	for _, v := range [][2]string{{"a", "1.0.0"}, {"b", "2.0.0"}} {
		run := testRun(v[0], 1, kith)
		run.Kith = v[1]
		run.Machine = "a laptop"
		p.archive = append(p.archive, run)
	}
	if _, err := p.grid("a|b", load.Rate, kith); err != nil {
		t.Fatal(err)
	}
	if got, want := p.origin(), "version 1.0.0 and version 2.0.0 on a laptop"; got != want {
		t.Errorf("origin = %q, want %q", got, want)
	}
	for _, want := range []string{"| Tunnels (a) | 1.0.0 |", "| Tunnels (b) | 2.0.0 |"} {
		if got := p.runs(); !strings.Contains(got, want) {
			t.Errorf("runs = %s, want a row with %s", got, want)
		}
	}
}

func TestFiles_RejectFalseConclusion(t *testing.T) {
	_, err := rerun(t, published(t), ServiceEcho, load.Rate, 1).Files()
	if err == nil || !regexp.MustCompile(`benchmarks.md.tmpl:\d+.*must be rewritten`).MatchString(err.Error()) {
		t.Errorf("Files with a Kith that is slower than gRPC = %v, want an error that names the line", err)
	}
}

func TestFiles_RejectMissingFigure(t *testing.T) {
	if _, err := (Archive{testReport()}).Files(); err == nil || !strings.Contains(err.Error(), "has no per_s") {
		t.Errorf("Files = %v, want an error about the missing figure", err)
	}
}

func TestDraw_BarsAreProportional(t *testing.T) {
	run := new(Report)
	for system, v := range map[string]float64{"a": 25, "b": 100, "c": Never} {
		run.Results = append(run.Results, Result{System: system, Case: "x", Values: load.Values{Recovery: v}})
	}
	got, err := (&page{archive: Archive{run}}).draw(panel{"a < b", "x", Recovery, []string{"a", "b", "c"}})
	want := regexp.MustCompile(`(?s)a &lt; b.*less is better.*width="52.5".*>25<.*width="210.0".*>100<.*width="0.0".*>never<`)
	if err != nil || !want.MatchString(got) {
		t.Errorf("draw = %s, %v, want a match of %s", got, err, want)
	}
}
