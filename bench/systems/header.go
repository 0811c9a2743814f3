package systems

import (
	"context"
	"errors"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"kith/bench/load"
	"kith/port"
)

// WithTraceparent returns Kith and grpc-go with callers that add a traceparent to each request, and handlers that check it.
// The value is constant, so gRPC's header compression sends only an index.
func WithTraceparent() []load.System { return []load.System{kithHeader{}, grpcHeader{}} }

const (
	traceKey    = "traceparent"
	traceparent = "00-0123456789abcdef0123456789abcdef-0123456789abcdef-01"
)

var errNoTraceparent = errors.New("the request has no traceparent")

// An addingClient derives the context of each request.
type addingClient struct {
	load.Client
	add func(context.Context) context.Context
}

func (c addingClient) Request(ctx context.Context, payload []byte) ([]byte, error) {
	return c.Client.Request(c.add(ctx), payload)
}

type kithHeader struct{ kithSystem }

func (s kithHeader) Serve(id *load.Identity) (load.Server, error) {
	return s.serve(id, port.HandlerFunc(func(_ context.Context, m *port.Message) ([]byte, error) {
		if m.Header[traceKey] != traceparent {
			return nil, errNoTraceparent
		}
		return m.Data, nil
	}))
}

func (s kithHeader) Dial(ctx context.Context, id *load.Identity, addr string) (load.Client, error) {
	c, err := s.kithSystem.Dial(ctx, id, addr)
	return addingClient{c, func(ctx context.Context) context.Context {
		return port.WithHeader(ctx, port.Header{traceKey: traceparent})
	}}, err
}

type grpcHeader struct{ grpcSystem }

func (grpcHeader) Serve(id *load.Identity) (load.Server, error) {
	checking := service
	checking.Methods = []grpc.MethodDesc{{MethodName: "Echo", Handler: echoWithMetadata}}
	return serveGRPC(id, checking)
}

func echoWithMetadata(_ any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
	if !slices.Contains(metadata.ValueFromIncomingContext(ctx, traceKey), traceparent) {
		return nil, errNoTraceparent
	}
	var in []byte
	return &in, decode(&in)
}

func (s grpcHeader) Dial(ctx context.Context, id *load.Identity, addr string) (load.Client, error) {
	c, err := s.grpcSystem.Dial(ctx, id, addr)
	return addingClient{c, func(ctx context.Context) context.Context {
		return metadata.AppendToOutgoingContext(ctx, traceKey, traceparent)
	}}, err
}
