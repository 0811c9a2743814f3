package cli

import (
	"log/slog"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"testing"

	"kith/cert"
	"kith/cluster"
	"kith/control/internal/backend"
	"kith/control/internal/locate"
	attached "kith/control/internal/programs"
	"kith/dash"
)

func TestHealth_AgreesWithProbe(t *testing.T) {
	t.Parallel()
	dir := cert.Dir{Path: t.TempDir()}
	if _, err := dir.CreateCA(cert.CAOptions{}); err != nil {
		t.Fatal(err)
	}
	if _, err := dir.Issue(cert.NodeOptions{Name: "a"}); err != nil {
		t.Fatal(err)
	}
	n := &cluster.Node{CA: dir.CAPath(), Cert: dir.CertPath("a"), Key: dir.KeyPath("a"), Logger: slog.New(slog.DiscardHandler)}
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	socket := filepath.Join(dir.Path, "s")
	l, err := locate.Listen(socket, n.ID().ID.String(), n.ID().ID.Short())
	if err != nil {
		t.Fatal(err)
	}
	server := &attached.Server{Backend: backend.New(n, nil, backend.Info{}), Listener: l}
	server.Start()
	defer server.Close()
	check := func(wantProbe, wantExit int, want string) {
		t.Helper()
		probe := httptest.NewRecorder()
		(&dash.Server{Node: n}).Handler().ServeHTTP(probe, httptest.NewRequest("GET", "/readyz", nil))
		cmd := exec.Command("kith", "--node", socket, "health")
		out, err := cmd.CombinedOutput()
		if probe.Code != wantProbe || cmd.ProcessState.ExitCode() != wantExit || string(out) != want {
			t.Errorf("/readyz = %d, kith health = %q, %v; want %d, %q, exit code %d", probe.Code, out, err, wantProbe, want, wantExit)
		}
	}
	check(200, 0, "ready\n")
	if err := n.Drain(t.Context()); err != nil {
		t.Fatal(err)
	}
	check(503, 1, "not ready: the node is draining: it accepts no new calls\n")
}
