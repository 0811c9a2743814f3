package grpc

import (
	"context"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
	"google.golang.org/grpc/interop"
	pb "google.golang.org/grpc/interop/grpc_testing"

	"kith/cluster/clustertest"
	"kith/kithgrpc"
)

// These are the cases that need no credentials of Google and no balancer of grpc-go. One that fails exits the process.
func TestInterop(t *testing.T) {
	for wantRequests, options := range map[uint64][]grpc.CallOption{7: nil, 0: {grpc.EmptyCallOption{}}} {
		synctest.Test(t, func(t *testing.T) {
			c := clustertest.Start(t, nil, "client", "server")
			start(t, &kithgrpc.Server{Node: c.Node("server"), Name: "interop"}, interop.NewTestServer())
			c.Wait()
			conn := dial(t, &kithgrpc.Dialer{Node: c.Node("client"), CallOptions: options}, "interop")
			for _, run := range []func(context.Context, pb.TestServiceClient, ...grpc.CallOption){
				interop.DoEmptyUnaryCall, interop.DoLargeUnaryCall, interop.DoClientStreaming, interop.DoServerStreaming,
				interop.DoPingPong, interop.DoEmptyStream, interop.DoTimeoutOnSleepingServer, interop.DoCancelAfterBegin,
				interop.DoCancelAfterFirstResponse, interop.DoCustomMetadata, interop.DoStatusCodeAndMessage,
				interop.DoSpecialStatusMessage,
			} {
				run(t.Context(), pb.NewTestServiceClient(conn))
			}
			interop.DoUnimplementedService(t.Context(), pb.NewUnimplementedServiceClient(conn))
			interop.DoUnimplementedMethod(t.Context(), conn)
			if got := requests(c.Node("server")); got != wantRequests {
				t.Errorf("%d calls have used the fast path, want %d", got, wantRequests)
			}
		})
	}
}
