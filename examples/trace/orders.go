// Trace follows one request through three languages with OpenTelemetry:
//
//	shop.mjs (Node.js) → orders.go (Go) → stock.py (Python)
//
// The script run.sh starts all three and prints their spans. This program is the service orders. It runs until its
// input ends:
//
//	go run . PKI
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"
	"time"

	"go.opentelemetry.io/otel/propagation"
	sdk "go.opentelemetry.io/otel/sdk/trace"

	"kith/cluster"
	"kith/kithotel"
	"kith/port"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: orders PKI")
	}
	if err := run(os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func run(pki string) error {
	provider := sdk.NewTracerProvider(sdk.WithSyncer(printer{}))
	w3c := propagation.NewCompositeTextMapPropagator(propagation.TraceContext{}, propagation.Baggage{})
	n := &cluster.Node{
		CA: filepath.Join(pki, "ca.pem"), Cert: filepath.Join(pki, "orders.crt"), Key: filepath.Join(pki, "orders.key"),
		ListenAddr: "127.0.0.1:0",
		Tracer:     kithotel.Tracer(provider, w3c),
	}
	order := func(ctx context.Context, m *port.Message) ([]byte, error) {
		item, err := n.Service("stock").Request(ctx, m.Data) // ctx continues the trace
		if err != nil {
			return nil, err
		}
		return fmt.Appendf(nil, "%s for %s", item, m.Header["user"]), nil
	}
	if err := n.Handle(1, "orders", port.Request, port.HandlerFunc(order)); err != nil {
		return err
	}
	if err := n.Start(); err != nil {
		return err
	}
	defer n.Close()
	fmt.Println("address", n.Addr())

	joining, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	if err := n.AwaitMember(joining, "stock", 1); err != nil {
		return err
	}
	fmt.Println("ready")
	_, err := io.Copy(io.Discard, os.Stdin)
	return errors.Join(err, n.Shutdown(context.Background()), provider.Shutdown(context.Background()))
}

// A printer prints spans. A real program has an exporter for OTLP in its place.
type printer struct{}

func (printer) ExportSpans(_ context.Context, spans []sdk.ReadOnlySpan) error {
	for _, s := range spans {
		fmt.Println("span", s.SpanContext().TraceID(), s.SpanContext().SpanID(), s.Parent().SpanID(), "orders", s.SpanKind(), s.Name())
	}
	return nil
}

func (printer) Shutdown(context.Context) error { return nil }
