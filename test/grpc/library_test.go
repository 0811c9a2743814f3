package grpc

import (
	"context"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/interop"
	pb "google.golang.org/grpc/interop/grpc_testing"

	"kith/cluster"
)

// through returns the options that pass all calls of another client to conn.
func through(conn *grpc.ClientConn) []grpc.DialOption {
	unary := func(ctx context.Context, method string, in, out any, _ *grpc.ClientConn, _ grpc.UnaryInvoker, o ...grpc.CallOption) error {
		return conn.Invoke(ctx, method, in, out, o...)
	}
	stream := func(ctx context.Context, d *grpc.StreamDesc, _ *grpc.ClientConn, method string, _ grpc.Streamer, o ...grpc.CallOption) (grpc.ClientStream, error) {
		return conn.NewStream(ctx, d, method, o...)
	}
	return []grpc.DialOption{grpc.WithChainUnaryInterceptor(unary), grpc.WithChainStreamInterceptor(stream)}
}

func TestLibrary_DialsForItself(t *testing.T) {
	l := newLab(t, "client", "a", "b")
	caller, providers := l.start("client"), []*cluster.Node{l.start("a"), l.start("b")}
	mustServe(t, providers[0], "search", interop.NewTestServer())
	conn := mustConnect(t, caller, "search")
	mustServe(t, providers[1], "search", interop.NewTestServer())

	intercepted := false
	middleware := func(ctx context.Context, method string, in, out any, c *grpc.ClientConn, next grpc.UnaryInvoker, o ...grpc.CallOption) error {
		intercepted = true
		return next(ctx, method, in, out, c, o...)
	}
	own := []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithChainUnaryInterceptor(middleware)}
	library, err := grpc.NewClient("passthrough:///unused", append(own, through(conn)...)...)
	check(t, err)
	defer library.Close()

	client, ctx := pb.NewTestServiceClient(library), withPatience(t)
	await(t, "calls on the fast path at both providers", func() bool {
		_, err := client.EmptyCall(ctx, new(pb.Empty))
		check(t, err)
		return requests(providers[0]) > 0 && requests(providers[1]) > 0
	})
	stream, err := client.FullDuplexCall(ctx)
	check(t, err)
	check(t, exchange(stream))
	if !intercepted {
		t.Error("the calls have bypassed the interceptor of the library")
	}
}
