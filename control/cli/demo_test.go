package cli

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"html"
	"os"
	"os/exec"
	"strings"
	"testing"
	"unicode/utf8"

	"kith/control/cli/internal/demo"
)

var update = flag.Bool("update", false, "write docs/demo.svg and the generated parts of docs/REFERENCE.md again")

// The README's picture shows the output of the demo, which is in testdata/demo.txt.
func TestDemoPicture(t *testing.T) {
	const textFile, pictureFile = "testdata/demo.txt", "../../docs/demo.svg"
	if *update {
		if err := os.WriteFile(textFile, recordDemo(t), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(textFile)
	if err != nil {
		t.Fatal(err)
	}
	picture := drawTerminal(string(text))
	if *update {
		if err := os.WriteFile(pictureFile, picture, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(pictureFile); err != nil || !bytes.Equal(got, picture) {
		t.Errorf("docs/demo.svg does not match %s (%v); run go test ./control/cli -run DemoPicture -update", textFile, err)
	}
}

// recordDemo returns the output of the demo without its last step, which never finishes.
func recordDemo(t *testing.T) []byte {
	program, err := exec.LookPath("kith") // the test binary: see TestMain
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	r := &recorder{stop: cancel, stopped: ctx.Done()}
	d := &demo.Demo{Program: program, Out: r, Color: true, MembersTable: demoTable(true)}
	if err := d.Run(ctx); err != nil {
		t.Fatal(err)
	}
	return r.text.Bytes()
}

// A recorder stops the demo when its last step begins.
type recorder struct {
	text    bytes.Buffer
	stop    context.CancelFunc
	stopped <-chan struct{}
}

func (r *recorder) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte("More messages until")) {
		r.stop()
	}
	select {
	case <-r.stopped:
	default:
		r.text.Write(p)
	}
	return len(p), nil
}

// The width is what a phone can show legibly.
const (
	columns    = 66
	charWidth  = 8.4
	lineHeight = 19
	margin     = 14
)

const svgHead = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %.0f %d" width="%.0f" height="%d" ` +
	`font-family="ui-monospace,SFMono-Regular,Menlo,Consolas,'DejaVu Sans Mono',monospace" ` +
	`font-size="14" fill="#d0d7de">
<title>The output of kith demo</title>
<rect width="100%%" height="100%%" rx="8" fill="#0d1117"/>
`

var svgStyles = map[string]string{
	"1":  ` fill="#fff" font-weight="bold"`,
	"2":  ` fill="#8b949e"`,
	"31": ` fill="#ff7b72"`,
	"32": ` fill="#56d364"`,
	"33": ` fill="#e3b341"`,
}

func drawTerminal(text string) []byte {
	lines := []string{"$ go run ./cmd/kith demo"}
	for line := range strings.Lines(strings.TrimRight(text, "\n")) {
		lines = append(lines, wrap(strings.TrimRight(line, "\n"))...)
	}
	width, height := columns*charWidth+2*margin, len(lines)*lineHeight+2*margin
	var b bytes.Buffer
	fmt.Fprintf(&b, svgHead, width, height, width, height)
	for i, line := range lines {
		drawLine(&b, line, margin+(i+1)*lineHeight-5)
	}
	b.WriteString("</svg>\n")
	return b.Bytes()
}

func drawLine(b *bytes.Buffer, line string, y int) {
	column := 0
	for i, part := range strings.Split(line, "\x1b[") {
		style := ""
		if code, rest, ok := strings.Cut(part, "m"); ok && i > 0 {
			style, part = svgStyles[code], rest
		}
		if text := strings.TrimSpace(part); text != "" {
			indent := utf8.RuneCountInString(part) - utf8.RuneCountInString(strings.TrimLeft(part, " "))
			x, length := margin+float64(column+indent)*charWidth, float64(utf8.RuneCountInString(text))*charWidth
			fmt.Fprintf(b, `<text xml:space="preserve" x="%.1f" y="%d" textLength="%.1f"%s>%s</text>`+"\n",
				x, y, length, style, html.EscapeString(text))
		}
		column += utf8.RuneCountInString(part)
	}
}

// wrap breaks a line at spaces and repeats its color on the next line. Longer words are broken
// anywhere.
func wrap(line string) []string {
	var lines []string
	for len(line) > columns && !strings.ContainsAny(line, " \x1b") {
		lines = append(lines, line[:columns])
		line = line[columns:]
	}
	current, length, color := "", 0, ""
	for word := range strings.SplitAfterSeq(line, " ") {
		n := 0
		for i, part := range strings.Split(word, "\x1b[") {
			if code, rest, ok := strings.Cut(part, "m"); ok && i > 0 {
				color, part = "\x1b["+code+"m", rest
			}
			n += utf8.RuneCountInString(strings.TrimRight(part, " "))
		}
		if length+n > columns {
			lines = append(lines, current)
			current, length = "      "+color, 6
		}
		current += word
		length += n + strings.Count(word, " ")
	}
	return append(lines, current)
}
