package output_test

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"kith/control/cli/internal/output"
)

func printed(t *testing.T, p output.Printer, doc any, table func() *output.Table) string {
	t.Helper()
	var b strings.Builder
	p.Out, p.Notes = &b, &b
	if err := p.Print(doc, table); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestPrint_YAML(t *testing.T) {
	doc := json.RawMessage(`{"schema":1,"z":"plain","a":"no","empty":"","list":[],"map":{},` +
		`"members":[{"id":"x: y","phi":null,"deep":[[1,2],[]]},{"ok":true,"n":1701161221917}],` +
		`"s":"<é>\n","word":"a/b-c.d"}`)
	want := `schema: 1
z: plain
a: "no"
empty: ""
list: []
map: {}
members:
  - id: "x: y"
    phi: null
    deep:
      - - 1
        - 2
      - []
  - ok: true
    "n": 1701161221917
s: "<é>\n"
word: a/b-c.d
`
	if got := printed(t, output.Printer{Format: output.YAML}, doc, nil); got != want {
		t.Errorf("YAML:\n%s\nwant:\n%s", got, want)
	}
}

func TestLine(t *testing.T) {
	for format, want := range map[output.Format]string{
		output.JSON:   "{\"a\":1}\n{\"a\":1}\n",
		output.YAML:   "a: 1\n---\na: 1\n",
		output.Tables: "one\none\n",
	} {
		var b strings.Builder
		p := output.Printer{Out: &b, Format: format}
		for range 2 {
			if err := p.Line(map[string]int{"a": 1}, func() string { return "one" }); err != nil {
				t.Fatal(err)
			}
		}
		if b.String() != want {
			t.Errorf("%s: %q, want %q", format, b.String(), want)
		}
	}
}

func TestPrint_Table(t *testing.T) {
	table := func() *output.Table {
		return &output.Table{
			Columns: []output.Column{{Name: "NODE"}, {Name: "KEY", Wide: true}, {Name: "STATE"}},
			Rows: [][]output.Cell{
				{{Text: "a"}, {Text: "k"}, {Text: "alive", Tone: output.Good}},
				{{Text: "bé…"}, {}, {Text: ""}},
			},
			Notes: []string{"two"},
		}
	}
	for _, c := range []struct {
		name string
		p    output.Printer
		want string
	}{
		{"narrow", output.Printer{Format: output.Tables}, "NODE  STATE\na     alive\nbé…   -\ntwo\n"},
		{"wide", output.Printer{Format: output.Wide}, "NODE  KEY  STATE\na     k    alive\nbé…   -    -\ntwo\n"},
		{
			"color",
			output.Printer{Format: output.Tables, Color: true},
			"\x1b[2mNODE\x1b[0m  \x1b[2mSTATE\x1b[0m\na     \x1b[32malive\x1b[0m\nbé…   -\ntwo\n",
		},
	} {
		if got := printed(t, c.p, nil, table); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

func TestPrint_TableWithControlCharacters(t *testing.T) {
	const evil, want = "\x1b[2J\u009b1m\u202eé", "?[2J?1m?é\n"
	table := func() *output.Table {
		return &output.Table{
			Rows:  [][]output.Cell{{{Text: evil}}},
			Notes: []string{"mallory\n2 members: 2 alive"}, // a forged second note
		}
	}
	wantAll := want + "mallory?2 members: 2 alive\n"
	if got := printed(t, output.Printer{Format: output.Tables}, nil, table); got != wantAll {
		t.Errorf("table: %q, want %q", got, wantAll)
	}
	var b strings.Builder
	p := output.Printer{Notes: &b}
	if p.Note("%s", evil); b.String() != want {
		t.Errorf("note: %q, want %q", b.String(), want)
	}
}

func TestPrint_YAMLQuotesWhatAnyParserReadsAsAnotherType(t *testing.T) {
	for _, s := range []string{
		"no", "Off", "y", "null", "~", "1e3", "1e999", "12:30", "0x" + strings.Repeat("f", 64), "0o7", "1_000", ".inf",
		"2027-01-05", "=", "<<", strings.Repeat("a long line ", 20),
	} {
		got := printed(t, output.Printer{Format: output.YAML}, []string{s}, nil)
		if want := `- "` + s + "\"\n"; got != want {
			t.Errorf("Print(%q) = %q, want %q", s, got, want)
		}
	}
}

// Any text is read back as it was, as a key and as a value, and is printed without control characters.
func FuzzYAML(f *testing.F) {
	for _, s := range []string{"a", "no", "", " a\n\tb \n", "\ufeff\u2028\u0085\u00a0\u202e\\😀", strings.Repeat("k", 2000)} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		s := string(data)
		if !utf8.ValidString(s) {
			return
		}
		text := printed(t, output.Printer{Format: output.YAML}, map[string][]string{s: {s}}, nil)
		if strings.ContainsFunc(text, func(r rune) bool { return r != '\n' && !unicode.IsPrint(r) }) {
			t.Errorf("%q has a control character", text)
		}
		var back map[any][]any
		if err := yaml.Load([]byte(text), &back); err != nil || len(back[s]) != 1 || back[s][0] != s {
			t.Errorf("%q is read as %q, %v; want %q", text, back, err, s)
		}
	})
}

// The document keeps the characters, but a terminal does not interpret them.
func TestLine_EscapesControlCharacters(t *testing.T) {
	const evil = "\x1b[31m\u009b31m\u202e\x7f\U000e0041é\n"
	for format, want := range map[output.Format]string{
		output.JSON: `{"name":"\u001b[31m\u009b31m\u202e\u007f\udb40\udc41é\n"}` + "\n",
		output.YAML: `name: "\e[31m\x9B31m\u202e\x7F\U000E0041é\n"` + "\n",
	} {
		var b strings.Builder
		p := output.Printer{Out: &b, Format: format}
		if err := p.Line(map[string]string{"name": evil}, nil); err != nil {
			t.Fatal(err)
		}
		if b.String() != want {
			t.Errorf("%s: %s, want %s", format, b.String(), want)
		}
		var back map[string]string
		if format == output.JSON && (json.Unmarshal([]byte(b.String()), &back) != nil || back["name"] != evil) {
			t.Errorf("decoded: %q, want %q", back["name"], evil)
		}
	}
}

func TestLine_WarnsOnlyAboutInvalidText(t *testing.T) {
	for name, want := range map[string]int{"m\xfcller": 1, "m\ufffdller": 0, `m\ufffdller`: 0} {
		var out, notes strings.Builder
		p := output.Printer{Out: &out, Notes: &notes, Format: output.JSON}
		for range 2 {
			if err := p.Line(map[string]string{"name": name}, nil); err != nil {
				t.Fatal(err)
			}
		}
		if got := strings.Count(notes.String(), "not valid UTF-8"); got != want {
			t.Errorf("%q has caused %d warnings, want %d", name, got, want)
		}
	}
}
