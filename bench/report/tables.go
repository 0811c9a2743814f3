package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"kith/bench/load"
	"kith/bench/members"
	"kith/bench/weight"
)

// NodeJS is the case that node/bench.js measures.
const NodeJS = "node/echo/64B/64"

const (
	idle   = "rlpx/idle"
	newVM  = "script/vm"
	oneVM  = "script/vms/1"
	twoVMs = "script/vms/2"
)

func matching(prefixes ...string) func(name string) bool {
	return func(name string) bool {
		return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(name, p) })
	}
}

// Tables returns the tables that have results, in the order of the page.
func (r *Report) Tables() []Table {
	echo, sends := matching("echo/"), matching("oneway/")
	all := []Table{
		r.grid("Requests", "CPU µs (requests/s)", "", echo, r.costAndRate),
		r.grid("Requests", "Latency in µs: p50/p99", "", echo, func(t Term) string {
			return r.cell(t, load.P50) + "/" + r.cell(t, load.P99)
		}),
		r.grid("Requests", "Allocations", "", echo, func(t Term) string { return r.cell(t, load.Allocs) }),
		r.grid("Requests", "Server in a process of its own: CPU µs (requests/s), p50/p99 in µs", "", matching("2p/echo/"), func(t Term) string {
			return r.costAndRate(t) + ", " + r.cell(t, load.P50) + "/" + r.cell(t, load.P99)
		}),
		r.list("Requests", "Small requests beside bulk data", "64 B requests, before and while four streams carry replies of 1 MiB.",
			matching("mixed/"), load.IdleP50, load.IdleP99, load.P50, load.P99, load.Bulk),
		r.grid("Connections", "MB/s (CPU µs for 128 KiB)", "256 MiB on 1 or 16 connections, and once with a round trip of 50 ms.", matching("conn/bulk/"), func(t Term) string {
			return r.cell(t, load.Bulk) + " (" + r.cell(t, load.CPU) + ")"
		}),
		r.grid("Connections", "Round trips: p50 µs (CPU µs)", "", matching("conn/echo/"), func(t Term) string {
			return r.cell(t, load.P50) + " (" + r.cell(t, load.CPU) + ")"
		}),
		r.list("Connections", "Round trips beside a full connection", "", matching("conn/mixed/"), load.P50, load.P99, load.Bulk),
		r.list("Connections", "Memory of each of 10,000 idle connections", "", matching("conn/idle"), load.Memory),
		r.grid("One way", "Messages/s (CPU µs)", "Each message is a call of a handler.", sends, func(t Term) string {
			return r.cell(t, load.Rate) + " (" + r.cell(t, load.CPU) + ")"
		}),
		r.grid("Datagrams", "Datagrams delivered per second (loss)", "`blast`: as fast as possible; `flightN`: at most N in flight.", func(name string) bool {
			return strings.HasPrefix(name, "datagram/") && !strings.HasSuffix(name, "/best") && !strings.HasSuffix(name, "/kept")
		}, r.rateAndLoss),
		r.grid("Open networks", "Messages over RLPx: CPU µs (messages/s), allocations", "`decoded`: a list of a number and the payload, through Send and Decode.",
			matching("rlpx/oneway/", "rlpx/decoded/"), func(t Term) string {
				return r.costAndRate(t) + ", " + r.cell(t, load.Allocs)
			}),
		r.list("Open networks", "Round trips", "", matching("rlpx/echo/"), load.CPU, load.P50, load.P99),
		r.list("Open networks", "Memory of an idle connection", "One end, with one protocol that waits for a message.", matching(idle), load.Heap, load.Stack, load.Goroutines),
		r.workTable(),
		r.list("Members", "Time until all members know, in virtual seconds", "On a local network with delays of 0.1 to 0.5 ms; `loss20` loses 20 % of the packets. Bytes include headers, but no TCP acknowledgements.",
			matching("members/"), members.JoinHalf, members.JoinAll, members.Death, members.Line, members.Idle),
		r.grid("Topics", "CPU µs for each delivery", "A case is SIZExBURST/SUBSCRIBERS.", matching("topic/64"), func(t Term) string { return r.cell(t, load.CPU) }),
		r.list("Topics", "Delivery on virtual time", "Copies and bytes are for each delivery.",
			matching("topic/spread/"), load.Delivered, load.Disorder, load.Copies, load.Sent, load.Delay50, load.Delay99),
		r.list("Scripts", "Requests to a handler", "", matching("script/echo/"), load.CPU, load.Rate, load.P50, load.P99, load.Allocs),
		r.list("Scripts", "Handler calls without a network", "`call` is a call of an empty function. `kith go` shows the cost of measuring.",
			matching("script/handler/", "script/call/"), load.PerCPU, load.CPU, load.Allocs),
		r.list("Scripts", "Starting a VM", "", func(name string) bool { return name == newVM }, load.CPU, load.Memory, load.Engine, load.Allocs),
		r.list("Scripts", "One VM and two at the same time", "The handlers read each byte of their message.", matching(oneVM, twoVMs), load.CPU, load.Rate),
		r.list("Node.js", "", "", matching(NodeJS), load.Rate, load.CPU),
		r.list("Program sizes", "", "Stripped binaries of small programs, without cgo. Packages exclude the standard library and the program.",
			matching(weight.Case), weight.MB, weight.Packages, weight.Others, weight.Modules),
	}
	return slices.DeleteFunc(all, func(t Table) bool { return len(t.Rows) == 0 })
}

