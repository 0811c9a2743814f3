//go:build linux

package main

import (
	"context"

	"go.opentelemetry.io/contrib/instrumentation/google.golang.org/grpc/otelgrpc"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/stats"

	"kith/kithgrpc"
)

// The systems "kithgrpc" and "grpc-go" run the same generated stubs and handlers, with default settings.

type stubServer struct {
	pb.UnimplementedBenchmarkServiceServer
	*end
}

func (s stubServer) UnaryCall(ctx context.Context, in *pb.SimpleRequest) (*pb.SimpleResponse, error) {
	_, err := s.answer(ctx, in.GetPayload().GetBody())
	return &pb.SimpleResponse{Payload: in.Payload}, err
}

func (s stubServer) StreamingCall(stream pb.BenchmarkService_StreamingCallServer) error {
	for {
		in, err := stream.Recv()
		for i := 0; err == nil && i < s.replies; i++ {
			err = stream.Send(&pb.SimpleResponse{Payload: in.Payload})
		}
		if err != nil {
			return err
		}
	}
}

// tracing samples and measures every call, and discards the spans.
func (e *end) tracing(newHandler func(...otelgrpc.Option) stats.Handler) []stats.Handler {
	if !e.traced {
		return nil
	}
	return []stats.Handler{newHandler(
		otelgrpc.WithTracerProvider(trace.NewTracerProvider(trace.WithBatcher(tracetest.NewNoopExporter()))),
		otelgrpc.WithMeterProvider(metric.NewMeterProvider(metric.WithReader(metric.NewManualReader()))),
		otelgrpc.WithPropagators(propagation.TraceContext{}),
	)}
}

func serveKithStubs(e *end) string {
	s := &kithgrpc.Server{Node: e.newNode(0), Name: service, StatsHandlers: e.tracing(otelgrpc.NewServerHandler)}
	pb.RegisterBenchmarkServiceServer(s, stubServer{end: e})
	must(s.Start())
	must(s.Node.Start())
	return s.Node.Addr().String()
}

func dialKithStubs(e *end, node int) call {
	d := &kithgrpc.Dialer{Node: e.newNode(node, e.Server.Addr), StatsHandlers: e.tracing(otelgrpc.NewClientHandler)}
	must(d.Node.Start())
	return e.callStubs(get(d.NewClient(service)))
}

func serveGRPCStubs(e *end) string {
	options := []grpc.ServerOption{grpc.Creds(credentials.NewTLS(tlsConfig(0)))}
	for _, h := range e.tracing(otelgrpc.NewServerHandler) {
		options = append(options, grpc.StatsHandler(h))
	}
	s, ln := grpc.NewServer(options...), e.listen()
	pb.RegisterBenchmarkServiceServer(s, stubServer{end: e})
	go func() { must(s.Serve(ln)) }()
	return ln.Addr().String()
}

func dialGRPCStubs(e *end, node int) call {
	options := []grpc.DialOption{grpc.WithTransportCredentials(credentials.NewTLS(tlsConfig(node))), grpc.WithNoProxy()}
	for _, h := range e.tracing(otelgrpc.NewClientHandler) {
		options = append(options, grpc.WithStatsHandler(h))
	}
	return e.callStubs(get(grpc.NewClient("passthrough:///"+e.Server.Addr, options...)))
}

// callStubs returns when the client has connected.
func (e *end) callStubs(conn *grpc.ClientConn) call {
	client := pb.NewBenchmarkServiceClient(conn)
	in := &pb.SimpleRequest{Payload: &pb.Payload{Body: e.request()}}
	get(client.UnaryCall(context.Background(), in, grpc.WaitForReady(true)))
	if e.replies == 0 {
		return func(ctx context.Context, data []byte) ([]byte, error) {
			out, err := client.UnaryCall(ctx, &pb.SimpleRequest{Payload: &pb.Payload{Body: data}})
			return out.GetPayload().GetBody(), err
		}
	}
	stream := get(client.StreamingCall(context.Background()))
	return func(context.Context, []byte) ([]byte, error) {
		var out *pb.SimpleResponse
		err := stream.Send(in)
		for i := 0; err == nil && i < e.replies; i++ {
			out, err = stream.Recv()
		}
		return out.GetPayload().GetBody(), err
	}
}
