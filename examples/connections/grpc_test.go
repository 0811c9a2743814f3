package connections

import (
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"

	"kith/cluster"
)

// serveGRPC offers a gRPC server to the members, on port 50051 of the cluster.
func serveGRPC(n *cluster.Node, server *grpc.Server) error {
	ln, err := n.Listen(50051, "grpc")
	if err != nil {
		return err
	}
	return server.Serve(ln)
}

// dialGRPC connects to the gRPC server of a member. The session between the members is encrypted, so gRPC
// needs no TLS; passthrough keeps it from looking for the name in DNS.
func dialGRPC(n *cluster.Node, member string) (*grpc.ClientConn, error) {
	return grpc.NewClient("passthrough:///"+member+":50051",
		grpc.WithContextDialer(n.Dial), grpc.WithTransportCredentials(insecure.NewCredentials()))
}

// Two members call each other. The service is the health check that gRPC brings along.
func TestGRPC_BothDirections(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	members := map[string]*cluster.Node{"a": l.node("a"), "b": l.node("b")}
	for name, n := range members {
		server, ended := grpc.NewServer(), make(chan struct{})
		grpc_health_v1.RegisterHealthServer(server, health.NewServer())
		go func() {
			defer close(ended)
			if err := serveGRPC(n, server); err != nil {
				t.Errorf("the server of %s: %v", name, err)
			}
		}()
		defer func() { server.Stop(); <-ended }()
	}
	for from, to := range map[string]string{"a": "b", "b": "a"} {
		conn, err := dialGRPC(members[from], to)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		client := grpc_health_v1.NewHealthClient(conn)
		reply, err := client.Check(l.context(), &grpc_health_v1.HealthCheckRequest{}, grpc.WaitForReady(true))
		if err != nil || reply.Status != grpc_health_v1.HealthCheckResponse_SERVING {
			t.Errorf("%s calls %s: %v, %v", from, to, reply, err)
		}
	}
}
