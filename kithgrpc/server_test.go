package kithgrpc_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"

	"kith/cluster"
	"kith/kithgrpc"
	"kith/port"
)

func TestServer_Allow(t *testing.T) {
	for want, names := range map[codes.Code][]string{codes.OK: {"cli*"}, codes.PermissionDenied: {}} {
		onBothPaths(t, func(l *lab) {
			l.start("a", &kithgrpc.Server{Allow: names}, echo)
			conn := l.dial(kithgrpc.Dialer{})
			l.expect(conn, want)
			if _, err := call(kithgrpc.WithKey(l.Context(), "k"), conn, grpc.WaitForReady(true)); status.Code(err) != want {
				l.Errorf("the call with a key returns %v, want %v", err, want)
			}
		}, "a")
	}
}

func TestServer_AllowKeepsRuleForName(t *testing.T) {
	onBothPaths(t, func(l *lab) {
		l.check(l.Node("a").ReloadRules(&cluster.Config{AllowServices: map[string][]string{name: {"other"}}}))
		l.start("a", &kithgrpc.Server{Allow: []string{"client"}}, echo)
		l.expect(l.dial(kithgrpc.Dialer{}), codes.PermissionDenied)
	}, "a")
}

func TestServer_AllowEndsWithServer(t *testing.T) {
	inLab(t, func(l *lab) {
		s := l.start("a", &kithgrpc.Server{Allow: []string{"client"}}, echo)
		if rules := s.Node.Rules(); len(rules) != 2 {
			l.Errorf("the node has the rules %v, want one for each port", rules)
		}
		l.check(s.Close())
		if rules := s.Node.Rules(); len(rules) > 0 {
			l.Errorf("Close leaves the rules %v", rules)
		}
	}, "a")
}

func TestServer_AllowKeepsLaterRuleForNumber(t *testing.T) {
	onBothPaths(t, func(l *lab) {
		n := l.start("a", &kithgrpc.Server{Allow: []string{"client"}}, echo).Node
		ports := n.Ports()
		l.check(n.ReloadRules(&cluster.Config{Allow: map[uint16][]string{ports[0].Number: {}, ports[1].Number: {}}}))
		l.expect(l.dial(kithgrpc.Dialer{}), codes.PermissionDenied)
	}, "a")
}

func TestServer_Shutdown(t *testing.T) {
	for want, h := range map[codes.Code]handler{codes.OK: answer("", 3*time.Second), codes.Unavailable: hang} {
		onBothPaths(t, func(l *lab) {
			s, conn := l.serve("a", h), l.dial(kithgrpc.Dialer{})
			var calling sync.WaitGroup
			calling.Go(func() { l.expect(conn, want) })
			time.Sleep(time.Second)
			ctx, cancel := context.WithTimeout(l.Context(), 10*time.Second)
			defer cancel()
			began := time.Now()
			err := s.Shutdown(ctx)
			if took := time.Since(began); took < 2*time.Second || errors.Is(err, context.DeadlineExceeded) != (want != codes.OK) {
				l.Errorf("Shutdown = %v after %v, during a call that returns %v", err, took, want)
			}
			calling.Wait()
			l.expect(conn, codes.Unavailable)
		}, "a")
	}
}

func TestServer_CloseWaitsForHandlers(t *testing.T) {
	onBothPaths(t, func(l *lab) {
		s, conn := l.serve("a", hangLonger), l.dial(kithgrpc.Dialer{})
		var calling sync.WaitGroup
		calling.Go(func() { l.expect(conn, codes.Unavailable) })
		time.Sleep(time.Second)
		began := time.Now()
		l.check(s.Close())
		if took, ports := time.Since(began), l.Node("a").Ports(); took < 100*time.Millisecond || len(ports) > 0 {
			l.Errorf("Close returns after %v and leaves the ports %v", took, ports)
		}
		calling.Wait()
	}, "a")
}

func TestServer_Start(t *testing.T) {
	n := new(cluster.Node)
	for want, s := range map[string]*kithgrpc.Server{
		"Node is nil":       {Name: name},
		"name is empty":     {Node: n},
		"without @":         {Node: n, Name: "@test"},
		"at most 64":        {Node: n, Name: strings.Repeat("x", 65)},
		"MaxRecvMsgSize":    {Node: n, Name: name, MaxRecvMsgSize: -1},
		"an interceptor is": {Node: n, Name: name, UnaryInterceptors: []grpc.UnaryServerInterceptor{nil}},
		"excludes no":       {Node: n, Name: name, Allow: []string{"*", "!bob"}},
		"is one name":       {Node: n, Name: name, Allow: []string{"a,b"}},
		"StatsHandlers has": {Node: n, Name: name, StatsHandlers: []stats.Handler{nil}},
	} {
		if err := s.Start(); !strings.Contains(fmt.Sprint(err), want) || len(n.Ports()) > 0 {
			t.Errorf("Start = %v with the ports %v, want %q and none", err, n.Ports(), want)
		}
		if err := s.Close(); err != nil || !errors.Is(s.Start(), net.ErrClosed) {
			t.Errorf("Close = %v, and then Start = %v", err, s.Start())
		}
	}
	first, second := &kithgrpc.Server{Node: n, Name: name}, &kithgrpc.Server{Node: n, Name: name}
	if err := first.Start(); err != nil || first.Start() == nil {
		t.Errorf("Start before that of the node = %v, want nil and then an error", err)
	}
	if err := second.Start(); !errors.Is(err, port.ErrInUse) {
		t.Errorf("Start with a name in use = %v, want ErrInUse", err)
	}
	if err := errors.Join(first.Close(), second.Start(), second.Close()); err != nil {
		t.Errorf("replacing a server: %v", err)
	}
}

