package output

import (
	"strings"

	"kith/internal/safetext"
)

// A Table has rows of cells below headings. Without Columns it is a list, for example of names and
// values.
type Table struct {
	Columns []Column
	Rows    [][]Cell
	Notes   []string // printed separately, because they are not part of the data
	// Spare are the columns that a narrow terminal does not show. The first is omitted first.
	Spare []string
}

// A Column is a heading. Wide columns are only shown in the format Wide.
type Column struct {
	Name string
	Wide bool
}

// A Cell is one field of a table.
type Cell struct {
	Text string
	Tone Tone
}

// A Tone says what a text means. It is shown as a color.
type Tone uint8

// The tones.
const (
	Plain Tone = iota
	Good
	Warn
	Bad
	Faint
)

var colors = [...]string{Good: "\x1b[32m", Warn: "\x1b[33m", Bad: "\x1b[31m", Faint: "\x1b[2m"}

// Paint colors a text.
func Paint(text string, tone Tone) string {
	if tone == Plain {
		return text
	}
	return colors[tone] + text + "\x1b[0m"
}

// Columns creates columns that are always shown.
func Columns(names ...string) []Column {
	all := make([]Column, len(names))
	for i, name := range names {
		all[i].Name = name
	}
	return all
}

// WideColumns creates columns for the format Wide only.
func WideColumns(names ...string) []Column {
	all := Columns(names...)
	for i := range all {
		all[i].Wide = true
	}
	return all
}

// Row adds a row of plain text.
func (t *Table) Row(texts ...string) {
	row := make([]Cell, len(texts))
	for i, text := range texts {
		row[i].Text = text
	}
	t.Rows = append(t.Rows, row)
}

// Field adds a row with a name and a value, unless the value is empty.
func (t *Table) Field(name, value string) {
	if value != "" {
		t.Row(name, value)
	}
}

// Cells adds a row.
func (t *Table) Cells(cells ...Cell) { t.Rows = append(t.Rows, cells) }

// String returns the table with all columns and without colors.
func (t *Table) String() string {
	return joinLines(t.lines(true, false, 0))
}

func joinLines(lines []string) string {
	if len(lines) == 0 {
		return ""
	}
	return strings.Join(lines, "\n") + "\n"
}

// lines returns the lines of the table for a terminal with this width. 0 means that there is none, and
// then nothing is omitted.
func (t *Table) lines(wide, color bool, width int) []string {
	rows := t.visible(wide)
	widths := columnWidths(rows)
	if width > 0 && !wide {
		rows, widths = fit(rows, t.Spare, max(width, minWidth))
	}
	var lines []string
	for _, row := range rows {
		lines = append(lines, rowLines(row, widths, color)...)
	}
	return lines
}

// rowLines returns a row as one line, or as several if the text of its last cell is longer than the column.
func rowLines(row []Cell, widths []int, color bool) []string {
	paint := func(text string, tone Tone) string {
		if text = safetext.Lines(text); color {
			return Paint(text, tone)
		}
		return text
	}
	var line strings.Builder
	indent := 0
	for i, c := range row {
		if i < len(row)-1 {
			text := cut(c.Text, widths[i])
			line.WriteString(paint(text, c.Tone) + strings.Repeat(" ", widths[i]-textWidth(text)+gap))
			indent += widths[i] + gap
			continue
		}
		room := widths[i]
		for _, w := range widths[i+1:] { // a short row, such as a title
			room += w + gap
		}
		texts := wrap(c.Text, room)
		line.WriteString(paint(texts[0], c.Tone))
		lines := []string{strings.TrimRight(line.String(), " ")}
		for _, text := range texts[1:] {
			lines = append(lines, strings.Repeat(" ", indent)+paint(text, c.Tone))
		}
		return lines
	}
	return []string{""}
}

// visible returns the headings and the rows without hidden columns. Empty fields become a dash, so
// that programs can split lines at spaces.
func (t *Table) visible(wide bool) [][]Cell {
	if len(t.Columns) == 0 {
		return t.Rows
	}
	heading := make([]Cell, len(t.Columns))
	for i, c := range t.Columns {
		heading[i] = Cell{Text: c.Name, Tone: Faint}
	}
	var rows [][]Cell
	for _, row := range append([][]Cell{heading}, t.Rows...) {
		var visible []Cell
		for i, c := range row {
			if t.Columns[i].Wide && !wide {
				continue
			}
			if c.Text == "" {
				c.Text = "-"
			}
			visible = append(visible, c)
		}
		rows = append(rows, visible)
	}
	return rows
}

// notes returns the lines of the notes. A name in a note cannot forge a second one.
func (t *Table) notes(width int) []string {
	var lines []string
	for _, note := range t.Notes {
		note = safetext.Line(note, len(note))
		if width == 0 {
			lines = append(lines, note)
			continue
		}
		lines = append(lines, wrap(note, max(width, minWidth))...)
	}
	return lines
}
