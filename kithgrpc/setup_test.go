package kithgrpc_test

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/kithgrpc"
	"kith/port"
)

// These tests need no generated code. The module test/grpc has those with real stubs and other implementations.
const (
	name         = "test"
	unaryMethod  = "/test.Text/Unary"
	streamMethod = "/test.Text/Stream"
)

type (
	text    = wrapperspb.StringValue
	handler func(ctx context.Context, in string) (string, error)
)

var textService = grpc.ServiceDesc{
	ServiceName: "test.Text",
	HandlerType: (*any)(nil),
	Methods:     []grpc.MethodDesc{{MethodName: "Unary", Handler: serveUnary}},
	Streams:     []grpc.StreamDesc{{StreamName: "Stream", Handler: serveStream, ServerStreams: true}},
}

func (h handler) serve(ctx context.Context, in any) (any, error) {
	out, err := h(ctx, in.(*text).Value)
	return wrapperspb.String(out), err
}

func serveUnary(impl any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
	in := new(text)
	if err := decode(in); err != nil {
		return nil, err
	}
	if intercept == nil {
		return impl.(handler).serve(ctx, in)
	}
	return intercept(ctx, in, &grpc.UnaryServerInfo{Server: impl, FullMethod: unaryMethod}, impl.(handler).serve)
}

func serveStream(impl any, s grpc.ServerStream) error {
	out, err := serveUnary(impl, s.Context(), s.RecvMsg, nil)
	if err != nil {
		return err
	}
	return s.SendMsg(out)
}

func echo(_ context.Context, in string) (string, error) { return in, nil }

func hang(ctx context.Context, _ string) (string, error) {
	<-ctx.Done()
	return "", ctx.Err()
}

func fail(err error) handler { return func(context.Context, string) (string, error) { return "", err } }

func answer(out string, after time.Duration) handler {
	return func(context.Context, string) (string, error) {
		time.Sleep(after)
		return out, nil
	}
}

// A path is an option without an effect, which the fast path knows or does not know.
var fastPath, http2Path grpc.CallOption = grpc.StaticMethod(), grpc.EmptyCallOption{}

// A lab is a cluster on virtual time, with the member "client" and some providers.
type lab struct {
	*testing.T
	*clustertest.Cluster
	path grpc.CallOption
}

const maxMessage = 256 << 10

func inLab(t *testing.T, test func(*lab), providers ...string) {
	inLabWith(t, func(*cluster.Node) {}, test, providers...)
}

func inLabWith(t *testing.T, configure func(*cluster.Node), test func(*lab), providers ...string) {
	synctest.Test(t, func(t *testing.T) {
		setup := func(n *cluster.Node) {
			n.Logger = slog.New(slog.DiscardHandler)
			n.MaxMessage = maxMessage
			configure(n)
		}
		test(&lab{t, clustertest.Start(t, setup, append([]string{"client"}, providers...)...), fastPath})
	})
}

func onBothPaths(t *testing.T, test func(*lab), providers ...string) {
	for title, path := range map[string]grpc.CallOption{"fast": fastPath, "http2": http2Path} {
		t.Run(title, func(t *testing.T) {
			inLab(t, func(l *lab) {
				l.path = path
				test(l)
			}, providers...)
		})
	}
}

func (l *lab) check(err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

func (l *lab) serve(member string, h handler) *kithgrpc.Server {
	return l.start(member, new(kithgrpc.Server), h)
}

func (l *lab) start(member string, s *kithgrpc.Server, h handler) *kithgrpc.Server {
	s.Node, s.Name = l.Node(member), name
	s.RegisterService(&textService, h)
	l.check(s.Start())
	l.Cleanup(func() { l.check(s.Close()) })
	return s
}

// settle waits until the members agree, and the clients have connected.
func (l *lab) settle() {
	l.Wait()
	time.Sleep(time.Second)
}

func (l *lab) dial(d kithgrpc.Dialer) *grpc.ClientConn {
	d.Node = l.Node("client")
	d.CallOptions = append(d.CallOptions, l.path)
	conn, err := d.NewClient(name)
	l.check(err)
	l.Cleanup(func() { conn.Close() })
	l.settle()
	return conn
}

func call(ctx context.Context, conn *grpc.ClientConn, options ...grpc.CallOption) (string, error) {
	out := new(text)
	err := conn.Invoke(ctx, unaryMethod, wrapperspb.String("hello"), out, options...)
	return out.Value, err
}

// expect makes a call, and returns the message of its status.
func (l *lab) expect(conn *grpc.ClientConn, want codes.Code, options ...grpc.CallOption) string {
	l.Helper()
	_, err := call(l.Context(), conn, options...)
	if status.Code(err) != want {
		l.Errorf("the call returns %v, want %v", err, want)
	}
	return status.Convert(err).Message()
}

// requests returns the counters of the fast path.
func (l *lab) requests(member string) (stats port.PortStats) {
	for _, p := range l.Node(member).Ports() {
		if p.Mode == port.Request {
			stats = p.Stats
		}
	}
	return stats
}

// tally counts the answers of concurrent callers. Errors count under "".
func (l *lab) tally(conn *grpc.ClientConn, callers, each int) map[string]int {
	var mu sync.Mutex
	var all sync.WaitGroup
	count := make(map[string]int)
	for range callers {
		all.Go(func() {
			for range each {
				out, _ := call(l.Context(), conn)
				mu.Lock()
				count[out]++
				mu.Unlock()
			}
		})
	}
	all.Wait()
	return count
}
