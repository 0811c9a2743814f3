package report

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"kith/bench/load"
)

// A Table shows results. A cell without a measurement is "-".
type Table struct {
	Section, Title string // only for a terminal
	Head           []string
	Rows           [][]string
}

// Text writes the table for a terminal.
func (t Table) Text(w io.Writer) error {
	var b bytes.Buffer
	fmt.Fprintf(&b, "%s: %s\n", t.Section, t.Title)
	tw := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for _, row := range append([][]string{t.Head}, t.Rows...) {
		fmt.Fprintln(tw, strings.Join(row, "\t"))
	}
	_ = tw.Flush() // writing to a buffer does not fail
	b.WriteByte('\n')
	_, err := w.Write(b.Bytes())
	return err
}

// markdown formats the table for a page. The first columns hold text, and the others numbers.
func (t Table) markdown(textColumns int) string {
	line := func(cells []string) string {
		escaped := slices.Clone(cells)
		for i := range escaped {
			escaped[i] = strings.ReplaceAll(cells[i], "|", `\|`)
		}
		return "| " + strings.Join(escaped, " | ") + " |"
	}
	lines := []string{line(t.Head), strings.Repeat("|---", textColumns) + strings.Repeat("|--:", len(t.Head)-textColumns) + "|"}
	for _, row := range t.Rows {
		lines = append(lines, line(row))
	}
	return strings.Join(lines, "\n")
}

// Tables returns all results for a terminal, with the names that -only accepts. Consecutive cases
// of one subject share a table if they have the same metrics.
func (r *Report) Tables() (all []Table) {
	for _, name := range r.cases(func(string) bool { return true }) {
		measured := r.metrics(name)
		t := Table{Section: subject(name), Title: "medians", Head: []string{"case", "system"}}
		for _, m := range measured {
			t.Head = append(t.Head, string(m))
		}
		if n := len(all); n == 0 || all[n-1].Section != t.Section || !slices.Equal(all[n-1].Head, t.Head) {
			all = append(all, t)
		}
		last := &all[len(all)-1]
		for _, system := range r.systems(only(name)) {
			row := []string{name, system}
			for _, m := range measured {
				text := "-"
				if v, ok := r.Median(Term{system, name, m}); ok {
					text = Short(v)
				}
				row = append(row, text)
			}
			last.Rows = append(last.Rows, row)
		}
	}
	return all
}

func (r *Report) metrics(name string) []load.Metric {
	all := load.Values{}
	for _, res := range r.Results {
		if res.Case == name {
			maps.Copy(all, res.Values)
		}
	}
	return slices.Sorted(maps.Keys(all))
}

// Text writes all results and the findings for a terminal.
func (r *Report) Text(w io.Writer, findings []Finding) error {
	tables := r.Tables()
	if len(findings) > 0 {
		tables = append(tables, FindingsTable(findings))
	}
	for _, t := range tables {
		if err := t.Text(w); err != nil {
			return err
		}
	}
	return nil
}

// FindingsTable shows the findings for a terminal.
func FindingsTable(findings []Finding) Table {
	t := Table{Section: "Targets", Title: "case, system, metric / divisor", Head: []string{"target", "measured", ""}}
	for _, f := range findings {
		t.Rows = append(t.Rows, []string{f.String(), f.measured(), f.State})
	}
	return t
}

// number formats v for a page, with that many significant digits and with commas between thousands. It
// omits zeros at the end of a fraction.
func number(v float64, significant int) string {
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(math.Abs(v), 'e', significant-1, 64), 64) // the text is a number
	text := strconv.FormatFloat(rounded, 'f', -1, 64)
	whole, _, _ := strings.Cut(text, ".")
	for i := len(whole) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	if v < 0 {
		return "-" + text
	}
	return text
}

// Short formats a number with three digits, thousands as k and millions as M. [Never] is "never".
func Short(v float64) string {
	switch {
	case v >= Never:
		return "never"
	case v >= 1e6:
		return digits(v/1e6) + "M"
	case v >= 1e4:
		return digits(v/1e3) + "k"
	}
	return digits(v)
}

func digits(v float64) string {
	switch {
	case v >= 100:
		return fmt.Sprintf("%.0f", v)
	case v >= 10:
		return fmt.Sprintf("%.1f", v)
	case v > 0 && v < 0.1:
		return fmt.Sprintf("%.2g", v)
	}
	return fmt.Sprintf("%.2f", v)
}
