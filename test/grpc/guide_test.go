package grpc

import (
	"context"
	"errors"
	"fmt"
	"net"
	"testing"

	"go.opentelemetry.io/contrib/instrumentation/google.golang.org/grpc/otelgrpc"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/reflection"
	"google.golang.org/grpc/stats"

	"kith/cluster"
	"kith/kithgrpc"
)

func serve(n *cluster.Node, name string, impl pb.TestServiceServer) (*kithgrpc.Server, error) {
	srv := &kithgrpc.Server{Node: n, Name: name, StatsHandlers: []stats.Handler{otelgrpc.NewServerHandler()}}
	pb.RegisterTestServiceServer(srv, impl)
	healthpb.RegisterHealthServer(srv, health.NewServer())
	reflection.Register(srv)
	return srv, srv.Start()
}

// connect returns the argument for pb.NewTestServiceClient.
func connect(n *cluster.Node, name string) (*grpc.ClientConn, error) {
	d := &kithgrpc.Dialer{Node: n, StatsHandlers: []stats.Handler{otelgrpc.NewClientHandler()}}
	return d.NewClient(name)
}

func shutdown(ctx context.Context, srv *kithgrpc.Server) error {
	return errors.Join(srv.Shutdown(ctx), srv.Node.Shutdown(ctx))
}

func mustServe(t *testing.T, n *cluster.Node, name string, impl pb.TestServiceServer) {
	srv, err := serve(n, name, impl)
	check(t, err)
	t.Cleanup(func() { check(t, srv.Close()) })
}

// mustConnect returns when n knows both ports of a provider.
func mustConnect(t *testing.T, n *cluster.Node, name string) *grpc.ClientConn {
	await(t, "provider of "+name, func() bool { return len(n.Service(name).Providers()) == 2 })
	conn, err := connect(n, name)
	check(t, err)
	t.Cleanup(func() { check(t, conn.Close()) })
	return conn
}

// serveTCP starts a server that has not moved to Kith, and returns its address.
func serveTCP(t *testing.T, impl pb.TestServiceServer) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	s := grpc.NewServer(grpc.StatsHandler(otelgrpc.NewServerHandler()))
	pb.RegisterTestServiceServer(s, impl)
	go s.Serve(ln)
	t.Cleanup(s.Stop)
	return ln.Addr().String()
}

func connectTCP(t *testing.T, address string) *grpc.ClientConn {
	conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithNoProxy(),
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithStatsHandler(otelgrpc.NewClientHandler()))
	check(t, err)
	t.Cleanup(func() { check(t, conn.Close()) })
	return conn
}

// A client calls web, which calls search, which calls geo. The servers move to Kith one after the other.
func TestMove_KeepsOneTraceAcrossThreeHops(t *testing.T) {
	otel.SetTextMapPropagator(propagation.TraceContext{})
	names := []string{"geo", "search", "web", "client"}
	for moved := range len(names) {
		t.Run(fmt.Sprint(moved, " moved"), func(t *testing.T) {
			spans := tracetest.NewSpanRecorder()
			otel.SetTracerProvider(trace.NewTracerProvider(trace.WithSpanProcessor(spans)))
			l := newLab(t, names...)
			var nodes []*cluster.Node
			for _, name := range names {
				nodes = append(nodes, l.start(name))
			}
			var next pb.TestServiceClient
			for i, name := range names[:3] {
				if impl := (hop{name: name, next: next}); i < moved {
					mustServe(t, nodes[i], name, impl)
					next = pb.NewTestServiceClient(mustConnect(t, nodes[i+1], name))
				} else {
					next = pb.NewTestServiceClient(connectTCP(t, serveTCP(t, impl)))
				}
			}
			_, err := next.UnaryCall(withPatience(t), new(pb.SimpleRequest))
			check(t, err)
			expectChain(t, spans)
			for i, n := range nodes[:moved] {
				if requests(n) != 1 {
					t.Errorf("the call to %s has not used the fast path", names[i])
				}
			}
		})
	}
}

// expectChain checks that there is a span for each end of three calls, and that each is the parent of the next.
func expectChain(t *testing.T, spans *tracetest.SpanRecorder) {
	await(t, "six spans", func() bool { return len(spans.Ended()) >= 6 })
	all := spans.Started()
	if len(all) != 6 {
		t.Fatalf("there are %d spans, want 6", len(all))
	}
	for i, span := range all[1:] {
		if got, want := span.Parent(), all[i].SpanContext(); got.TraceID() != want.TraceID() || got.SpanID() != want.SpanID() {
			t.Errorf("the parent of span %d is %v, want %v", i+1, got.SpanID(), want.SpanID())
		}
	}
}

func TestHealth(t *testing.T) {
	l := newLab(t, "client")
	mustServe(t, l.hub, "search", hop{})
	client, ctx := healthpb.NewHealthClient(mustConnect(t, l.start("client"), "search")), withPatience(t)
	checked, err := client.Check(ctx, new(healthpb.HealthCheckRequest))
	check(t, err)
	stream, err := client.Watch(ctx, new(healthpb.HealthCheckRequest))
	check(t, err)
	watched, err := stream.Recv()
	check(t, err)
	if want := healthpb.HealthCheckResponse_SERVING; checked.Status != want || watched.Status != want {
		t.Errorf("Check = %v and Watch = %v, want %v", checked, watched, want)
	}
}
