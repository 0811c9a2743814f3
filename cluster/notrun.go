package cluster

import (
	"errors"
	"net"
)

// A notRunError is the error of a call that has certainly not reached a handler. port.NotRun recognizes it.
type notRunError struct {
	what string // may be empty
	err  error
}

func (e *notRunError) Error() string {
	if e.what == "" {
		return e.err.Error()
	}
	return e.what + ": " + e.err.Error()
}

func (e *notRunError) Unwrap() error { return e.err }
func (e *notRunError) NotRun() bool  { return true }

// Timeout is for net.OpError, which asks only the error that it contains directly.
func (e *notRunError) Timeout() bool {
	t, ok := errors.AsType[net.Error](e.err)
	return ok && t.Timeout()
}
