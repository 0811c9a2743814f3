package port

import (
	"context"
	"fmt"
	"runtime/debug"

	"kith/internal/header"
	"kith/node"
)

// A Tracer is called before each request or one-way message that a node sends or handles, and end afterwards, with
// the error. The module kithotel has one for OpenTelemetry.
//
// The handler of an incoming call gets the returned context. An outgoing call gets the entries that the tracer has added
// to it with [WithHeader]. A tracer never makes a call fail: its keys are lower-cased, entries that break the rules or
// do not fit are left out, and a panic is recovered. The log has one warning about such entries, and one about panics.
type Tracer func(ctx context.Context, c Call) (_ context.Context, end func(error))

// A Call describes a request or a one-way message to a [Tracer].
type Call struct {
	// Incoming reports whether this node handles the call. Otherwise it sends it.
	Incoming bool
	// Service, Port and Mode describe the port that is called. Service is its name, which may be empty.
	Service string
	Port    uint16
	Mode    Mode
	// Peer is the other node, and PeerName the name in its certificate, or empty.
	Peer     node.Ref
	PeerName string
	// Header is the Message.Header of an incoming call.
	Header Header
}

// A span is a call that the Tracer has begun. The zero span does nothing.
type span struct {
	mux    *Mux
	finish func(error)
}

// beginSpan returns ctx itself if the Tracer fails.
func (m *Mux) beginSpan(ctx context.Context, c Call) (result context.Context, _ span) {
	result = ctx
	defer m.recoverTracer()
	traced, finish := m.Tracer(ctx, c)
	if traced != nil {
		result = traced
	}
	return result, span{m, finish}
}

func (s span) end(err error) {
	if s.finish != nil {
		defer s.mux.recoverTracer()
		s.finish(err)
	}
}

func (m *Mux) recoverTracer() {
	if v := recover(); v != nil && !m.tracerPanicked.Swap(true) {
		m.log().Warn("tracer panicked", "err", fmt.Sprint(v), "stack", string(debug.Stack()))
	}
}

func (m *Mux) warnOfEntry(reason error) {
	if !m.entryLeftOut.Swap(true) {
		m.log().Warn("leaving out a header entry of the tracer", "err", reason)
	}
}

// beginCall adds the Tracer's entries to the header of an outgoing call, and returns its span.
func (c *Client) beginCall(ctx context.Context, h *header.Stack) (*header.Stack, span) {
	s := c.latestStream()
	if s.mode == Unreliable {
		return h, span{}
	}
	traced, span := c.mux.beginSpan(ctx, Call{Service: s.name, Port: c.number, Mode: s.mode, Peer: s.link.peer, PeerName: s.link.callerName()})
	return h.Traced(header.In(traced)), span
}

func (s *service) isTraced() bool { return s.mux.Tracer != nil && s.mode != Unreliable }

// beginHandler returns the context for the handler of m, and its span.
func (s *service) beginHandler(ctx context.Context, m *Message) (context.Context, span) {
	ctx, span := s.mux.beginSpan(ctx, Call{Incoming: true, Service: s.name, Port: s.number, Mode: s.mode, Peer: m.From, PeerName: m.Caller, Header: m.Header})
	return header.Without(ctx), span
}
