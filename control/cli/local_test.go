package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kith/cert"
	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/control/internal/frames"
	"kith/control/internal/frames/framestest"
	"kith/control/internal/locate"
)

// A localCluster has members that run like the nodes of programs in other languages: kith up receives its
// configuration from its parent, and exits with it.
type localCluster struct {
	certs cert.Dir
	seed  string
}

func newLocalCluster(t testing.TB, names ...string) *localCluster {
	t.Helper()
	dir := cert.Dir{Path: t.TempDir()}
	_, err := dir.CreateCA(cert.CAOptions{Name: "test"})
	for _, name := range names {
		_, failed := dir.Issue(cert.NodeOptions{Name: name})
		err = errors.Join(err, failed)
	}
	if err != nil {
		t.Fatal(err)
	}
	return &localCluster{certs: dir}
}

func (l *localCluster) config(name string) string {
	text, _ := json.Marshal(map[string]any{ // never fails for texts
		"ca_cert_file": l.certs.CAPath(), "cert_file": l.certs.CertPath(name), "key_file": l.certs.KeyPath(name),
		"local_host": "127.0.0.1:0", "seed_host": l.seed,
	})
	return string(text)
}

// A localNode is a running member.
type localNode struct {
	socket string
	stdin  io.Closer
	cmd    *exec.Cmd
	ended  chan error
}

// start starts a member and returns when it answers. It exits when the test finishes.
func (l *localCluster) start(t testing.TB, name string, flags ...string) *localNode {
	t.Helper()
	n := &localNode{socket: locate.PathIn(l.certs.Path, name), ended: make(chan error, 1)}
	cmd := exec.Command("kith", append([]string{"up", "-c", "-", "--while-stdin", "--admin", n.socket}, flags...)...)
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	var output bytes.Buffer
	cmd.Stdout, cmd.Stderr, n.stdin, n.cmd = &output, &output, stdin, cmd
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() { n.ended <- cmd.Wait() }()
	t.Cleanup(func() {
		stdin.Close()
		if err := <-n.ended; err != nil || t.Failed() {
			t.Errorf("member %s: %v\n%s", name, err, output.String())
		}
	})
	if _, err := io.WriteString(stdin, l.config(name)+"\n"); err != nil {
		t.Fatal(err)
	}
	return n
}

// connect returns a program that is connected with the node. It waits until the node has started.
func (n *localNode) connect(t testing.TB) *framestest.Client {
	t.Helper()
	for {
		c, err := framestest.Dial(n.socket)
		if err == nil {
			t.Cleanup(c.Close)
			return c
		}
		select {
		case ended := <-n.ended:
			n.ended <- ended
			t.Fatalf("the node has ended: %v; %v", ended, err)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func localDo(t testing.TB, c *framestest.Client, op string, result any) (id uint32) {
	t.Helper()
	id, err := c.Do(t.Context(), op, result)
	if err != nil {
		t.Fatalf("%s: %v", op, err)
	}
	return id
}

// startEcho starts two members. It returns a program that is connected with port 7 of the other one, where
// another program returns each message.
func startEcho(t testing.TB) (c *framestest.Client, connect uint32) {
	t.Helper()
	l := newLocalCluster(t, "a", "b")
	b := l.start(t, "b").connect(t)
	var status admin.Status
	localDo(t, b, `{"do":"status"}`, &status)
	l.seed = status.Listening
	_, err := b.Serve(t.Context(), `{"do":"serve","port":7,"name":"echo","mode":"request"}`,
		func(m *frames.MessageBody, reply func([]byte, error)) { reply(bytes.Clone(m.Data), nil) })
	if err != nil {
		t.Fatal(err)
	}
	c = l.start(t, "a").connect(t)
	localDo(t, c, `{"do":"ready"}`, nil)
	return c, localDo(t, c, `{"do":"connect","peer":"b","port":7}`, nil)
}

func TestLocal_Programs(t *testing.T) {
	t.Parallel()
	c, connect := startEcho(t)
	reply, err := c.Request(t.Context(), frames.RequestBody{Connect: connect, Data: []byte("hello")})
	if string(reply) != "hello" || err != nil {
		t.Errorf("request returned %q, %v", reply, err)
	}
}

// The node sends the answer before it exits.
func TestLocal_Leave(t *testing.T) {
	t.Parallel()
	l := newLocalCluster(t, "a")
	n := l.start(t, "a")
	c := n.connect(t)
	localDo(t, c, `{"do":"leave"}`, nil)
	if err := c.Done(); !errors.Is(err, io.EOF) {
		t.Errorf("the connection ended with %v", err)
	}
	err := <-n.ended
	n.ended <- err
	if err != nil {
		t.Errorf("the node ended with %v", err)
	}
}

// The parent of a node learns from the exit code and standard error what is wrong with the configuration.
func TestLocal_InvalidConfiguration(t *testing.T) {
	t.Parallel()
	for config, want := range map[string]string{
		`{"seed_host": 5`:    "config: standard input: unexpected EOF",
		`{"nonsense": true}`: "nonsense",
	} {
		cmd := exec.Command("kith", "up", "-c", "-", "--while-stdin")
		cmd.Stdin = strings.NewReader(config)
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != int(exit.Config) || !strings.Contains(string(out), want) {
			t.Errorf("kith up with %s: %v\n%s", config, err, out)
		}
	}
}

func TestLocal_UnreadableInput(t *testing.T) {
	t.Parallel()
	l := newLocalCluster(t, "a")
	config := filepath.Join(l.certs.Path, "a.json")
	if err := os.WriteFile(config, []byte(l.config("a")), 0o600); err != nil {
		t.Fatal(err)
	}
	dir, err := os.Open(l.certs.Path)
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	cmd := exec.Command("kith", "up", "-c", config, "--while-stdin", "--admin", locate.PathIn(l.certs.Path, "a"))
	cmd.Stdin = dir
	if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), "--while-stdin: read") {
		t.Errorf("kith up with a directory as its input: %v\n%s", err, out)
	}
}

// Two nodes and the two programs share the machine. The programs are in one process.
func BenchmarkLocal(b *testing.B) {
	c, connect := startEcho(b)
	data := bytes.Repeat([]byte("x"), 64)
	for _, callers := range []int{1, 64} {
		b.Run(fmt.Sprint("callers=", callers), func(b *testing.B) {
			var all sync.WaitGroup
			var done atomic.Int64
			for range callers {
				all.Go(func() {
					for done.Add(1) <= int64(b.N) {
						if _, err := c.Request(b.Context(), frames.RequestBody{Connect: connect, Data: data}); err != nil {
							b.Error(err)
							return
						}
					}
				})
			}
			all.Wait()
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "requests/s")
		})
	}
}
