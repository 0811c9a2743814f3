package grpc

import (
	"context"
	"log/slog"
	"os/exec"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/interop"
	pb "google.golang.org/grpc/interop/grpc_testing"

	"kith/cluster"
	"kith/internal/proctest"
	"kith/kithgrpc"
)

func checkAsGuest(ctx context.Context, n *cluster.Node) (*healthpb.HealthCheckResponse, error) {
	conn, err := (&kithgrpc.Dialer{Node: n}).NewClient("search")
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{}, grpc.WaitForReady(true))
}

// A machine runs commands in a directory of its own, and finds only its own node.
type machine struct {
	t   *testing.T
	dir string
}

func (m machine) command(line string) *exec.Cmd {
	cmd := shell{t: m.t}.command(line)
	cmd.Dir = m.dir
	cmd.Env = append(cmd.Env, "XDG_RUNTIME_DIR="+m.dir, "KITH_LOCAL_HOST=127.0.0.1:0")
	return cmd
}

// run returns the output of a line. If the line ends in &, it waits until the node is ready instead.
func (m machine) run(line string) string {
	cmd := m.command(line)
	if !strings.HasSuffix(line, "&") {
		out, err := cmd.Output()
		check(m.t, err)
		return string(out)
	}
	check(m.t, cmd.Start())
	m.t.Cleanup(func() { _ = cmd.Wait() }) // its context has killed it
	await(m.t, "node", func() bool { return m.command("kith health").Run() == nil })
	return ""
}

func startInvited(t *testing.T, token string) *cluster.Node {
	n, err := cluster.Join(withPatience(t), token, t.TempDir())
	check(t, err)
	n.ListenAddr = "127.0.0.1:0"
	n.Logger = slog.New(slog.DiscardHandler)
	check(t, n.Start())
	t.Cleanup(func() { n.Close() })
	return n
}

func TestGuest(t *testing.T) {
	t.Parallel()
	pub, carol, ctx := machine{t, t.TempDir()}, machine{t, t.TempDir()}, withPatience(t)
	pub.run("kith init --name pub")
	pub.run("kith up -c pub.json &")
	worker := startInvited(t, pub.run("kith invite 'worker-*'"))
	mustServe(t, worker, "billing", interop.NewTestServer())
	mustServe(t, worker, "search", interop.NewTestServer())

	address := proctest.Address(t)
	lines := example(t, "docs/GUESTS.md#a-guest-for-a-grpc-service", address)
	typed := func(i int) string { return strings.SplitN(lines[i], "$ ", 2)[1] }
	await(t, "provider", func() bool { return strings.Count(pub.run(typed(0)), "search") == 2 })
	carol.run(strings.Replace(typed(3), lines[2], strings.TrimSpace(pub.run(typed(1))), 1))
	if reply := strings.Join(strings.Fields(carol.run(typed(4))), ""); reply != lines[5] {
		t.Errorf("%s = %s, want %s", typed(4), reply, lines[5])
	}
	other := carol.command(strings.Replace(typed(4), "search", "billing", 1))
	if err := other.Run(); other.ProcessState.ExitCode() != 7 {
		t.Errorf("the call of another service = %v, want exit code 7", err)
	}

	carol.run(typed(6))
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	check(t, err)
	defer conn.Close()
	interop.DoPingPong(ctx, pb.NewTestServiceClient(conn), grpc.WaitForReady(true))

	reply, err := checkAsGuest(ctx, startInvited(t, pub.run(strings.Replace(typed(1), "carol", "dave", 1))))
	if reply.GetStatus() != healthpb.HealthCheckResponse_SERVING {
		t.Errorf("checkAsGuest = %v, %v, want SERVING", reply, err)
	}
}
