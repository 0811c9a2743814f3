// Package admintest runs the local socket without a node, for the tests of the packages admin, locate and programs.
package admintest

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"testing"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/control/internal/locate"
	"kith/control/internal/programs"
	"kith/control/internal/tunnel"
	"kith/node"
	"kith/port"
)

// A Node is a Backend without a network: all messages go to its own ports.
type Node struct {
	Name, ID string
	Exposed  chan bool // receives true when Expose succeeds, and false at its stop

	mu    sync.Mutex // protects ports
	ports map[uint16]port.Handler
}

// New returns a Node whose id is "id-of-" and its name.
func New(name string) *Node {
	return &Node{Name: name, ID: "id-of-" + name, Exposed: make(chan bool, 2), ports: make(map[uint16]port.Handler)}
}

// Operations has what the tests of the transports need. Package backend tests the real table.
func (f *Node) Operations(*admin.Server) []admin.Operation {
	status := func(context.Context, struct{}) (admin.Status, error) {
		return admin.Status{Schema: admin.Schema, Name: f.Name, ID: f.ID, Generation: 7}, nil
	}
	members := func(ctx context.Context, _ struct{}) (admin.Stream, error) {
		return func(yield func(any) bool) {
			if yield(admin.Members{Members: []admin.Member{{Name: f.Name}}}) && yield(admin.Members{}) {
				<-ctx.Done()
			}
		}, nil
	}
	events := func(context.Context, struct{}) (admin.Stream, error) {
		return admin.Stream(slices.Values([]any{nil, admin.Event{Kind: "joined", Text: "b joined"}})), nil
	}
	return []admin.Operation{
		{Name: "status", Method: "GET", Func: admin.Bind(status)},
		{Name: "members", Method: "GET", Func: admin.Bind(members)},
		{Name: "events", Method: "GET", Func: admin.Bind(events)},
		{Name: "echo", Method: "POST", Func: admin.Bind(func(_ context.Context, a echoArgs) (echoArgs, error) { return a, nil })},
	}
}

// Connect returns a connection to port 7 that sends everything back at its end, or else is reset.
func (f *Node) Connect(_ context.Context, to admin.Target) (tunnel.Conn, error) {
	if to.Port == 0 {
		return nil, exit.Errorf(exit.NotFound, "kith ports", "%v does not exist", to)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	go func() {
		defer l.Close()
		server, err := l.Accept()
		if err != nil {
			return
		}
		data, _ := io.ReadAll(server)
		if to.Port != 7 {
			tunnel.Reset(server.(*net.TCPConn), io.ErrClosedPipe)
			return
		}
		_, _ = server.Write(data)
		server.Close()
	}()
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		return nil, err
	}
	return conn.(*net.TCPConn), nil
}

func (f *Node) Forward(ctx context.Context, ln *tunnel.Listener, to admin.Target, _ *tunnel.Log) (wait func()) {
	var loop sync.WaitGroup
	dial := func(ctx context.Context) (tunnel.Conn, error) { return f.Connect(ctx, to) }
	loop.Go(func() { ln.Forward(ctx, to.String(), dial) })
	return loop.Wait
}

func (f *Node) Expose(e admin.Exposed) (p admin.Protection, stop func(), err error) {
	if e.Port != 80 || e.Name != "web" || e.Address != "localhost:8000" || e.Folder != "" || e.Write || !slices.Equal(e.Allow, []string{"a", "b,c"}) {
		return p, nil, exit.Errorf(exit.Usage, "", "%+v", e)
	}
	f.Exposed <- true
	return p, func() { f.Exposed <- false }, nil
}

func (f *Node) Call(ctx context.Context, to admin.Target, _ port.Mode, data []byte) ([]byte, error) {
	f.mu.Lock()
	h := f.ports[to.Port]
	f.mu.Unlock()
	if h == nil {
		return nil, exit.With(port.ErrNoPort, exit.NotFound, "kith ports")
	}
	return h.Handle(ctx, &port.Message{Data: data, Index: 3, From: node.Ref{ID: node.ID{9}, Generation: 7}})
}

func (*Node) Withdraw(admin.Network, uint16) []*port.Withdrawal { return nil }

func (f *Node) Serve(
	_ admin.Network, number uint16, _ string, _ port.Mode, handler func(admin.Network) port.Handler,
) (stop func(), err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ports[number] != nil {
		return nil, exit.With(port.ErrInUse, exit.Refused, "")
	}
	f.ports[number] = handler(admin.NetOpen)
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.ports, number)
	}, nil
}

func (f *Node) Open(context.Context, admin.Target) (*programs.Remote, error) {
	return nil, port.ErrNoPort
}

func (f *Node) OpenAll(context.Context, string, admin.Timeout) (*programs.Remote, error) {
	return nil, port.ErrNoPort
}

func (f *Node) OpenTopic(admin.Network, string) (*programs.Remote, error) {
	return nil, port.ErrNotAllowed
}

func (f *Node) OpenTopics(admin.Network) (*programs.Remote, error) {
	return nil, port.ErrNotAllowed
}

func (f *Node) Publisher(admin.Network, string) (admin.Publisher, error) {
	return admin.Publisher{}, port.ErrNotAllowed
}

func (f *Node) Listen(admin.Network, uint16, string) (net.Listener, error) {
	return nil, port.ErrInUse
}

func (f *Node) ServeFree(admin.Network, string, port.Mode, port.Handler) (uint16, func(), error) {
	return 0, nil, port.ErrInUse
}

func (*Node) ServingNetwork(admin.Network, uint16) (admin.Network, error) {
	return admin.NetCluster, nil
}

// Open serves f at a path until the test ends, and returns a client. An empty path means the default.
func Open(t *testing.T, f *Node, path string) *admin.Client {
	t.Helper()
	ln, err := locate.Listen(path, f.ID, f.Name)
	if err != nil {
		t.Fatal(err)
	}
	s := &programs.Server{Backend: f, Listener: ln}
	s.Start()
	t.Cleanup(s.Close)
	c := admin.Open(ln.Addr().String())
	t.Cleanup(c.Close)
	return c
}

// ShortDir creates the directory for default sockets, whose paths would be too long in t.TempDir.
func ShortDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "k")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	t.Setenv("XDG_RUNTIME_DIR", dir)
	return dir
}

// Files has a name for each kind of socket.
var Files = []string{"x.sock", "x.token"}

type echoArgs struct {
	Text    string        `json:"text"`
	Switch  bool          `json:"switch"`
	Port    uint16        `json:"port"`
	Bytes   []byte        `json:"bytes"`
	Net     admin.Network `json:"net"`
	Timeout admin.Timeout `json:"timeout"`
}

// InMemory makes a local socket of a listener that no other process can reach.
func InMemory(l net.Listener) admin.Listener { return inMemory{l} }

type inMemory struct{ net.Listener }

func (inMemory) Admits(*http.Request) bool          { return true }
func (inMemory) Keep(context.Context, *slog.Logger) {}
func (inMemory) StartedBeside() []string            { return nil }

// Withheld returns no paths, because the node has no files.
func (f *Node) Withheld() ([]string, error) { return nil, nil }
