// Package kithotel traces the requests and one-way messages of a node with OpenTelemetry. Before the node starts, set
//
//	n.Tracer = kithotel.Tracer(otel.GetTracerProvider(), propagation.NewCompositeTextMapPropagator(propagation.TraceContext{}, propagation.Baggage{}))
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

	"kith/cluster/errcode"
	"kith/port"
)

// Tracer makes a span for each call at both ends; that of the handler is a child of that of the caller. A span has the
// name of the service, or else the number of the port. Any error but a [*port.Error] marks it as failed.
// The attributes follow OpenTelemetry's conventions for RPC and for messaging; docs/TRACING.md lists them.
//
// Each attempt on a connected port is a span, so a call that finds no provider or port has none. Leaving the loop over
// the replies of RequestAll cancels the spans that are open. The keys of a propagator work in any letter case.
//
// The propagator writes and reads the header. That of otel.GetTextMapPropagator does neither until the program sets one.
func Tracer(provider trace.TracerProvider, propagator propagation.TextMapPropagator) port.Tracer {
	tracer := provider.Tracer("kith/kithotel")
	return func(ctx context.Context, c port.Call) (context.Context, func(error)) {
		if c.Incoming {
			ctx = propagator.Extract(ctx, received{propagation.MapCarrier(c.Header)})
		}
		name := cmp.Or(c.Service, strconv.Itoa(int(c.Port)))
		ctx, span := tracer.Start(ctx, name, trace.WithSpanKind(kindOf(c)), trace.WithAttributes(attributesOf(c, name)...))
		if !c.Incoming {
			h := make(port.Header)
			propagator.Inject(ctx, propagation.MapCarrier(h))
			ctx = port.WithHeader(ctx, h)
		}
		return ctx, func(err error) { end(span, c.Incoming, err) }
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

// attributesOf returns what a span has from its start, so that samplers see it.
func attributesOf(c port.Call, name string) []attribute.KeyValue {
	all := append(make([]attribute.KeyValue, 0, 8), attribute.Int("kith.port", int(c.Port)))
	if c.PeerName != "" {
		all = append(all, attribute.String("kith.peer", c.PeerName))
	}
	if c.PeerName != "" && !c.Incoming {
		all = append(all, attribute.String("server.address", c.PeerName), attribute.Int("server.port", int(c.Port)))
	}
	if c.Mode != port.Send {
		return append(all, attribute.String("rpc.system.name", "kith"), attribute.String("rpc.method", name))
	}
	operation := "send"
	if c.Incoming {
		operation = "process"
	}
	return append(all,
		attribute.String("messaging.system.name", "kith"), attribute.String("messaging.destination.name", name),
		attribute.String("messaging.operation.name", operation), attribute.String("messaging.operation.type", operation),
	)
}

func end(span trace.Span, incoming bool, err error) {
	defer span.End() // also if a method of the handler's error panics
	if _, expected := errors.AsType[*port.Error](err); err != nil && !expected {
		span.SetAttributes(attribute.String("error.type", errorType(incoming, err)))
		span.SetStatus(codes.Error, err.Error())
	}
}

func errorType(incoming bool, err error) string {
	switch {
	case errors.Is(err, context.Canceled):
		return "ECANCELED" // errcode does not tell it from the loss of a session
	case incoming:
		return "EHANDLER" // the code of an error that the handler passes on is about another call
	}
	return errcode.Of(err).Socket
}