func TestServer_ConcurrentStartsWithOneName(t *testing.T) {
	for range 100 {
		n := new(cluster.Node)
		var servers [8]kithgrpc.Server
		var starting sync.WaitGroup
		for i := range servers {
			s := &servers[i]
			s.Node, s.Name = n, name
			starting.Go(func() {
				if err := s.Start(); err != nil && !errors.Is(err, port.ErrInUse) {
					t.Errorf("Start = %v, want nil or ErrInUse", err)
				}
			})
		}
		starting.Wait()
		opened := len(n.Ports())
		for i := range servers {
			servers[i].Close()
		}
		if left := len(n.Ports()); opened != 2 || left != 0 {
			t.Fatalf("the servers open %d ports and leave %d, want the two of one server and none", opened, left)
		}
	}
}

// An interceptor guards every path, also if it is set after RegisterService.
func TestServer_InterceptorsGuardAllPaths(t *testing.T) {
	inLab(t, func(l *lab) {
		s := &kithgrpc.Server{Node: l.Node("a"), Name: name}
		s.RegisterService(&textService, handler(echo))
		deny := func(ctx context.Context) error {
			return status.Error(codes.Unauthenticated, "not "+kithgrpc.Caller(ctx))
		}
		s.UnaryInterceptors = append(s.UnaryInterceptors, func(ctx context.Context, _ any, _ *grpc.UnaryServerInfo, _ grpc.UnaryHandler) (any, error) {
			return nil, deny(ctx)
		})
		s.StreamInterceptors = append(s.StreamInterceptors, func(_ any, s grpc.ServerStream, _ *grpc.StreamServerInfo, _ grpc.StreamHandler) error {
			return deny(s.Context())
		})
		l.check(s.Start())
		defer s.Close()
		conn := l.dial(kithgrpc.Dialer{})
		_, fast := call(l.Context(), conn)
		_, http2 := call(l.Context(), conn, http2Path)
		_, json := l.Node("client").Service(name).Request(l.Context(), []byte(unaryMethod+` ""`))
		for i, err := range []error{fast, http2, json, conn.Invoke(l.Context(), streamMethod, new(text), new(text))} {
			if !strings.HasSuffix(fmt.Sprint(err), "not client") {
				l.Errorf("call %d returns %v, want the error of the interceptor", i, err)
			}
		}
	}, "a")
}

func TestServer_StatusOfTheNode(t *testing.T) {
	for _, test := range []struct {
		handler          handler
		code             codes.Code
		errors, timeouts uint64
		last             string
	}{
		{fail(detailed(codes.NotFound, 10)), codes.NotFound, 0, 0, ""},
		{fail(detailed(codes.DataLoss, 5000)), codes.DataLoss, 1, 0, "/test.Text/Unary: DataLoss: no"},
		{fail(detailed(codes.DataLoss, maxMessage)), codes.Internal, 1, 0, "/test.Text/Unary: DataLoss: no"},
		{func(context.Context, string) (string, error) { panic("bug") }, codes.Internal, 1, 0, "panic: bug"},
		{hang, codes.DeadlineExceeded, 0, 1, ""},
	} {
		inLab(t, func(l *lab) {
			l.serve("a", test.handler)
			conn := l.dial(kithgrpc.Dialer{})
			ctx, cancel := context.WithTimeout(l.Context(), time.Second)
			defer cancel()
			_, err := call(ctx, conn)
			l.settle()
			got := l.requests("a")
			if status.Code(err) != test.code || got.Errors != test.errors || got.Timeouts != test.timeouts || got.LastError != test.last {
				l.Errorf("the call returns %v and the port has %+v, want %+v", err, got, test)
			}
		}, "a")
	}
}

func TestServer_JSON(t *testing.T) {
	inLab(t, func(l *lab) {
		l.serve("a", func(_ context.Context, in string) (string, error) {
			return in, status.Error(map[string]codes.Code{"missing": codes.NotFound, "broken": codes.Internal}[in], "no")
		})
		l.settle()
		for _, test := range []struct {
			request, want string
			code          codes.Code // of a port.Error
		}{
			{unaryMethod + "\n\"hi\"\n", `"hi"`, 0},
			{unaryMethod + ` "missing"`, "NotFound: no", codes.NotFound},
			{unaryMethod + ` "broken"`, "Internal: no", 0},
			{unaryMethod + ` [`, "the JSON is not a google.protobuf.StringValue", codes.InvalidArgument},
			{streamMethod, "is a streaming method", codes.Unimplemented},
			{"/test.Text/Other{}", "unknown method Other for", codes.Unimplemented},
			{"/", "malformed method", codes.Unimplemented},
			{"hello", `send "/package.Service/Method {JSON}"`, 256},
			{"", "this port takes gRPC calls", 256},
		} {
			reply, err := l.Node("client").Service(name).Request(l.Context(), []byte(test.request))
			coded := new(port.Error)
			errors.As(err, &coded)
			if got := fmt.Sprint(string(reply), err); !strings.Contains(got, test.want) || coded.Code != uint32(test.code) {
				l.Errorf("Request(%q) = %s with code %d, want %s with %d", test.request, got, coded.Code, test.want, test.code)
			}
		}
		if n := l.requests("a").Errors; n != 1 {
			l.Errorf("the port has %d errors, want only that of the broken handler", n)
		}
	}, "a")
}
