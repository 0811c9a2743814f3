package output_test

import (
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"kith/control/cli/internal/output"
	"kith/internal/seeded"
)

func sized(columns, lines int) func() (int, int) { return func() (int, int) { return columns, lines } }

func TestPrint_NarrowTerminal(t *testing.T) {
	table := func() *output.Table {
		t := &output.Table{Columns: output.Columns("NODE", "GEN", "ADDRESS", "WHY"), Spare: []string{"GEN"}}
		t.Row("a-node-with-a-long-name-eu-1", "1700000000000", "10.0.0.1:24080", "no answer")
		t.Row("b", "1700000000001", "10.0.0.2:24080", "no heartbeat for 7 s, and 2 of 2 observers voted")
		return t
	}
	for columns, want := range map[int]string{
		0: `NODE                          ADDRESS         WHY
a-node-with-a-long-name-eu-1  10.0.0.1:24080  no answer
b                             10.0.0.2:24080  no heartbeat for 7 s, and 2 of 2
                                              observers voted
`,
		60: `NODE                ADDRESS         WHY
a-node-wi…ame-eu-1  10.0.0.1:24080  no answer
b                   10.0.0.2:24080  no heartbeat for 7 s,
                                    and 2 of 2 observers
                                    voted
`,
		120: `NODE                          GEN            ADDRESS         WHY
a-node-with-a-long-name-eu-1  1700000000000  10.0.0.1:24080  no answer
b                             1700000000001  10.0.0.2:24080  no heartbeat for 7 s, and 2 of 2 observers voted
`,
	} {
		if got := printed(t, output.Printer{Size: sized(columns, 24)}, nil, table); got != want {
			t.Errorf("%d columns:\n%swant:\n%s", columns, got, want)
		}
	}
}

// Whatever a table contains, it fits, unless a single word in the last column is too long.
func TestPrint_Fits(t *testing.T) {
	seeded.Check(t, func(t *rapid.T) {
		columns := rapid.IntRange(60, 120).Draw(t, "columns")
		cell := rapid.StringMatching(`([a-zé世]{0,9} ){0,9}[a-z]{0,9}`)
		table := &output.Table{Columns: output.Columns("A", "B", "C", "D")}
		for range rapid.IntRange(0, 5).Draw(t, "rows") {
			table.Row(cell.Draw(t, "a"), cell.Draw(t, "b"), cell.Draw(t, "c"), cell.Draw(t, "d"))
		}
		var b strings.Builder
		p := output.Printer{Out: &b, Size: sized(columns, 24)}
		if err := p.Print(nil, func() *output.Table { return table }); err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(b.String()) {
			if n := cells(strings.TrimSuffix(line, "\n")); n > columns {
				t.Errorf("a line has %d columns, the terminal %d: %q", n, columns, line)
			}
		}
	})
}

func cells(line string) int { return len([]rune(line)) + strings.Count(line, "世") }

// A screen shows what a terminal would, for the escapes that Update uses.
type screen struct {
	lines []string
	row   int
}

func (s *screen) Write(p []byte) (int, error) {
	text := string(p)
	if rest, ok := strings.CutPrefix(text, "\x1b["); ok {
		var up int
		if _, err := fmt.Sscanf(rest, "%dA\r", &up); err == nil {
			s.row -= up
			_, text, _ = strings.Cut(text, "\r")
		}
	}
	text, ok := strings.CutSuffix(text, "\x1b[J")
	if !ok || s.row < 0 {
		return 0, fmt.Errorf("row %d, text %q", s.row, p)
	}
	s.lines = s.lines[:s.row]
	for line := range strings.Lines(text) {
		s.lines = append(s.lines, strings.TrimPrefix(strings.TrimSuffix(line, "\n"), "\x1b[K"))
	}
	s.row = len(s.lines)
	return len(p), nil
}

func TestUpdate_RedrawsInPlace(t *testing.T) {
	s := &screen{lines: []string{"$ kith members --watch"}, row: 1}
	p := output.Printer{Out: s, Size: sized(80, 10)}
	for _, rows := range []int{2, 20, 1} {
		err := p.Update(nil, func() *output.Table {
			t := &output.Table{Columns: output.Columns("NODE"), Notes: []string{"summary"}}
			for i := range rows {
				t.Row(fmt.Sprintf("node %d", i))
			}
			return t
		})
		if err != nil {
			t.Fatal(err)
		}
		want := []string{"$ kith members --watch", "NODE", "node 0"}
		switch rows {
		case 2:
			want = append(want, "node 1")
		case 20:
			for i := 1; i < 6; i++ {
				want = append(want, fmt.Sprintf("node %d", i))
			}
			want = append(want, "… 14 more lines")
		}
		want = append(want, "summary")
		if got := strings.Join(s.lines, "\n"); got != strings.Join(want, "\n") {
			t.Errorf("with %d rows the screen has\n%s\nwant\n%s", rows, got, strings.Join(want, "\n"))
		}
	}
}

func TestUpdate_PipeGetsChangesOnly(t *testing.T) {
	for format, want := range map[output.Format]string{
		output.Tables: "a\n\nb\n",
		output.JSON:   "\"a\"\n\"b\"\n",
		output.YAML:   "a\n---\nb\n",
	} {
		var b strings.Builder
		p := output.Printer{Out: &b, Notes: &b, Format: format}
		for _, text := range []string{"a", "a", "b"} {
			if err := p.Update(text, func() *output.Table {
				t := new(output.Table)
				t.Row(text)
				return t
			}); err != nil {
				t.Fatal(err)
			}
		}
		if b.String() != want {
			t.Errorf("%s: %q, want %q", format, b.String(), want)
		}
	}
}
