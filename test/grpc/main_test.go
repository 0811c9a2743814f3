// Package grpc tests kithgrpc with what the main module should not depend on: the interop cases of grpc-go,
// OpenTelemetry, grpcurl and grpc-js. It also runs the examples of docs/GRPC.md.
package grpc

import (
	"context"
	"log/slog"
	"os"
	"testing"
	"time"

	"google.golang.org/grpc"
	pb "google.golang.org/grpc/interop/grpc_testing"

	"kith/cert"
	"kith/cluster"
	"kith/internal/proctest"
	"kith/kithgrpc"
	"kith/port"
)

func TestMain(m *testing.M) { os.Exit(proctest.Run(m)) }

// patience is long enough for a busy machine.
const patience = 2 * time.Minute

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	if !proctest.Poll(patience, done) {
		t.Fatalf("no %s within %v", what, patience)
	}
}

func withPatience(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

// A lab is a cluster with certificates on loopback. Only its hub listens, so that relays between the others.
type lab struct {
	t   *testing.T
	pki cert.Dir
	hub *cluster.Node
}

func newLab(t *testing.T, names ...string) *lab {
	l := &lab{t: t, pki: cert.Dir{Path: t.TempDir()}}
	_, err := l.pki.CreateCA(cert.CAOptions{})
	check(t, err)
	for _, name := range append(names, "hub") {
		_, err := l.pki.Issue(cert.NodeOptions{Name: name})
		check(t, err)
	}
	l.hub = l.start("hub")
	return l
}

func (l *lab) start(name string) *cluster.Node {
	n := &cluster.Node{CA: l.pki.CAPath(), Cert: l.pki.CertPath(name), Key: l.pki.KeyPath(name), Logger: slog.New(slog.DiscardHandler)}
	if l.hub == nil {
		n.ListenAddr = "127.0.0.1:0"
	} else {
		n.Seeds = []string{l.hub.Addr().String()}
	}
	check(l.t, n.Start())
	l.t.Cleanup(func() { n.Close() })
	check(l.t, n.AwaitJoin(withPatience(l.t)))
	return n
}

func start(t *testing.T, s *kithgrpc.Server, impl pb.TestServiceServer) *kithgrpc.Server {
	pb.RegisterTestServiceServer(s, impl)
	check(t, s.Start())
	t.Cleanup(func() { check(t, s.Close()) })
	return s
}

func dial(t *testing.T, d *kithgrpc.Dialer, name string) *grpc.ClientConn {
	conn, err := d.NewClient(name)
	check(t, err)
	t.Cleanup(func() { check(t, conn.Close()) })
	return conn
}

// requests counts the calls that have reached a node on the fast path.
func requests(n *cluster.Node) (calls uint64) {
	for _, p := range n.Ports() {
		if p.Mode == port.Request {
			calls += p.Stats.Calls
		}
	}
	return calls
}

// A hop answers with its name and that of the caller, or passes the call on.
type hop struct {
	pb.UnimplementedTestServiceServer
	name string
	next pb.TestServiceClient
}

func (h hop) UnaryCall(ctx context.Context, in *pb.SimpleRequest) (*pb.SimpleResponse, error) {
	if h.next != nil {
		return h.next.UnaryCall(ctx, in)
	}
	time.Sleep(5 * time.Millisecond)
	return &pb.SimpleResponse{ServerId: h.name, Username: kithgrpc.Caller(ctx)}, nil
}
