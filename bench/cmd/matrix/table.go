//go:build linux

package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"kith/bench/load"
	"kith/bench/report"
)

// targets returns the bounds of the ratios, for the usual sizes.
func targets() (all []report.Target) {
	add := func(most float64, cells, systems, peer string) {
		for name := range strings.FieldsSeq(cells) {
			for system := range strings.FieldsSeq(systems) {
				all = append(all, report.Target{Of: cpuOf(name, system), Per: cpuOf(name, peer), Most: most})
			}
		}
	}
	add(2.5, "send/300B/1 publish/300B/1 sendall/300B/1", "run p2pnat node", "nats.js")
	add(2.2, "send/300B/burst", "run", "nats.js")
	add(1.5, "key/200000B/1 all/200000B/1", "p2pnat node", "nats.js")
	add(2, "send/7000B/1 publish/7000B/1", "p2pnat node", "nats.js")
	add(6, "write/300B/1", "run p2pnat node", "node:tls")
	add(0.8, "lines/90B/raw", "command", "nats")
	add(1, "lines/7000B/raw lines/200000B/raw", "command", "nats")
	add(1.5, "lines/300B/json", "command", "nats")
	add(0.9, "encode/200000B/structs encode/200000B/hashes encode/200000B/text", "rlpx", "geth")
	return all
}

func cpuOf(name, system string) report.Term {
	return report.Term{System: system, Case: name, Metric: load.CPU}
}

// show prints the results. It returns an error if a run has failed or has lost messages, or if -check is set
// and a target is missed.
func (s *settings) show(run *report.Report) error {
	findings := report.Measured(run.Check(targets()))
	var err error
	switch {
	case s.json:
		err = run.JSON(os.Stdout, targets())
	case len(findings) > 0:
		err = errors.Join(s.table(run).Text(os.Stdout), report.FindingsTable(findings).Text(os.Stdout))
	default:
		err = s.table(run).Text(os.Stdout)
	}
	for _, r := range s.rows {
		err = errors.Join(err, r.checkLosses(run, r.kith), r.checkLosses(run, r.peer))
	}
	return errors.Join(err, run.Verdict(findings, s.check))
}

// losses returns the sums over all rounds.
func (r row) losses(run *report.Report, system string) (missing, all float64) {
	for _, result := range run.Results {
		if result.Case == r.cell.String() && result.System == system {
			missing += result.Values[lost]
			all += result.Values[sent]
		}
	}
	return missing, all
}

func (r row) checkLosses(run *report.Report, system string) error {
	missing, all := r.losses(run, system)
	if missing == 0 || (r.op == "unreliable" && missing < all/2) {
		return nil
	}
	return fmt.Errorf("%s %s: %.0f of %.0f messages did not arrive", r.cell, system, missing, all)
}

// table has a line for each row and version, worst first. A failure is worse than any ratio.
func (s *settings) table(run *report.Report) report.Table {
	type line struct {
		ratio float64
		cells []string
	}
	var lines []line
	for _, r := range s.rows {
		for _, v := range r.among(s.versions()) {
			ratio, cells := s.line(run, r, v.system(r.kith))
			lines = append(lines, line{ratio, cells})
		}
	}
	slices.SortStableFunc(lines, func(a, b line) int { return cmp.Compare(b.ratio, a.ratio) })
	t := report.Table{Section: "Matrix", Title: "medians, divided by those of the peer"}
	t.Head = []string{"cell", "interface", "peer", "CPU", "elapsed", "µs", "peer's µs", "lost"}
	if s.base.checkout != "" {
		t.Head = append(t.Head, "CPU / base")
	}
	for _, l := range lines {
		t.Rows = append(t.Rows, l.cells)
	}
	return t
}

func (s *settings) line(run *report.Report, r row, system string) (ratio float64, cells []string) {
	name := r.cell.String()
	own, peer := cpuOf(name, system), cpuOf(name, r.peer)
	ratio, ok := run.Ratio(own, peer)
	if !ok {
		return report.Never, []string{name, system, r.peer, "failed", "-", "-", "-", "-"}
	}
	format := func(v float64, ok bool) string {
		if !ok {
			return "-"
		}
		return report.Short(v)
	}
	rate := func(system string) report.Term { return report.Term{System: system, Case: name, Metric: load.Rate} }
	cells = []string{
		name, system, r.peer, report.Short(ratio), format(run.Ratio(rate(r.peer), rate(system))),
		format(run.Median(own)), format(run.Median(peer)), "-",
	}
	if missing, all := r.losses(run, system); missing > 0 {
		cells[len(cells)-1] = fmt.Sprintf("%.0f of %.0f", missing, all)
	}
	if s.base.checkout != "" {
		cells = append(cells, format(run.Ratio(own, cpuOf(name, s.base.system(r.kith)))))
	}
	return ratio, cells
}
