package kithgrpc_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	pb "google.golang.org/grpc/health/grpc_health_v1"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/kithgrpc"
)

// runReadme begins with the example of the README.
func runReadme(ctx context.Context, n *cluster.Node, impl pb.HealthServer) error {
	srv := &kithgrpc.Server{Node: n, Name: "search"} // instead of grpc.NewServer and a listener
	pb.RegisterHealthServer(srv, impl)               // any generated service
	if err := srv.Start(); err != nil {
		return err
	}
	defer srv.Close()

	conn, err := (&kithgrpc.Dialer{Node: n}).NewClient("search") // a *grpc.ClientConn, on any member
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = pb.NewHealthClient(conn).Check(ctx, &pb.HealthCheckRequest{}, grpc.WaitForReady(true))
	return err
}

func TestReadme(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, func(*cluster.Node) {}, "a")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := runReadme(ctx, c.Node("a"), health.NewServer()); err != nil {
			t.Error(err)
		}
	})
}
