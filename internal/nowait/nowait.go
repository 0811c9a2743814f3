// Package nowait lets a goroutine that must not block, such as an event loop, send a one-way message itself. Passing
// each message to another goroutine costs several times as much as sending it.
package nowait

import (
	"context"
	"errors"
)

// A Sender is a *port.Client or a *cluster.Service.
type Sender interface {
	Send(ctx context.Context, data []byte) error
}

// Send sends a message if that succeeds without waiting. If it returns false, nothing was sent or counted, and the
// caller uses the ordinary Send, which waits or returns the error.
func Send(s Sender, data []byte) bool { return s.Send(marked, data) == nil }

// marker is the context of such a call, which keeps it out of the public API.
type marker struct{ context.Context }

var marked context.Context = marker{context.Background()}

// Requested reports whether a Sender was called by Send. It then returns nil or ErrDeclined at once.
func Requested(ctx context.Context) bool {
	_, ok := ctx.(marker)
	return ok
}

// ErrDeclined means that a message would wait or fail.
var ErrDeclined = errors.New("the message cannot be sent at once")
