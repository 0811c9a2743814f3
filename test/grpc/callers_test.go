package grpc

import (
	"encoding/json"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/interop"
	pb "google.golang.org/grpc/interop/grpc_testing"

	"kith/internal/manual"
	"kith/internal/proctest"
	"kith/kithgrpc"
)

// A shell runs commands beside a member of kith up, in the directory of its local socket.
type shell struct {
	t      *testing.T
	socket string
}

func (l *lab) up(name string) shell {
	s, file := shell{l.t, filepath.Join(l.pki.Path, "node.sock")}, filepath.Join(l.pki.Path, "node.json")
	config, err := json.Marshal(map[string]string{
		"ca_cert_file": l.pki.CAPath(), "cert_file": l.pki.CertPath(name), "key_file": l.pki.KeyPath(name),
		"local_host": "127.0.0.1:0", "seed_host": l.hub.Addr().String(),
	})
	check(l.t, err)
	check(l.t, os.WriteFile(file, config, 0o600))
	s.background("kith up -c " + file + " --admin " + s.socket)
	await(l.t, "node", func() bool { return s.command("kith ping hub -n 1").Run() == nil })
	return s
}

func (s shell) command(line string) *exec.Cmd {
	path := filepath.Dir(proctest.Kith(s.t)) + string(os.PathListSeparator) + os.Getenv("PATH")
	cmd := exec.CommandContext(withPatience(s.t), "sh", "-c", "exec "+strings.TrimSuffix(line, " &"))
	cmd.Env = append(os.Environ(), "PATH="+path, "KITH_NODE="+s.socket, "no_grpc_proxy=127.0.0.1")
	cmd.Dir = filepath.Dir(s.socket)
	cmd.Stderr = s.t.Output()
	return cmd
}

func (s shell) background(line string) {
	cmd := s.command(line)
	check(s.t, cmd.Start())
	s.t.Cleanup(func() { _ = cmd.Wait() }) // its context has killed it
}

// expect ignores white space, which protojson varies on purpose.
func (s shell) expect(line, want string) {
	s.t.Helper()
	out, err := s.command(line).Output()
	if err != nil || !strings.Contains(strings.Join(strings.Fields(string(out)), ""), want) {
		s.t.Errorf("%s: %v\n%s\nwant %s", line, err, out, want)
	}
}

// example returns the lines of a block of the manual, with the port of an address in place of 9000.
func example(t *testing.T, id, address string) []string {
	text, err := manual.Find(id)
	check(t, err)
	_, number, err := net.SplitHostPort(address)
	check(t, err)
	return strings.Split(strings.ReplaceAll(strings.TrimSpace(text), "9000", number), "\n")
}

func need(t *testing.T, program string) {
	if _, err := exec.LookPath(program); err != nil {
		t.Skipf("SKIP %s: no tool", program)
	}
}

func TestOtherCallers(t *testing.T) {
	t.Parallel()
	l := newLab(t, "laptop")
	mustServe(t, l.hub, "search", interop.NewTestServer())
	sh, address := l.up("laptop"), proctest.Address(t)
	sh.expect(example(t, "docs/GRPC.md#call-with-json", address)[0], `{"payload":{"body":"AAAA"}}`)
	sh.expect("kith call @search /grpc.health.v1.Health/Check", `{"status":"SERVING"}`)

	lines := example(t, "docs/GRPC.md#other-languages", address)
	sh.background(lines[0])
	await(t, "local port", func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
	t.Run("grpcurl", func(t *testing.T) {
		need(t, "grpcurl")
		sh := shell{t, sh.socket}
		sh.expect(lines[1], "grpc.testing.TestService")
		sh.expect(lines[2], `{"payload":{"body":"AAAA"}}`)
		sh.expect(`grpcurl -plaintext -d '{"responseParameters": [{"size": 1}, {"size": 2}]}' `+address+" grpc.testing.TestService/StreamingOutputCall",
			`{"payload":{"body":"AA=="}}{"payload":{"body":"AAA="}}`)
	})
	t.Run("grpc-js", func(t *testing.T) {
		need(t, "npm")
		sh, dir := shell{t, sh.socket}, t.TempDir()
		check(t, os.CopyFS(dir, os.DirFS("js")))
		sh.expect("npm ci --silent --ignore-scripts --no-audit --no-fund --prefix "+dir, "")
		sh.expect("node "+filepath.Join(dir, "client.js")+" "+address, "check:0801error:NOT_FOUNDwatch:0801")
	})
}

func TestExposedServer(t *testing.T) {
	t.Parallel()
	l := newLab(t, "legacy")
	address := serveTCP(t, interop.NewTestServer())
	l.up("legacy").background(example(t, "docs/GRPC.md#move-one-server-at-a-time", address)[0])
	client, ctx := pb.NewTestServiceClient(dial(t, &kithgrpc.Dialer{Node: l.hub}, "search")), withPatience(t)
	_, err := client.EmptyCall(ctx, new(pb.Empty), grpc.WaitForReady(true))
	check(t, err)
	interop.DoLargeUnaryCall(ctx, client)
	interop.DoPingPong(ctx, client)
}
