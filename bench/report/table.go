package report

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
)

// A Table shows results. A cell without a measurement is "-".
type Table struct {
	// Section is the heading above the table on the page.
	Section string
	Title   string
	// Note explains the table in one line, or is empty.
	Note string
	Head []string
	Rows [][]string
}

// Text writes the table for a terminal.
func (t Table) Text(w io.Writer) error {
	var b bytes.Buffer
	fmt.Fprintf(&b, "%s: %s\n", t.Section, t.Title)
	if t.Note != "" {
		fmt.Fprintf(&b, "(%s)\n", t.Note)
	}
	_ = t.columns(&b) // writing to a buffer does not fail
	b.WriteByte('\n')
	_, err := w.Write(b.Bytes())
	return err
}

// columns writes only the head and the rows, with aligned columns.
func (t Table) columns(w io.Writer) error {
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, row := range append([][]string{t.Head}, t.Rows...) {
		fmt.Fprintln(tw, strings.Join(row, "\t"))
	}
	return tw.Flush()
}

// Markdown writes the table for the page, without its section. The columns are those of Text, because
// aligned numbers are easier to compare.
func (t Table) Markdown(w io.Writer) error {
	var b bytes.Buffer
	if t.Title != "" {
		fmt.Fprintf(&b, "### %s\n\n", t.Title)
	}
	if t.Note != "" {
		fmt.Fprintf(&b, "%s\n\n", t.Note)
	}
	b.WriteString("```text\n")
	_ = t.columns(&b) // writing to a buffer does not fail
	b.WriteString("```\n\n")
	_, err := w.Write(b.Bytes())
	return err
}

// Short formats a number with three digits, thousands as k and millions as M.
func Short(v float64) string {
	switch {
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
