package kithgrpc_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"kith/kithgrpc"
	"kith/port"
)

// A comparison is a call that must look the same on both paths.
type comparison struct {
	code    codes.Code
	handler handler // nil means echo
	method  string
	in, out any
	md      metadata.MD
	option  grpc.CallOption
	cancel  bool

	unsent     bool // the fast path sends no request
	statusOnly bool // HTTP/2 has opened a stream by the time of the error, or there are two attempts
	codeOnly   bool
}

func detailed(code codes.Code, size int) error {
	st, err := status.New(code, "no").WithDetails(wrapperspb.String(strings.Repeat("x", size)))
	return cmp.Or(err, st.Err())
}

func setting(header, trailer metadata.MD, result error) handler {
	return func(ctx context.Context, _ string) (string, error) {
		return "", cmp.Or(grpc.SetHeader(ctx, header), grpc.SetTrailer(ctx, trailer), result)
	}
}

func mirror(ctx context.Context, in string) (string, error) {
	md, _ := metadata.FromIncomingContext(ctx)
	return setting(md, md, nil)(ctx, in)
}

func sendTwice(ctx context.Context, _ string) (string, error) {
	return "", cmp.Or(grpc.SendHeader(ctx, nil), grpc.SendHeader(ctx, metadata.Pairs("a", "b")))
}

// hangLonger returns after the caller has given up, whichever timer fires first.
func hangLonger(ctx context.Context, _ string) (string, error) {
	<-ctx.Done()
	time.Sleep(100 * time.Millisecond)
	return "", status.Error(codes.Aborted, "too late")
}

type token struct {
	value string
	err   error
}

func (token) RequireTransportSecurity() bool { return true }

func (t token) GetRequestMetadata(ctx context.Context, uri ...string) (map[string]string, error) {
	info, _ := credentials.RequestInfoFromContext(ctx)
	secure := credentials.CheckSecurityLevel(info.AuthInfo, credentials.PrivacyAndIntegrity)
	return map[string]string{"Authorization": fmt.Sprint(t.value, uri, info.Method, secure)}, t.err
}

func comparisons() map[string]comparison {
	some, denied := metadata.Pairs("a", "1", "a", "2"), status.Error(codes.PermissionDenied, "no")
	long := func(n int) *text { return wrapperspb.String(strings.Repeat("x", n)) }
	badToken := func(code codes.Code, t token) comparison {
		return comparison{code: code, option: grpc.PerRPCCredentials(t), unsent: true}
	}
	return map[string]comparison{
		"success":         {},
		"empty":           {in: new(text)},
		"fragments":       {in: long(90_000)},
		"longer reply":    {handler: answer(long(5000).Value, 0)},
		"wait for ready":  {option: grpc.WaitForReady(true)},
		"details":         {code: codes.NotFound, handler: fail(detailed(codes.NotFound, 10))},
		"failure":         {code: codes.Unavailable, handler: fail(detailed(codes.Unavailable, 10))},
		"long failure":    {code: codes.Internal, handler: fail(detailed(codes.Internal, 5000))},
		"wrapped":         {code: codes.NotFound, handler: fail(fmt.Errorf("outer: %w", detailed(codes.NotFound, 10)))},
		"unknown code":    {code: 99, handler: fail(status.Error(99, "no"))},
		"plain error":     {code: codes.Unknown, handler: fail(errors.New("two\nlines, 100%"))},
		"invalid UTF-8":   {code: codes.Aborted, handler: fail(status.Error(codes.Aborted, "a\xff\xfeb"))},
		"context error":   {code: codes.DeadlineExceeded, handler: fail(context.DeadlineExceeded)},
		"coded error":     {code: codes.Unknown, handler: fail(&port.Error{Code: 256})},
		"error of a port": {code: codes.ResourceExhausted, handler: fail(port.ErrBusy)},
		"deadline":        {code: codes.DeadlineExceeded, handler: hangLonger},
		"cancel":          {code: codes.Canceled, handler: hangLonger, cancel: true},

		"unknown method":   {code: codes.Unimplemented, method: "/test.Text/Other"},
		"unknown service":  {code: codes.Unimplemented, method: "/test.Other/Unary"},
		"malformed method": {code: codes.Unimplemented, method: "/Unary", statusOnly: true},
		"streaming method": {method: streamMethod, statusOnly: true},

		"metadata":           {handler: mirror, md: metadata.Pairs("k-bin", "\x00\xff", "k-bin", "", "a", "b c")},
		"reserved metadata":  {md: metadata.Pairs(":authority", "other", "user-agent", "other", "grpc-timeout", "1n")},
		"host":               {md: metadata.Pairs("host", "other"), unsent: true},
		"invalid key":        {code: codes.Internal, md: metadata.Pairs("a b", "c"), unsent: true},
		"invalid value":      {code: codes.Internal, md: metadata.Pairs("a", "b\n"), unsent: true},
		"header and error":   {code: codes.PermissionDenied, handler: setting(some, some, denied)},
		"trailer and error":  {code: codes.PermissionDenied, handler: setting(nil, some, denied)},
		"header after error": {code: codes.Internal, handler: sendTwice},
		"UTF-8 in a header":  {handler: setting(metadata.Pairs("a+b", "ü"), nil, nil)},
		"invalid header":     {code: codes.Internal, handler: setting(metadata.Pairs("a", "\n"), nil, nil), codeOnly: true},
		"invalid trailer":    {code: codes.Internal, handler: setting(nil, metadata.MD{"A": {"b"}}, denied), codeOnly: true},

		"token":               {option: grpc.PerRPCCredentials(token{value: "secret"}), md: metadata.Pairs("authorization", "second")},
		"token fails":         badToken(codes.Internal, token{err: errors.New("expired")}),
		"token has a status":  badToken(codes.PermissionDenied, token{err: denied}),
		"token has a bad one": badToken(codes.Internal, token{err: status.Error(codes.NotFound, "no")}),
		"token is invalid":    {code: codes.Internal, option: grpc.PerRPCCredentials(token{value: "\n"}), unsent: true, statusOnly: true},

		"large request":       {code: codes.ResourceExhausted, in: long(100_000)},
		"request above node":  {code: codes.ResourceExhausted, in: long(maxMessage), unsent: true, statusOnly: true},
		"large reply":         {code: codes.ResourceExhausted, option: grpc.MaxCallRecvMsgSize(6), statusOnly: true},
		"reply at the limit":  {option: grpc.MaxCallRecvMsgSize(7)},
		"send limit":          {code: codes.ResourceExhausted, option: grpc.MaxCallSendMsgSize(6), unsent: true, statusOnly: true},
		"unencodable request": {code: codes.Internal, in: 7, unsent: true, statusOnly: true},
		"undecodable request": {code: codes.Internal, in: wrapperspb.Bytes([]byte{0xff})},
		"unencodable reply":   {code: codes.Internal, handler: answer("\xff", 0)},
		"undecodable reply":   {code: codes.Internal, out: 7, statusOnly: true},
	}
}

