package operr

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
)

func TestRename(t *testing.T) {
	call := &Error{"port: request to 7 at 3sDrkWon", context.DeadlineExceeded, true}
	for want, err := range map[string]error{
		"a: no answer in time":    call,
		"b: no answer in time":    &net.OpError{Op: "dial", Net: "kith", Err: call},
		"c: no answer in time":    Rename("cluster: request", call),
		"d: EOF":                  io.EOF,
		"e: read tcp: EOF":        &net.OpError{Op: "read", Net: "tcp", Err: io.EOF},
		"f: canceled":             context.Canceled,
		"g: closed":               net.ErrClosed,
		"h: context canceled too": New("context canceled too", context.Canceled),
	} {
		got := Rename(want[:1], err)
		if got.Error() != want || !errors.Is(got, err) {
			t.Errorf("Rename(%v) = %v, want %s and that it wraps the error", err, got, want)
		}
		if e, ok := got.(*Error); errors.Is(err, call) != (ok && e.NotRun() && e.Timeout()) {
			t.Errorf("Rename(%v) = %#v, which has changed NotRun or Timeout", err, got)
		}
	}
	if err := Rename("a", nil); err != nil {
		t.Errorf("Rename(nil) = %v", err)
	}
}
