package port

import (
	"context"
	"errors"

	"kith/internal/access"
	"kith/internal/inband"
)

var _ inband.Port = (*service)(nil)

// attach passes the port to a handler that needs it.
func (s *service) attach() {
	if h, ok := s.handler.(inband.Attacher); ok {
		h.Attach(s)
	}
}

// isQuick reports whether a call that enters the queue belongs in a lane for quick requests; see inband.Sorter.
func (c *serverCall) isQuick() bool {
	if c.turn != nil {
		return c.quick
	}
	sorter, ok := c.stream.svc.handler.(inband.Sorter)
	return ok && sorter.Quick(c.payload().withoutHeader().data)
}

// carriesError reports whether the reply of a handler is sent in place of its error.
func (c *serverCall) carriesError(reply []byte, err error) bool {
	switch err.(type) {
	case inband.Failure, inband.Overload:
		return len(reply) <= min(c.link.mux.limits.maxMessage, c.stream.maxReply)
	}
	return false
}

// countCarried counts an error that travels inside a reply.
func (s *service) countCarried(err error) {
	switch _, failed := err.(inband.Failure); {
	case failed:
		s.countFailure(err)
	case errors.Is(err, ErrBusy):
		s.busy.Add(1)
	}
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

var _ inband.Restricted = reusing{}

func (r reusing) Callers() inband.List { return inband.ListOf(r.Handler) }

// ruleOf returns nil if the handler has no list of its own.
func (m *Mux) ruleOf(number uint16, h Handler) *access.Listener {
	if names := inband.ListOf(h); names != nil {
		return m.rules.Rules().Listener(number, names, false)
	}
	return nil
}
