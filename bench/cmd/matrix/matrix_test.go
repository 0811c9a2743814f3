//go:build linux

package main

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kith/bench/load"
	"kith/bench/report"
	"kith/internal/tier"
)

// tiny runs the command in the directory of the module, with as little work as possible.
func tiny(t *testing.T, args ...string) (stdout []byte, stderr string, err error) {
	cmd := exec.CommandContext(t.Context(), "go", append([]string{"run", "./cmd/matrix", "-rounds", "1", "-time", "1ms"}, args...)...)
	var log bytes.Buffer
	cmd.Dir, cmd.Stderr = "../..", &log
	stdout, err = cmd.Output()
	return stdout, log.String(), err
}

func TestAllCells(t *testing.T) {
	tier.Integration(t)
	for _, args := range [][]string{nil, {"service/64B/1", "send/64B/burst", "publish/64B/single"}} {
		out, log, err := tiny(t, append([]string{"-json"}, args...)...)
		if err != nil {
			t.Fatalf("%v\n%s", err, log)
		}
		var run report.Report
		if err := json.Unmarshal(out, &run); err != nil {
			t.Fatal(err)
		}
		s, err := parse(args)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range s.rows {
			if _, ok := run.Ratio(cpuOf(r.cell.String(), r.kith), cpuOf(r.cell.String(), r.peer)); !ok {
				t.Errorf("%s of %s was not compared with %s", r.cell, r.kith, r.peer)
			}
		}
	}
}

// The checkout has a Python client that drops unreliable messages, and a command that skips a line and a send.
func TestLossesFail(t *testing.T) {
	tier.Integration(t)
	dir := t.TempDir()
	script := `
		go build -o "$1/real" ./cmd/kith
		cp -R python "$1"
		printf '\n\nasync def _drop(*_): pass\nPort.send = _drop\n' >>"$1/python/src/kith/__init__.py"`
	prepare := exec.CommandContext(t.Context(), "sh", "-ec", script, "sh", dir)
	prepare.Dir = "../../.."
	if out, err := prepare.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	lossy := strings.ReplaceAll("#!/bin/sh\ncase $3 in\npub) sed 2d | REAL \"$@\" ;;\nsend) ;;\n*) exec REAL \"$@\" ;;\nesac\n", "REAL", dir+"/real")
	if err := os.WriteFile(filepath.Join(dir, "kith"), []byte(lossy), 0o700); err != nil {
		t.Fatal(err)
	}
	faulty := []string{"-base", dir, "-base-kith", dir + "/kith", "-kith", dir + "/real", "-only", "python|command"}
	out, log, err := tiny(t, append(faulty, "unreliable/300B/1", "lines/90B/raw", "send/300B")...)
	if err == nil {
		t.Error("the command has succeeded")
	}
	table := strings.Join(strings.Fields(string(out)), " ")
	for _, want := range []string{"unreliable/300B/1 python base nats.js failed", "send/300B command base nats failed", " 1 of 1333 "} {
		if !strings.Contains(table, want) {
			t.Errorf("the table lacks %q:\n%s\n%s", want, out, log)
		}
	}
}

func TestTargetsHaveCells(t *testing.T) {
	s, err := parse(nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, target := range targets() {
		compares := func(r row) bool {
			return cpuOf(r.cell.String(), r.kith) == target.Of && target.Per.System == r.peer
		}
		if !slices.ContainsFunc(s.rows, compares) {
			t.Errorf("the matrix lacks %v", target)
		}
	}
}

func TestTable(t *testing.T) {
	s, err := parse([]string{"-only", "python|command", "send/1KiB/1", "unreliable/300B/1", "key/300B/1", "lines/90B/raw"})
	if err != nil {
		t.Fatal(err)
	}
	run := new(report.Report)
	for i, r := range s.rows {
		run.Results = append(run.Results, report.Result{Case: r.cell.String(), System: r.peer, Values: load.Values{load.CPU: 2}})
		if r.op != "key" {
			run.Results = append(run.Results, report.Result{Case: r.cell.String(), System: r.kith, Values: load.Values{load.CPU: float64(1 + i), lost: 1, sent: 10}})
		}
	}
	var got []string
	for _, cells := range s.table(run).Rows {
		got = append(got, cells[0]+" "+cells[3])
	}
	if want := []string{"key/300B/1 failed", "lines/90B/raw 2.00", "unreliable/300B/1 1.00", "send/1KiB/1 0.50"}; !slices.Equal(got, want) {
		t.Errorf("the table has %q, want %q", got, want)
	}
	for _, r := range s.rows {
		if err := r.checkLosses(run, r.kith); (err != nil) != (r.op == "send" || r.op == "lines") {
			t.Errorf("checkLosses(%s) = %v", r.cell, err)
		}
	}
}

func TestParse_Rejects(t *testing.T) {
	for _, args := range []string{
		"send/0B/1", "send/300/1", "send/300B/0", "echo/300B/burst", "pipe/300B/2", "encode/300B/trees", "lines", "members/1B",
		"-sizes 1,2", "-sizes 1,2,x", "-only nothing", "-only (", "-rounds 0", "-base-kith kith",
	} {
		if _, err := parse(strings.Fields(args)); err == nil {
			t.Errorf("parse(%s) has succeeded", args)
		}
	}
}
