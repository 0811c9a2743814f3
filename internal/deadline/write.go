package deadline

import (
	"fmt"
	"os"
	"sync"
	"time"
)

// WriteLimit is how long a write waits for a peer that reads nothing, on every transport.
const WriteLimit = 20 * time.Second

// ErrUnread is the cause of a write that a [WriteWatch] has ended. It matches os.ErrDeadlineExceeded, as the error of a
// socket does.
var ErrUnread = fmt.Errorf("the peer has read nothing for %v: %w", WriteLimit, os.ErrDeadlineExceeded)

// A WriteWatch notices that writers have waited for WriteLimit without progress. It has a timer only while they wait, and
// shortly afterwards. A nil WriteWatch does nothing. Its methods may be called with any lock held.
type WriteWatch struct {
	// Expired releases the writers, or leaves them another WriteLimit. It runs in its own goroutine.
	Expired func()

	mu      sync.Mutex // protects the fields below
	waiting int
	since   time.Time   // of the last progress, or when the first writer began to wait
	timer   *time.Timer // nil unless it is running
}

// Begin is called before a writer waits.
func (w *WriteWatch) Begin() {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.waiting++
	if w.waiting == 1 {
		w.since = time.Now()
	}
	if w.timer == nil {
		w.timer = time.AfterFunc(WriteLimit, w.check)
	}
}

// End is called when that writer has stopped waiting.
func (w *WriteWatch) End() {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.waiting--
}

// Progress gives the writers the whole limit again.
func (w *WriteWatch) Progress() {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.waiting > 0 {
		w.since = time.Now()
	}
}

// Stop is called when no writer will wait again, so that the timer does not keep their session in memory.
func (w *WriteWatch) Stop() {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.timer != nil {
		w.timer.Stop()
		w.timer = nil
	}
}

func (w *WriteWatch) check() {
	if w.isExpired() {
		w.Expired()
	}
}

// isExpired also sets the timer for the next check.
func (w *WriteWatch) isExpired() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.timer == nil || w.waiting == 0 {
		w.timer = nil
		return false
	}
	if left := WriteLimit - time.Since(w.since); left > 0 {
		w.timer.Reset(left)
		return false
	}
	w.timer.Reset(WriteLimit)
	return true
}
