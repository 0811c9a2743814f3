package kithotel_test

import (
	"context"
	"testing"
	"testing/synctest"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/propagation"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/kithotel"
	"kith/port"
)

// The test contains the Go code of docs/TRACING.md.
func TestGuide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spans := tracetest.NewSpanRecorder()
		otel.SetTracerProvider(sdk.NewTracerProvider(sdk.WithSpanProcessor(spans)))
		tenant := port.HandlerFunc(func(_ context.Context, m *port.Message) ([]byte, error) { return []byte(m.Header["tenant"]), nil })
		n := clustertest.Start(t, func(n *cluster.Node) {
			n.Tracer = kithotel.Tracer(otel.GetTracerProvider(), propagation.NewCompositeTextMapPropagator(propagation.TraceContext{}, propagation.Baggage{}))
			if err := n.Handle(1, "orders", port.Request, tenant); err != nil {
				t.Fatal(err)
			}
		}, "a").Node("a")
		ctx, data := t.Context(), []byte("a book")
		ctx = port.WithHeader(ctx, port.Header{"tenant": "t1"})
		reply, err := n.Service("orders").Request(ctx, data) // the handler reads m.Header["tenant"]
		if string(reply) != "t1" || err != nil {
			t.Errorf("Request = %q, %v", reply, err)
		}
		if s := spans.Ended(); len(s) != 2 || s[0].Parent().SpanID() != s[1].SpanContext().SpanID() {
			t.Errorf("the spans are %v, want a child and its parent", s)
		}
	})
}
