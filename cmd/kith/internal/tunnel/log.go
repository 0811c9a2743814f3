package tunnel

import (
	"fmt"
	"sync"
	"time"
)

// logEvery is the shortest time between two lines of a FailureLog.
const logEvery = 5 * time.Second

// A FailureLog prints the failures of connections with a rate limit. The first one is printed at once. Those
// of the next 5 seconds are counted and become one line, so each failure appears in the log. It is safe for
// concurrent use.
type FailureLog struct {
	// Print receives each line. A Print that blocks does not delay Add.
	Print func(text string)

	printer sync.WaitGroup

	mu      sync.Mutex // protects the fields below
	pending int        // failures that have not been printed
	total   int
	last    error
	closing chan struct{} // nil while no printer is running
}

// Add records a failure. It must not be called after Close.
func (l *FailureLog) Add(err error) {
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

func (l *FailureLog) run(closing <-chan struct{}) {
	for text := l.take(); text != ""; text = l.take() {
		l.Print(text)
		select {
		case <-time.After(logEvery):
		case <-closing:
		}
	}
}

// take returns the next line. If there is none, the printer has to end.
func (l *FailureLog) take() (text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch l.pending {
	case 0:
		l.closing = nil
	case 1:
		text = fmt.Sprintf("a connection has failed: %v", l.last)
	default:
		text = fmt.Sprintf("%d connections have failed (%d since the start), the last one: %v", l.pending, l.total, l.last)
	}
	l.pending = 0
	return text
}

// Close prints the failures that are left.
func (l *FailureLog) Close() {
	l.mu.Lock()
	if l.closing != nil {
		close(l.closing)
	}
	l.mu.Unlock()
	l.printer.Wait()
}
