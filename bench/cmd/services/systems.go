//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"errors"
	"net"

	"github.com/lesismal/arpc"
	arpclog "github.com/lesismal/arpc/log"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"kith/bench/load"
	messages "kith/bench/systems"
)

// service is the name of the service, method or topic.
const service = "bench"

// A call sends data from one node to the server. Only a request has a reply.
type call func(ctx context.Context, data []byte) ([]byte, error)

type system struct {
	serve func(e *end) (addr string)
	dial  func(e *end, node int) call
}

var systems = map[string]system{
	"kith": {serveKith, dialKith},
	"arpc": {serveARPC, dialARPC},
	"grpc": {serveGRPC, dialGRPC},
	"nats": {serveNATS, dialNATS},
	"tls":  {serveTLS, dialTLS},

	"kithgrpc": {serveKithStubs, dialKithStubs},
	"grpc-go":  {serveGRPCStubs, dialGRPCStubs},
}

func tlsConfig(node int) *tls.Config {
	id := load.Identity{Dir: pki.Path}
	return get(id.TLS(nodeName(node)))
}

func (e *end) listen() net.Listener { return get(net.Listen("tcp", e.host()+":0")) }

func serveTLS(e *end) string {
	ln := tls.NewListener(e.listen(), tlsConfig(0))
	go e.readConn(ln)
	return ln.Addr().String()
}

func dialTLS(e *end, node int) call {
	return writeTo(get(tls.Dial("tcp", e.Server.Addr, tlsConfig(node))))
}

func (e *end) readConn(ln net.Listener) {
	c := get(ln.Accept())
	buf := make([]byte, messageSize)
	for {
		n := get(c.Read(buf))
		e.meter.received(buf[:n])
	}
}

func writeTo(c net.Conn) call {
	return func(_ context.Context, data []byte) ([]byte, error) {
		_, err := c.Write(data)
		return nil, err
	}
}

// tuneARPC lets arpc combine writes. It would be faster still with pooled messages and with handlers on its
// reader, but handlers could then neither keep their messages nor wait.
func tuneARPC() {
	arpclog.SetLevel(arpclog.LevelNone)
	arpc.DefaultHandler.SetSendBufferSize(64 << 10)
	arpc.DefaultHandler.SetRecvBufferSize(16 << 10)
}

func serveARPC(e *end) string {
	tuneARPC()
	s := arpc.NewServer()
	const ownGoroutine = true
	s.Handler.Handle(service, func(c *arpc.Context) {
		answer := get(e.handler.serve(context.Background(), c.Body())) // arpc does not send the deadline
		must(c.Write(answer))
	}, ownGoroutine)
	ln := tls.NewListener(e.listen(), tlsConfig(0))
	go func() { must(s.Serve(ln)) }()
	return ln.Addr().String()
}

func dialARPC(e *end, node int) call {
	if node == 1 { // the settings are global
		tuneARPC()
	}
	c := get(arpc.NewClient(func() (net.Conn, error) { return tls.Dial("tcp", e.Server.Addr, tlsConfig(node)) }))
	return func(ctx context.Context, data []byte) (answer []byte, err error) {
		err = c.CallContext(ctx, service, data, &answer)
		return answer, err
	}
}

// These settings save gRPC up to 9 % of its CPU time with 64 callers, and 20 to 30 % with one.
const (
	grpcWorkers = 64
	grpcWindow  = 16 << 20
	grpcBuffer  = 256 << 10
)

func serveGRPC(e *end) string {
	s := grpc.NewServer(
		grpc.Creds(credentials.NewTLS(tlsConfig(0))), grpc.ForceServerCodecV2(messages.RawCodec{}),
		grpc.NumStreamWorkers(grpcWorkers),
		grpc.StaticStreamWindowSize(grpcWindow), grpc.StaticConnWindowSize(grpcWindow),
		grpc.WriteBufferSize(grpcBuffer), grpc.ReadBufferSize(grpcBuffer),
	)
	s.RegisterService(&grpc.ServiceDesc{
		ServiceName: service,
		Methods:     []grpc.MethodDesc{{MethodName: "Request", Handler: e.answerGRPC}},
		Streams:     []grpc.StreamDesc{{StreamName: "Send", ClientStreams: true, Handler: e.readGRPC}},
	}, nil)
	ln := e.listen()
	go func() { must(s.Serve(ln)) }()
	return ln.Addr().String()
}

func (e *end) answerGRPC(_ any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
	var data []byte
	if err := decode(&data); err != nil {
		return nil, err
	}
	data, err := e.handler.serve(ctx, data)
	return &data, err
}

func (e *end) readGRPC(_ any, s grpc.ServerStream) error {
	var data []byte
	for {
		if err := s.RecvMsg(&data); err != nil {
			return err
		}
		e.meter.received(data)
	}
}

func dialGRPC(e *end, node int) call {
	c := get(grpc.NewClient("passthrough:///"+e.Server.Addr,
		grpc.WithTransportCredentials(credentials.NewTLS(tlsConfig(node))),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(messages.RawCodec{})),
		grpc.WithNoProxy(), grpc.WithDisableRetry(),
		grpc.WithStaticStreamWindowSize(grpcWindow), grpc.WithStaticConnWindowSize(grpcWindow),
		grpc.WithWriteBufferSize(grpcBuffer), grpc.WithReadBufferSize(grpcBuffer),
	))
	if e.kind == oneWay {
		s := get(c.NewStream(context.Background(), &grpc.StreamDesc{ClientStreams: true}, "/"+service+"/Send"))
		return func(_ context.Context, data []byte) ([]byte, error) { return nil, s.SendMsg(&data) }
	}
	request := func(ctx context.Context, data []byte) (answer []byte, err error) {
		err = c.Invoke(ctx, "/"+service+"/Request", &data, &answer)
		return answer, err
	}
	must(e.callOnce(request, patience)) // gRPC connects at the first call
	return request
}

// serveNATS runs the broker beside the subscriber. TCP then slows the publisher down, whereas a broker at the
// other end of the link would disconnect the subscriber as a slow consumer.
func serveNATS(e *end) string {
	broker := get(server.NewServer(&server.Options{
		Host: e.host(), Port: server.RANDOM_PORT, NoLog: true, NoSigs: true,
		TLSConfig: tlsConfig(0), TLSVerify: true, TLSTimeout: patience.Seconds(),
	}))
	broker.Start()
	if !broker.ReadyForConnections(patience) {
		must(errors.New("the NATS broker has not started"))
	}
	addr := broker.Addr().String()
	c := connectNATS(addr, 0)
	get(c.Subscribe(service, func(m *nats.Msg) { e.meter.received(m.Data) }))
	must(c.Flush())
	return addr
}

func dialNATS(e *end, node int) call {
	c := connectNATS(e.Server.Addr, node)
	return func(_ context.Context, data []byte) ([]byte, error) { return nil, c.Publish(service, data) }
}

func connectNATS(addr string, node int) *nats.Conn {
	failOnLoss := nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { must(err) })
	return get(nats.Connect("tls://"+addr, nats.Secure(tlsConfig(node)), nats.Timeout(patience), nats.NoReconnect(), failOnLoss))
}
