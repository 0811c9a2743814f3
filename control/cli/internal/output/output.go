// Package output prints the results of a command: as tables for people, and as JSON or YAML for
// programs.
//
// Create one [Printer] per process and pass each result to Print. Results go to Printer.Out, and
// notes, which programs can ignore, to Printer.Notes. Control characters in text from peers are
// replaced in tables and escaped in documents, so that no peer can control the terminal.
package output

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"fmt"
	"io"
	"syscall"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"kith/internal/safetext"
	"kith/internal/sockerr"
)

// A Format is a value of --output.
type Format string

// The formats.
const (
	Tables Format = "table"
	Wide   Format = "wide" // a table with all columns
	JSON   Format = "json"
	YAML   Format = "yaml"
)

// A Printer prints results in one format.
type Printer struct {
	Out    io.Writer
	Notes  io.Writer
	Format Format
	Color  bool // use colors in tables
	// Size returns the columns and lines of the terminal that shows Out. It is nil if there is none: then
	// tables have any width.
	Size func() (columns, lines int)

	printed bool
	warned  bool // about a failed write of Announce
	inexact bool // marshal has warned
	frame   frame
}

// IsTable reports whether the output is for people.
func (p *Printer) IsTable() bool { return p.Format != JSON && p.Format != YAML }

// Print prints one result: doc in the formats for programs, otherwise the table.
func (p *Printer) Print(doc any, table func() *Table) error {
	defer func() { p.printed = true }()
	switch p.Format {
	case JSON:
		return p.printJSON(doc, "  ")
	case YAML:
		return p.printYAML(doc)
	}
	t := table()
	width, _ := p.size()
	if _, err := io.WriteString(p.Out, joinLines(t.lines(p.Format == Wide, p.Color, width))); err != nil {
		return err
	}
	for _, note := range t.notes(width) {
		p.Note("%s", note)
	}
	return nil
}

// size returns 0 if there is no terminal. Some terminals do not know their size.
func (p *Printer) size() (columns, lines int) {
	if p.Size == nil {
		return 0, 0
	}
	columns, lines = p.Size()
	return cmp.Or(columns, 80), cmp.Or(lines, 24)
}

// Line prints one result of a stream: a line of JSON, a YAML document, or the line of text.
func (p *Printer) Line(doc any, line func() string) error {
	defer func() { p.printed = true }()
	switch p.Format {
	case JSON:
		return p.printJSON(doc, "")
	case YAML:
		return p.printYAML(doc)
	}
	_, err := fmt.Fprintln(p.Out, safetext.Lines(line()))
	return err
}

// Announce is like Line for a command that has to keep running if its output fails, such as a node. It warns
// about the first failure, unless the reader has just exited, as head does.
func (p *Printer) Announce(doc any, line func() string) {
	if err := p.Line(doc, line); err != nil && !ReaderEnded(err) && !p.warned {
		p.warned = true
		p.Note("kith: warning: the command continues, but its output is incomplete: %v", err)
	}
}

// ReaderEnded reports whether a write has failed because no process reads the pipe any longer.
func ReaderEnded(err error) bool { return sockerr.Is(err, syscall.EPIPE) }

// Note prints a line that only people need.
func (p *Printer) Note(format string, args ...any) {
	fmt.Fprintln(p.Notes, safetext.Lines(fmt.Sprintf(format, args...)))
}

func (p *Printer) printJSON(doc any, indent string) error {
	text, err := p.marshal(doc, indent)
	if err != nil {
		return err
	}
	_, err = p.Out.Write(escape(text, true))
	return err
}

func (p *Printer) printYAML(doc any) error {
	text, err := p.marshal(doc, "")
	if err != nil {
		return err
	}
	if text, err = toYAML(text); err != nil {
		return err
	}
	if p.printed {
		text = append([]byte("---\n"), text...)
	}
	_, err = p.Out.Write(escape(text, false))
	return err
}

// marshal warns if a text, such as the name of a file, cannot be printed exactly.
func (p *Printer) marshal(doc any, indent string) ([]byte, error) {
	text, err := marshal(doc, indent)
	if !p.inexact && bytes.Contains(text, []byte("\uFFFD")) && hasInvalidText(doc) {
		p.inexact = true
		p.Note("kith: warning: a name is not valid UTF-8; the output has U+FFFD instead of its invalid bytes")
	}
	return text, err
}

// hasInvalidText tells a byte that is not UTF-8 from a real U+FFFD, which look the same in the output.
func hasInvalidText(doc any) bool {
	return jsonv2.MarshalWrite(io.Discard, doc, json.DefaultOptionsV1(), jsontext.AllowInvalidUTF8(false)) != nil
}

func marshal(doc any, indent string) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	e.SetIndent("", indent)
	err := e.Encode(doc)
	return b.Bytes(), err
}

// escape writes the characters that could control a terminal as \u escapes, because encoding/json
// keeps those beyond ASCII. In JSON and YAML they only occur within strings, whose meaning stays
// the same. Characters beyond U+FFFF become surrogate pairs in JSON and \U escapes in YAML.
func escape(text []byte, isJSON bool) []byte {
	var out []byte
	copied := 0 // of text
	for i := safetext.PlainPrefix(text); i < len(text); i += safetext.PlainPrefix(text[i:]) {
		r, n := utf8.DecodeRune(text[i:])
		if r != '\n' && !unicode.IsPrint(r) {
			out, copied = appendEscape(append(out, text[copied:i]...), r, isJSON), i+n
		}
		i += n
	}
	if copied == 0 {
		return text
	}
	return append(out, text[copied:]...)
}

func appendEscape(b []byte, r rune, isJSON bool) []byte {
	switch {
	case r <= 0xffff:
		return fmt.Appendf(b, `\u%04x`, r)
	case isJSON:
		high, low := utf16.EncodeRune(r)
		return fmt.Appendf(b, `\u%04x\u%04x`, high, low)
	}
	return fmt.Appendf(b, `\U%08x`, r)
}
