package kithgrpc

import (
	"context"
	"time"

	"google.golang.org/grpc/stats"
)

// observers get the events of the fast path. Package stats defines all fields as read-only, so an event
// shares the metadata of its call.
type observers []stats.Handler

// events has those of one side of a call, in one allocation instead of eight. It is not reused, because a handler
// may keep them.
type events struct {
	tag        stats.RPCTagInfo
	begin      stats.Begin
	inHeader   stats.InHeader
	in         stats.InPayload
	inTrailer  stats.InTrailer
	outHeader  stats.OutHeader
	out        stats.OutPayload
	outTrailer stats.OutTrailer
	end        stats.End
}

// put sets a field of events, and returns it.
func put[E any](field *E, event E) *E {
	*field = event
	return field
}

func (o observers) tag(ctx context.Context, info *stats.RPCTagInfo) context.Context {
	for _, h := range o {
		ctx = h.TagRPC(ctx, info)
	}
	return ctx
}

func (o observers) emit(ctx context.Context, event stats.RPCStats) {
	for _, h := range o {
		h.HandleRPC(ctx, event)
	}
}

// naming gives a stats handler the same address of a provider over HTTP/2 as on the fast path.
type naming struct{ stats.Handler }

func (n naming) HandleRPC(ctx context.Context, event stats.RPCStats) {
	if header, ok := event.(*stats.OutHeader); ok {
		renamed := *header
		renamed.RemoteAddr = named(header.RemoteAddr)
		event = &renamed
	}
	n.Handler.HandleRPC(ctx, event)
}

// messagePrefix is what HTTP/2 adds to the WireLength of a message. With it, a metric does not depend on the path.
const messagePrefix = 5

func inPayload(client bool, m any, size int) stats.InPayload {
	return stats.InPayload{Client: client, Payload: m, Length: size, CompressedLength: size, WireLength: size + messagePrefix, RecvTime: time.Now()}
}

func outPayload(client bool, m any, size int) stats.OutPayload {
	return stats.OutPayload{Client: client, Payload: m, Length: size, CompressedLength: size, WireLength: size + messagePrefix, SentTime: time.Now()}
}
