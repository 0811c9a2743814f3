package kithgrpc_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	pb "google.golang.org/grpc/health/grpc_health_v1"

	"kith/cluster"
	"kith/kithgrpc"
	"kith/p2p/p2ptest"
)

// One member offers a generated service under the name "search", and another one calls it.
func Example() {
	network := new(p2ptest.Network)
	defer network.Close()
	provider := startInMemory(network, "provider")
	defer provider.Close()
	caller := startInMemory(network, "caller", "provider:24080")
	defer caller.Close()

	srv := &kithgrpc.Server{Node: provider, Name: "search"}
	pb.RegisterHealthServer(srv, health.NewServer())
	if err := srv.Start(); err != nil {
		log.Fatal(err)
	}
	defer srv.Close()

	conn, err := (&kithgrpc.Dialer{Node: caller}).NewClient("search")
	if err != nil {
		log.Fatal(err)
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	// Without WaitForReady, the call fails if the caller has not learned of a provider yet.
	reply, err := pb.NewHealthClient(conn).Check(ctx, &pb.HealthCheckRequest{}, grpc.WaitForReady(true))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(reply.Status)
	// Output: SERVING
}

// startInMemory starts a member without sockets or certificates. A real program gets its node from cluster.Join.
func startInMemory(network *p2ptest.Network, name string, seeds ...string) *cluster.Node {
	n := &cluster.Node{
		Name: name, Transport: network.Transport(name), Signer: p2ptest.Key(name),
		ListenAddr: name + ":24080", Seeds: seeds, Logger: slog.New(slog.DiscardHandler),
	}
	if err := n.Start(); err != nil {
		log.Fatal(err)
	}
	return n
}
