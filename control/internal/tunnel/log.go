package tunnel

import (
	"fmt"
	"log/slog"
	"sync"
	"time"
)

// logEvery is the shortest time between two lines about failures.
const logEvery = 5 * time.Second

// A Line is what a Log prints.
type Line struct {
	Text    string `json:"text"`
	Warning bool   `json:"warning,omitempty"`
}

// LogTo returns a Log that prints to the log of a node. All lines have level Warn, because the default level
// would otherwise show that a connection waits, but not that it continues.
func LogTo(log *slog.Logger) *Log { return &Log{Print: func(l Line) { log.Warn(l.Text) }} }

// A Log prints what happens to connections. Failures have a rate limit: the first one is printed at once, and
// those of the next 5 seconds are counted and become one line, so each failure appears in the log. It is safe for
// concurrent use.
type Log struct {
	// Print receives each line, from several goroutines. A Print that blocks delays only Close.
	Print func(Line)

	printer sync.WaitGroup
	notices NoticeQueue

	mu      sync.Mutex // protects the fields below
	pending int        // failures that have not been printed
	total   int
	last    error
	closing chan struct{} // nil while no printer is running
	closed  bool
}

// Add records a failure. It must not be called after Close.
func (l *Log) Add(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending++
	l.total++
	l.last = err
	if l.closing == nil {
		closing := make(chan struct{})
		l.closing = closing
		l.printer.Go(func() { l.run(closing) })
	}
}

func (l *Log) run(closing <-chan struct{}) {
	for text := l.take(); text != ""; text = l.take() {
		l.Print(Line{Text: text, Warning: true})
		select {
		case <-time.After(logEvery):
		case <-closing:
		}
	}
}

// take returns the next line. If there is none, the printer has to end.
func (l *Log) take() (text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch _, isUDP := l.last.(dropError); {
	case l.pending == 0:
		l.closing = nil
	case isUDP && l.pending == 1:
		text = fmt.Sprintf("datagrams were dropped: %v", l.last)
	case isUDP:
		text = fmt.Sprintf("datagrams were dropped %d times (%d since the start), the last time: %v", l.pending, l.total, l.last)
	case l.pending == 1:
		text = fmt.Sprintf("a connection has failed: %v", l.last)
	default:
		text = fmt.Sprintf("%d connections have failed (%d since the start), the last one: %v", l.pending, l.total, l.last)
	}
	l.pending = 0
	return text
}

// Notice prints that a connection waits or continues. It does not block.
func (l *Log) Notice(n Notice) {
	l.notices.SendTo(func(n Notice) { l.Print(Line{Text: n.Text}) })
	l.notices.Add(n)
}

// Close prints the lines that are left. It may be called more than once.
func (l *Log) Close() {
	l.notices.Close()
	l.mu.Lock()
	if l.closing != nil && !l.closed {
		close(l.closing)
	}
	l.closed = true
	l.mu.Unlock()
	l.printer.Wait()
}
