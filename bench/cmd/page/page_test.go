package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kith/bench/load"
	"kith/bench/report"
)

// publishRates publishes a run of one case in a copy of the results, and returns the root of the copy.
func publishRates(t *testing.T, kith, grpc float64) (root string, err error) {
	t.Helper()
	root = t.TempDir()
	run := report.Report{Command: "go run ./cmd/bench", Date: "2026-01-02", Results: []report.Result{
		{System: "kith", Case: report.ServiceEcho, Values: load.Values{load.Rate: kith, load.CPU: 1}},
		{System: "arpc", Case: report.ServiceEcho, Values: load.Values{load.Rate: 2 * grpc, load.CPU: 2}},
		{System: "grpc", Case: report.ServiceEcho, Values: load.Values{load.Rate: grpc, load.CPU: 4}},
	}}
	var b bytes.Buffer
	if err := run.JSON(&b, nil); err != nil {
		t.Fatal(err)
	}
	for name, data := range map[string][]byte{
		"run.json":         b.Bytes(),
		"README.md":        []byte(read(t, "../../..", "README.md")),
		report.ArchiveFile: []byte(read(t, "../../..", report.ArchiveFile)),
	} {
		if err := write(root, name, data); err != nil {
			t.Fatal(err)
		}
	}
	return root, publish(root, []string{filepath.Join(root, "run.json")}, "A remark.")
}

func read(t *testing.T, root, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(root, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func TestPublish(t *testing.T) {
	root, err := publishRates(t, 98_700_000, 1000)
	if err != nil {
		t.Fatal(err)
	}
	if page := read(t, root, "docs/BENCHMARKS.md"); !strings.Contains(page, "98,700,000") {
		t.Errorf("the page lacks the new figure:\n%s", page)
	}
	if !strings.Contains(read(t, root, "bench/RESULTS.md"), "A remark.") {
		t.Error("the full results lack the note")
	}
}

func TestPublish_KeepsResultsThatContradictTheText(t *testing.T) {
	root, err := publishRates(t, 1, 1000)
	if saved := strings.Contains(read(t, root, report.ArchiveFile), "A remark."); err == nil || !saved {
		t.Errorf("publish = %v and saved = %v, want an error and saved results", err, saved)
	}
}
