package kithgrpc

import (
	"context"
	"time"

	"google.golang.org/grpc/stats"
)

// observers get the events of the fast path. Callers check the length first, because each event is allocated.
type observers []stats.Handler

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

// messagePrefix is what HTTP/2 adds to the WireLength of a message. With it, a metric does not depend on the path.
const messagePrefix = 5

func inPayload(client bool, m any, size int) *stats.InPayload {
	return &stats.InPayload{Client: client, Payload: m, Length: size, CompressedLength: size, WireLength: size + messagePrefix, RecvTime: time.Now()}
}

func outPayload(client bool, m any, size int) *stats.OutPayload {
	return &stats.OutPayload{Client: client, Payload: m, Length: size, CompressedLength: size, WireLength: size + messagePrefix, SentTime: time.Now()}
}
