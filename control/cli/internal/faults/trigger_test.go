//go:build linux

package faults

import (
	"io"
	"sync"
)

// A trigger calls a function when an exact number of bytes has passed. No further byte passes until the
// function has returned. The zero value never calls one.
type trigger struct {
	mu    sync.Mutex // protects the fields below; held during the call, which is what stops the data
	left  int
	fire  func() // nil if the trigger is not armed
	fired bool
}

// arm resets the trigger. fire may be nil.
func (t *trigger) arm(bytes int, fire func()) {
	t.hold(func() { t.left, t.fire, t.fired = bytes, fire, false })
}

// disarm reports whether the function was called.
func (t *trigger) disarm() (fired bool) {
	t.hold(func() { t.fire, fired = nil, t.fired })
	return fired
}

// hold runs f before or after the function of the trigger, never at the same time.
func (t *trigger) hold(f func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f()
}

// admit returns how many of n bytes can pass, and whether the function is due after them.
func (t *trigger) admit(n int) (admitted int, due bool) {
	t.hold(func() {
		if admitted = n; t.fire != nil && t.left >= 0 {
			admitted, due = min(n, t.left), n >= t.left
			t.left -= admitted + one(due)
		}
	})
	return admitted, due
}

func (t *trigger) fireOnce() {
	t.hold(func() {
		if t.fire != nil {
			t.fire()
			t.fire, t.fired = nil, true
		}
	})
}

// copy is like io.Copy. If counted is true, the bytes count for the trigger.
func (t *trigger) copy(to io.Writer, from io.Reader, counted bool) error {
	if counted {
		to = &countedWriter{t, to}
	}
	_, err := io.Copy(to, from)
	return err
}

type countedWriter struct {
	trigger *trigger
	to      io.Writer
}

func (w *countedWriter) Write(b []byte) (int, error) {
	admitted, due := w.trigger.admit(len(b))
	n, err := w.to.Write(b[:admitted])
	if due && err == nil {
		w.trigger.fireOnce()
	}
	if err != nil || n == len(b) {
		return n, err
	}
	rest, err := w.to.Write(b[n:])
	return n + rest, err
}