// The reference is grpc-go itself: status, details, metadata, deadlines, peers, and all that interceptors and stats
// handlers see.
func TestPaths_Agree(t *testing.T) {
	inLab(t, func(l *lab) {
		r := new(recorder)
		l.start("a", &kithgrpc.Server{
			MaxRecvMsgSize: 100_000, StatsHandlers: []stats.Handler{observer{r, "server"}},
			UnaryInterceptors: []grpc.UnaryServerInterceptor{r.atServer("first"), r.atServer("second")},
		}, r.handle)
		conn := l.dial(kithgrpc.Dialer{StatsHandlers: []stats.Handler{observer{r, "client"}}, UnaryInterceptors: []grpc.UnaryClientInterceptor{r.atClient}})
		for title, c := range comparisons() {
			before := l.requests("a").Calls
			got, code := r.record(l.Context(), conn, c, fastPath)
			between := l.requests("a").Calls
			want, _ := r.record(l.Context(), conn, c, http2Path)
			if got != want || code != c.code {
				l.Errorf("%s: the fast path gives\n%s\nwant %v and, as over HTTP/2,\n%s", title, got, c.code, want)
			}
			if after := l.requests("a").Calls; (between == before) != c.unsent || after != between {
				l.Errorf("%s: %d requests on the fast path and %d over HTTP/2", title, between-before, after-between)
			}
		}
	}, "a")
}

// A recorder has a transcript of one call, in several threads whose order is defined.
type recorder struct {
	mu      sync.Mutex
	handler handler
	threads map[string][]string
}

func (r *recorder) add(thread string, values ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.threads[thread] = append(r.threads[thread], fmt.Sprintf("%s: %+v", thread, values))
}

func (r *recorder) reset(h handler) (transcript string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	transcript = strings.Join(slices.Concat(r.threads["client"], r.threads["reader"], r.threads["server"]), "\n")
	r.handler, r.threads = h, make(map[string][]string)
	return transcript
}

func (r *recorder) handle(ctx context.Context, in string) (string, error) {
	r.mu.Lock()
	h := r.handler
	r.mu.Unlock()
	if h == nil {
		h = echo
	}
	return h(ctx, in)
}

