package port

import (
	"context"

	"kith/internal/access"
	"kith/internal/inband"
)

var _ inband.Call = (*serverCall)(nil)

func (c *serverCall) Cancel() { c.cancel(context.Canceled) }

// carriesFailure reports whether the reply of a handler that has failed is sent in place of the error.
func (c *serverCall) carriesFailure(reply []byte, err error) bool {
	_, ok := err.(inband.Failure)
	return ok && len(reply) <= min(c.link.mux.limits.maxMessage, c.stream.maxReply)
}

// await waits for the answer, and returns false if ctx is cancelled first.
func (c *clientCall) await(ctx context.Context) bool {
	var done, closed <-chan struct{}
	if caller, ok := ctx.(inband.Caller); ok {
		done, closed = caller.Sources()
	} else {
		done = ctx.Done()
	}
	select {
	case <-c.answered:
		return true
	case <-done:
	case <-closed:
	}
	return false
}

func (r reusing) Callers() inband.List { return inband.ListOf(r.Handler) }

// ruleOf returns nil if the handler has no list of its own.
func (m *Mux) ruleOf(number uint16, h Handler) *access.Listener {
	if names := inband.ListOf(h); names != nil {
		return m.rules.Rules().Listener(number, names, false)
	}
	return nil
}