// heads are the columns of lists. Other metrics are their own heads.
var heads = map[load.Metric]string{
	load.CPU:         "CPU µs",
	load.Rate:        "per second",
	load.Allocs:      "allocations",
	load.P50:         "p50 µs",
	load.P99:         "p99 µs",
	load.IdleP50:     "p50 before",
	load.IdleP99:     "p99 before",
	load.Bulk:        "bulk MB/s",
	load.PerCPU:      "per second of CPU",
	load.Memory:      "bytes",
	load.Engine:      "bytes of the engine",
	load.Heap:        "heap bytes",
	load.Stack:       "stack bytes",
	load.Delivered:   "delivered %",
	load.Disorder:    "out of order %",
	load.Sent:        "bytes",
	load.Delay50:     "p50 ms",
	load.Delay99:     "p99 ms",
	members.JoinHalf: "join, half",
	members.JoinAll:  "join, all",
	members.Death:    "failure",
	members.Line:     "200 joins in turn",
	members.Idle:     "idle bytes/s per node",
	weight.MB:        "MB",
	weight.Others:    "from other modules",
}

// exact metrics are shown with all digits.
var exact = []load.Metric{
	load.Memory, load.Engine, load.Heap, load.Stack, load.Goroutines,
	members.Idle, weight.Packages, weight.Others, weight.Modules,
}

// list has a row for each case and system, and a column for each metric. It omits the column of
// cases if there is only one.
func (r *Report) list(section, title, note string, match func(string) bool, metrics ...load.Metric) Table {
	t := Table{Section: section, Title: title, Note: note, Head: []string{"case", "system"}}
	for _, m := range metrics {
		t.Head = append(t.Head, cmp.Or(heads[m], string(m)))
	}
	cases := r.cases(match)
	for _, c := range cases {
		for _, s := range r.systems(match) {
			row := []string{c, s}
			for _, m := range metrics {
				row = append(row, r.cell(Term{System: s, Case: c}, m))
			}
			if !blank(row[2:]) {
				t.Rows = append(t.Rows, row)
			}
		}
	}
	if len(cases) == 1 {
		t.Head = t.Head[1:]
		for i := range t.Rows {
			t.Rows[i] = t.Rows[i][1:]
		}
	}
	return t
}

// grid has a row for each case and a column for each system, except empty ones.
func (r *Report) grid(section, title, note string, match func(string) bool, cell func(Term) string) Table {
	t := Table{Section: section, Title: title, Note: note, Head: []string{"case"}}
	names := r.cases(match)
	rows := make([][]string, len(names))
	for _, s := range r.systems(match) {
		column := make([]string, len(names))
		for i, c := range names {
			column[i] = withoutBlanks(cell(Term{System: s, Case: c}))
		}
		if !blank(column) {
			t.Head = append(t.Head, s)
			for i, text := range column {
				rows[i] = append(rows[i], text)
			}
		}
	}
	for i, row := range rows {
		if !blank(row) {
			t.Rows = append(t.Rows, append([]string{names[i]}, row...))
		}
	}
	return t
}

// workTable shows operations that need no network. The benchmarks of several packages make up the
// column of Kith.
func (r *Report) workTable() Table {
	t := Table{
		Section: "Open networks", Title: "Operations: CPU µs (allocations)",
		Note: fmt.Sprintf("A handshake is both ends of it, in memory. `table` looks up or updates one of %d nodes that were added.", load.TableNodes),
		Head: []string{"case", "kith", "geth", "geth cgo"},
	}
	for _, c := range r.cases(matching("rlpx/handshake", "rlp/", "discv")) {
		row := []string{c}
		for _, systems := range [][]string{{kithRLPx, discv4, discv5, table}, {geth}, {"geth cgo"}} {
			text := "-"
			for _, s := range systems {
				term := Term{System: s, Case: c}
				if got := withoutBlanks(r.cell(term, load.CPU) + " (" + r.cell(term, load.Allocs) + ")"); got != "-" {
					text = got
				}
			}
			row = append(row, text)
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}

func blank(cells []string) bool {
	return !slices.ContainsFunc(cells, func(c string) bool { return c != "-" })
}

// withoutBlanks returns "-" for a cell without any measured value.
func withoutBlanks(cell string) string {
	if strings.Trim(cell, "-()/, %") == "" {
		return "-"
	}
	return cell
}

func (r *Report) cell(t Term, m load.Metric) string {
	t.Metric = m
	v, ok := r.Median(t)
	switch {
	case !ok:
		return "-"
	case slices.Contains(exact, m):
		return fmt.Sprintf("%.0f", v)
	}
	return Short(v)
}

func (r *Report) costAndRate(t Term) string {
	return r.cell(t, load.CPU) + " (" + r.cell(t, load.Rate) + ")"
}

func (r *Report) rateAndLoss(t Term) string {
	t.Metric = load.Loss
	loss, ok := r.Median(t)
	if !ok {
		return "-"
	}
	return fmt.Sprintf("%s (%s %%)", r.cell(t, load.Rate), digits(100*loss))
}

// FindingsTable shows the findings for a terminal.
func FindingsTable(findings []Finding) Table {
	t := Table{Section: "Targets", Title: "case, system, metric / divisor", Head: []string{"target", "measured", ""}}
	for _, f := range findings {
		t.Rows = append(t.Rows, []string{f.String(), f.measured(), f.State})
	}
	return t
}