func (r *recorder) record(ctx context.Context, conn *grpc.ClientConn, c comparison, path grpc.CallOption) (string, codes.Code) {
	r.reset(c.handler)
	ctx, cancel := context.WithTimeout(metadata.NewOutgoingContext(ctx, c.md), 2*time.Second)
	defer cancel()
	if c.cancel {
		time.AfterFunc(time.Second, cancel)
	}
	var header, trailer metadata.MD
	var p peer.Peer
	finished := func(err error) { r.add("client", "finished", err, header, trailer, describePeer(&p)) }
	in, out := cmp.Or(c.in, any(wrapperspb.String("hello"))), cmp.Or(c.out, any(new(text)))
	st := status.Convert(conn.Invoke(ctx, cmp.Or(c.method, unaryMethod), in, out,
		path, cmp.Or(c.option, path), grpc.OnFinish(finished), grpc.Header(&header), grpc.Trailer(&trailer), grpc.Peer(&p)))
	time.Sleep(200 * time.Millisecond)
	result := fmt.Sprintln(st, st.Details(), out)
	switch {
	case c.codeOnly:
		result = st.Code().String()
	case !c.statusOnly:
		result += r.reset(nil)
	}
	return result, st.Code()
}

// describePeer omits the number of the port, which differs.
func describePeer(p *peer.Peer) string {
	addr, _ := p.Addr.(port.Addr)
	return fmt.Sprint(addr.Node, addr.Name, p.LocalAddr, p.AuthInfo)
}

func (r *recorder) atServer(title string) grpc.UnaryServerInterceptor {
	return func(ctx context.Context, in any, info *grpc.UnaryServerInfo, h grpc.UnaryHandler) (any, error) {
		md, _ := metadata.FromIncomingContext(ctx)
		method, _ := grpc.Method(ctx)
		p, _ := peer.FromContext(ctx)
		deadline, _ := ctx.Deadline()
		left := time.Until(deadline).Round(50 * time.Millisecond)
		r.add("server", title, in, info.FullMethod, method, md, describePeer(p), kithgrpc.Caller(ctx), left, ctx.Value(tag{}))
		out, err := h(ctx, in)
		r.add("server", title, out, err, time.Until(deadline).Round(50*time.Millisecond))
		return out, err
	}
}

func (r *recorder) atClient(ctx context.Context, method string, in, out any, conn *grpc.ClientConn, next grpc.UnaryInvoker, o ...grpc.CallOption) error {
	r.add("client", "interceptor", method, conn.Target(), len(o))
	err := next(ctx, method, in, out, conn, o...)
	r.add("client", "interceptor", out, err)
	return err
}

type tag struct{}

type observer struct {
	*recorder
	side string
}

func (observer) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (observer) HandleConn(context.Context, stats.ConnStats)                       {}

func (o observer) TagRPC(ctx context.Context, info *stats.RPCTagInfo) context.Context {
	o.add(o.side, *info, metadata.ValueFromIncomingContext(ctx, "trace"))
	return metadata.AppendToOutgoingContext(context.WithValue(ctx, tag{}, o.side), "trace", "1")
}

// HandleRPC omits times, and the sizes of compressed headers.
func (o observer) HandleRPC(ctx context.Context, event stats.RPCStats) {
	var fields []any
	var read bool
	switch e := event.(type) {
	case *stats.Begin:
		fields = []any{e.FailFast, e.IsClientStream, e.IsServerStream, e.BeginTime.IsZero()}
	case *stats.OutHeader:
		fields = []any{e.FullMethod, e.Authority, e.Header, e.RemoteAddr, e.LocalAddr}
	case *stats.InHeader:
		fields, read = []any{e.FullMethod, e.Header, e.RemoteAddr, e.LocalAddr}, true
	case *stats.OutPayload:
		fields = []any{e.Payload, e.Length, e.CompressedLength, e.WireLength, e.SentTime.IsZero()}
	case *stats.InPayload:
		fields = []any{e.Payload, e.Length, e.CompressedLength, e.WireLength, e.RecvTime.IsZero()}
	case *stats.OutTrailer:
		fields = []any{e.Trailer}
	case *stats.InTrailer:
		fields, read = []any{e.Trailer}, true
	case *stats.End:
		fields = []any{e.Error, e.EndTime.Sub(e.BeginTime).Round(50 * time.Millisecond)}
	}
	thread := o.side
	if read && event.IsClient() { // another goroutine of grpc-go emits these
		thread = "reader"
	}
	o.add(thread, fmt.Sprintf("%T", event), event.IsClient(), ctx.Value(tag{}), fields)
}
