package output

import (
	"fmt"
	"io"
	"time"
)

// A Progress shows how far a task is: on a terminal as one changing line, otherwise as a new line
// every five seconds.
type Progress struct {
	Out      io.Writer
	Terminal bool // Out is a terminal

	last  time.Time
	shown bool
}

// Update shows the state, unless the last update was a moment ago.
func (p *Progress) Update(format string, args ...any) {
	interval, start, end := 5*time.Second, "", "\n"
	if p.Terminal {
		interval, start, end = 100*time.Millisecond, "\r", "\x1b[K"
	}
	if now := time.Now(); now.Sub(p.last) >= interval {
		p.last, p.shown = now, true
		fmt.Fprintf(p.Out, start+format+end, args...)
	}
}

// Done clears the line on a terminal.
func (p *Progress) Done() {
	if p.Terminal && p.shown {
		io.WriteString(p.Out, "\r\x1b[K")
	}
	p.shown = false
}
