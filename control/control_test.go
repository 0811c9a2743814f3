package control_test

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"testing"
	"time"

	"kith/cluster"
	"kith/control"
	"kith/control/internal/admin"
	"kith/control/internal/frames"
	"kith/control/internal/frames/framestest"
	"kith/control/internal/locate"
	"kith/control/internal/programs"
	"kith/internal/proctest"
	"kith/p2p/p2ptest"
	"kith/port"
)

func TestMain(m *testing.M) { os.Exit(proctest.Run(m)) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newNode returns a node that has not started.
func newNode(t *testing.T) *cluster.Node {
	network := new(p2ptest.Network)
	t.Cleanup(func() { network.Close() })
	n := &cluster.Node{
		Transport: network.Transport("a"), Signer: p2ptest.Key("a"), Name: "a", MaxMessage: 32 << 20, Logger: slog.New(slog.DiscardHandler),
	}
	t.Cleanup(func() { n.Close() })
	return n
}

// connect starts s with a new node.
func connect(t *testing.T, s *control.Server) *framestest.Client {
	t.Helper()
	s.Node = newNode(t)
	must(t, s.Node.Start())
	must(t, s.Start())
	t.Cleanup(func() { s.Close() })
	c, err := framestest.Dial(s.Addr().String())
	must(t, err)
	t.Cleanup(c.Close)
	return c
}

func TestServer_Lifetime(t *testing.T) {
	if _, err := control.Attach(nil); err == nil {
		t.Error("Attach(nil) has succeeded")
	}
	n := newNode(t)
	s := &control.Server{Node: n}
	if err := s.Start(); !errors.Is(err, cluster.ErrNotStarted) || s.Addr() != nil {
		t.Errorf("before the node has started, Start = %v and Addr = %v", err, s.Addr())
	}
	must(t, n.Start())
	must(t, s.Start())
	if err := s.Start(); err == nil {
		t.Error("a second Start has succeeded")
	}
	if found := locate.Running(t.Context()); len(found) != 1 || found[0].Name != "a" || found[0].Version != "0.1.0" {
		t.Errorf("commands find %+v, want the node", found)
	}
	must(t, n.Close())
	isRemoved := func() bool {
		_, err := os.Stat(s.Addr().String())
		return errors.Is(err, fs.ErrNotExist)
	}
	if !proctest.Poll(time.Minute, isRemoved) {
		t.Error("the socket outlasts the node")
	}
	must(t, s.Close())
	if err := s.Start(); !errors.Is(err, control.ErrClosed) {
		t.Errorf("Start after Close = %v", err)
	}
	if _, err := control.Attach(n); !errors.Is(err, cluster.ErrClosed) {
		t.Errorf("Attach to a closed node = %v", err)
	}
}

func echo(m *frames.MessageBody, reply func([]byte, error)) { reply(m.Data, nil) }

const serveEcho = `{"do":"serve","port":7,"name":"echo","mode":"request"}`

func TestServer_CloseRemovesPortsOfCommands(t *testing.T) {
	s := new(control.Server)
	_, err := connect(t, s).Serve(t.Context(), serveEcho, echo)
	must(t, err)
	must(t, s.Close())
	if ports := s.Node.Ports(); len(ports) != 0 || s.Node.Err() != nil {
		t.Errorf("after Close, the node has the ports %v and Err = %v; want a running node without ports", ports, s.Node.Err())
	}
}

func TestServer_OnLeaveMayClose(t *testing.T) {
	closed := make(chan error)
	s := new(control.Server)
	s.OnLeave = func() { closed <- s.Close() }
	connect(t, s)
	command := admin.Open(s.Addr().String())
	defer command.Close()
	_, err := admin.Ask[struct{}](t.Context(), command, "POST", "leave", nil)
	must(t, err)
	must(t, <-closed)
}

// A node may take larger messages than a frame does. They fail alone, without the connection of the program.
func TestServer_MessagesAboveTheLimitOfFrames(t *testing.T) {
	s := new(control.Server)
	c := connect(t, s)
	large := make([]byte, 17<<20)
	must(t, s.Node.Handle(8, "", port.Request, port.HandlerFunc(func(context.Context, *port.Message) ([]byte, error) { return large, nil })))
	var to programs.Connected
	id, err := c.Do(t.Context(), `{"do":"connect","peer":"self","port":8}`, &to)
	if err != nil || to.MaxMessage != 16<<20 {
		t.Fatalf("connect = %+v, %v, want the limit of the socket", to, err)
	}
	_, err = c.Request(t.Context(), frames.RequestBody{Connect: id, Timeout: time.Minute})
	if e, ok := errors.AsType[*framestest.Error](err); !ok || e.NotRun {
		t.Errorf("a large reply gives %v, want an error from the node about a call that has run", err)
	}

	_, err = c.Serve(t.Context(), serveEcho, echo)
	must(t, err)
	client, err := s.Node.Connect(t.Context(), s.Node.ID(), 7)
	must(t, err)
	defer client.Close()
	if _, err := client.Request(t.Context(), large); err == nil {
		t.Error("a large request has succeeded")
	}
	if reply, err := client.Request(t.Context(), []byte("small")); string(reply) != "small" {
		t.Errorf("the next request = %q, %v", reply, err)
	}
}
