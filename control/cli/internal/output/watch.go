package output

import (
	"bytes"
	"fmt"
	"io"
	"strings"
)

// A frame is what Update has shown last.
type frame struct {
	text   []byte // without a terminal
	widths []int  // of the lines on a terminal
}

// Update shows a result that changes. On a terminal, the table replaces the previous one, and lines for
// which there is no room are counted. Otherwise the table or document is printed again if it has changed.
func (p *Printer) Update(doc any, table func() *Table) error {
	if p.IsTable() && p.Size != nil {
		return p.redraw(table())
	}
	var text, notes bytes.Buffer
	once := Printer{Out: &text, Notes: &notes, Format: p.Format, Color: p.Color}
	show := once.Print
	if !p.IsTable() {
		show = func(doc any, _ func() *Table) error { return once.Line(doc, nil) }
	}
	if err := show(doc, table); err != nil || bytes.Equal(text.Bytes(), p.frame.text) {
		return err
	}
	separator := ""
	switch {
	case p.printed && p.IsTable():
		separator = "\n"
	case p.printed && p.Format == YAML:
		separator = "---\n"
	}
	p.frame.text, p.printed = text.Bytes(), true
	_, err := io.WriteString(p.Out, separator+text.String())
	_, _ = p.Notes.Write(notes.Bytes()) // as in Note
	return err
}

func (p *Printer) redraw(t *Table) error {
	columns, height := p.size()
	notes := clip(t.notes(columns), columns, height/2)
	room := height - 1 // the cursor is below the last line
	for _, note := range notes {
		room -= occupied(lineWidth(note), columns)
	}
	all := strings.Split(strings.Join(t.lines(p.Format == Wide, p.Color, columns), "\n"), "\n")
	lines := clip(all, columns, room)
	if len(lines) < len(all) {
		lines = clip(all, columns, room-1)
		lines = append(lines, fmt.Sprintf("… %d more lines", len(all)-len(lines)))
	}
	var b strings.Builder
	if up := p.frame.height(columns); up > 0 {
		fmt.Fprintf(&b, "\x1b[%dA\r", up)
	}
	p.frame.widths = nil
	for _, line := range append(lines, notes...) {
		b.WriteString("\x1b[K" + line + "\n")
		p.frame.widths = append(p.frame.widths, lineWidth(line))
	}
	b.WriteString("\x1b[J") // removes the rest of a longer table
	_, err := io.WriteString(p.Out, b.String())
	return err
}

// height returns how many lines the frame occupies on a terminal that now has this width.
func (f *frame) height(columns int) (n int) {
	for _, w := range f.widths {
		n += occupied(w, columns)
	}
	return n
}

// clip returns the first lines that fit into room lines of a terminal.
func clip(lines []string, columns, room int) []string {
	for i, line := range lines {
		if room -= occupied(lineWidth(line), columns); room < 0 {
			return lines[:i:i]
		}
	}
	return lines[:len(lines):len(lines)]
}

// occupied returns how many lines of a terminal a line of this width occupies.
func occupied(width, columns int) int { return max(1, (width+columns-1)/columns) }

// lineWidth returns the width of a line with colors.
func lineWidth(line string) int {
	for _, color := range append(colors[1:], "\x1b[0m") {
		line = strings.ReplaceAll(line, color, "")
	}
	return textWidth(line)
}
