package grpc

import (
	"context"
	"sync"
	"testing"

	"google.golang.org/grpc"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/peer"

	"kith/kithgrpc"
	"kith/port"
)

func TestRollingRestart_ThroughRelay(t *testing.T) {
	t.Parallel()
	names := []string{"a", "b", "c"}
	l := newLab(t, "client", "a", "b", "c")
	caller, ctx := l.start("client"), withPatience(t)
	client := pb.NewTestServiceClient(dial(t, &kithgrpc.Dialer{Node: caller}, "search"))
	servers := make(map[string]*kithgrpc.Server)
	startProvider := func(name string) {
		servers[name] = start(t, &kithgrpc.Server{Node: l.start(name), Name: "search"}, hop{name: name})
	}
	awaitAllInUse := func() {
		for name, s := range servers {
			before := requests(s.Node)
			await(t, "calls at "+name, func() bool { return t.Failed() || requests(s.Node) > before+20 })
			if path, _ := caller.Path(s.Node.ID().ID); path.Relay != l.hub.ID().ID {
				t.Fatalf("the path to %s is %+v, want one through the hub", name, path)
			}
		}
	}
	for _, name := range names {
		startProvider(name)
	}
	_, err := client.UnaryCall(ctx, new(pb.SimpleRequest), grpc.WaitForReady(true))
	check(t, err)

	var callers sync.WaitGroup
	defer callers.Wait()
	restarting, stop := context.WithCancel(ctx)
	defer stop()
	for i := range 8 {
		path := []grpc.CallOption{grpc.StaticMethod(), grpc.EmptyCallOption{}}[i%2]
		callers.Go(func() {
			for restarting.Err() == nil && !t.Failed() {
				var p peer.Peer
				out, err := client.UnaryCall(ctx, new(pb.SimpleRequest), path, grpc.Peer(&p))
				if err != nil || out.Username != "client" || p.Addr.(port.Addr).Name != out.ServerId {
					t.Errorf("UnaryCall with %T = %v, %v from %#v", path, out, err, p.Addr)
				}
			}
		})
	}
	for _, name := range names {
		awaitAllInUse()
		check(t, shutdown(ctx, servers[name]))
		startProvider(name)
	}
	awaitAllInUse()
}
