// Package kithotel traces the requests and one-way messages of a node with OpenTelemetry. Before the node starts, set
//
//	n.Tracer = kithotel.Tracer(otel.GetTracerProvider(), propagation.TraceContext{})
//
// It is a module of its own, so that other programs do not depend on OpenTelemetry.
package kithotel

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"kith/port"
)

// Tracer makes a span for each call at both ends; that of the handler is a child of that of the caller. A span has the
// name of the service, or else the number of the port. Any error but a [*port.Error] marks it as failed.
//
// The propagator writes and reads the header. That of otel.GetTextMapPropagator does neither until the program sets one.
func Tracer(provider trace.TracerProvider, propagator propagation.TextMapPropagator) port.Tracer {
	tracer := provider.Tracer("kith/kithotel")
	return func(ctx context.Context, c port.Call) (context.Context, func(error)) {
		if c.Incoming {
			ctx = propagator.Extract(ctx, received{propagation.MapCarrier(c.Header)})
		}
		ctx, span := tracer.Start(ctx, cmp.Or(c.Service, strconv.Itoa(int(c.Port))), trace.WithSpanKind(kindOf(c)))
		if span.IsRecording() {
			span.SetAttributes(
				attribute.String("rpc.system", "kith"), attribute.Int("kith.port", int(c.Port)), attribute.String("kith.peer", c.PeerName),
			)
		}
		if !c.Incoming {
			h := make(port.Header)
			propagator.Inject(ctx, propagation.MapCarrier(h))
			ctx = port.WithHeader(ctx, h)
		}
		return ctx, func(err error) { end(span, err) }
	}
}

// received finds the entries of a propagator whose keys have capitals, which the sender has lower-cased.
type received struct{ propagation.MapCarrier }

func (r received) Get(key string) string { return r.MapCarrier[strings.ToLower(key)] }

func kindOf(c port.Call) trace.SpanKind {
	switch {
	case c.Mode == port.Send && c.Incoming:
		return trace.SpanKindConsumer
	case c.Mode == port.Send:
		return trace.SpanKindProducer
	case c.Incoming:
		return trace.SpanKindServer
	}
	return trace.SpanKindClient
}

func end(span trace.Span, err error) {
	defer span.End() // also if a method of the handler's error panics
	if _, expected := errors.AsType[*port.Error](err); err != nil && !expected {
		span.SetStatus(codes.Error, err.Error())
	}
}
