package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"

	"github.com/nats-io/nats.go"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	pb "google.golang.org/grpc/interop/grpc_testing"

	"kith/bench/load"
	"kith/cluster"
	"kith/kithgrpc"
	"kith/port"
)

func newNode() *cluster.Node {
	quiet := slog.New(slog.DiscardHandler)
	if args.Serves {
		return &cluster.Node{CA: "ca.pem", Cert: "a.crt", Key: "a.key", ListenAddr: args.Address, Logger: quiet}
	}
	return &cluster.Node{CA: "ca.pem", Cert: "b.crt", Key: "b.key", ListenAddr: "127.0.0.1:0", Seeds: []string{args.Address}, Logger: quiet}
}

func tlsConfig(name string) *tls.Config { return get((&load.Identity{Dir: "."}).TLS(name)) }

func swallow(ln net.Listener) {
	conn := struct{ io.Reader }{get(ln.Accept())} // hides WriteTo, so that both systems read alike
	get(io.CopyBuffer(counters["stream"], conn, make([]byte, 128<<10)))
}

func writer(c net.Conn) operation {
	return func(data []byte) ([]byte, error) {
		_, err := c.Write(data)
		return nil, err
	}
}

func useKith() map[string]operation {
	n := newNode()
	must(n.Start())
	if args.Serves {
		serveKith(n)
		return nil
	}
	must(n.AwaitMember(ctx, "a", 8))
	client := func(number uint16) *port.Client { return get(n.ConnectTo(ctx, "a", number)) }
	request := func(c *port.Client) operation {
		return func(data []byte) ([]byte, error) { return c.Request(ctx, data) }
	}
	send := func(f func(context.Context, []byte) error) operation {
		return func(data []byte) ([]byte, error) { return nil, f(ctx, data) }
	}
	echo, sink := n.Service("echo"), n.Service("sink")
	return map[string]operation{
		"write":      writer(get(n.Dial(ctx, "a:8"))),
		"echo":       request(client(1)),
		"send":       send(client(3).Send),
		"unreliable": send(client(4).Send),
		"take":       request(client(5)),
		"publish":    func(data []byte) ([]byte, error) { return nil, n.Topics().Publish(ctx, "topic", data) },
		"key":        func(data []byte) ([]byte, error) { return echo.RequestKey(ctx, "user-7", data) },
		"all": func(data []byte) (reply []byte, err error) {
			for r := range echo.RequestAll(ctx, data) {
				reply, err = r.Data, r.Err
			}
			return reply, err
		},
		"service": send(sink.Send),
		"sendall": send(sink.SendAll),
	}
}

func serveKith(n *cluster.Node) {
	sub, topic := get(n.Topics().Subscribe("topic")), counters["topic"]
	go func() {
		for m, err := range sub.Messages(ctx) {
			topic.handle(get(m, err).Data)
		}
	}()
	handle := func(number uint16, name string, mode port.Mode, f func([]byte) []byte) {
		must(n.Handle(number, name, mode, port.HandlerFunc(func(_ context.Context, m *port.Message) ([]byte, error) { return f(m.Data), nil })))
	}
	handle(1, "echo", port.Request, echo)
	handle(3, "sink", port.Send, counters["sink"].handle)
	handle(4, "lossy", port.Unreliable, counters["lossy"].handle)
	handle(5, "take", port.Request, take)
	go swallow(get(n.Listen(8, "stream")))
}

func connectNATS() *nats.Conn {
	return get(nats.Connect(args.Address, nats.Secure(tlsConfig("b")), nats.Timeout(timeout)))
}

// useNATS has a queue group for a service, and package tls for the connection.
func useNATS() map[string]operation {
	nc, stream := connectNATS(), fmt.Sprint("127.0.0.1:", args.StreamPort)
	if args.Serves {
		for subject, f := range map[string]func([]byte) []byte{"echo": echo, "take": take} {
			get(nc.Subscribe(subject, func(m *nats.Msg) { must(m.Respond(f(m.Data))) }))
		}
		for subject, c := range counters {
			get(nc.Subscribe(subject, func(m *nats.Msg) { c.handle(m.Data) }))
		}
		sink := counters["sink"]
		get(nc.QueueSubscribe("service", "workers", func(m *nats.Msg) { sink.handle(m.Data) }))
		go swallow(get(tls.Listen("tcp", stream, tlsConfig("broker"))))
		must(nc.Flush())
		return nil
	}
	request := func(subject string) operation {
		return func(data []byte) ([]byte, error) { return get(nc.Request(subject, data, timeout)).Data, nil }
	}
	publish := func(subject string) operation {
		return func(data []byte) ([]byte, error) { return nil, nc.Publish(subject, data) }
	}
	return map[string]operation{
		"write": writer(get(tls.Dial("tcp", stream, tlsConfig("b")))),
		"echo":  request("echo"), "key": request("echo"), "all": request("echo"), "take": request("take"),
		"send": publish("sink"), "sendall": publish("sink"), "service": publish("service"),
		"unreliable": publish("lossy"), "publish": publish("topic"),
	}
}

type stubs struct {
	pb.UnimplementedBenchmarkServiceServer
}

// UnaryCall is the operation take if FillUsername is set, and otherwise echo.
func (stubs) UnaryCall(_ context.Context, in *pb.SimpleRequest) (*pb.SimpleResponse, error) {
	if in.FillUsername {
		in.Payload.Body = take(in.Payload.Body)
	}
	return &pb.SimpleResponse{Payload: in.Payload}, nil
}

func (stubs) StreamingFromClient(s pb.BenchmarkService_StreamingFromClientServer) error {
	for stream := counters["stream"]; ; {
		in, err := s.Recv()
		if err != nil {
			return err
		}
		stream.handle(in.Payload.Body)
	}
}

func useKithGRPC() map[string]operation {
	n := newNode()
	if !args.Serves {
		must(n.Start())
		return callStubs(get((&kithgrpc.Dialer{Node: n}).NewClient("stubs")))
	}
	s := &kithgrpc.Server{Node: n, Name: "stubs"}
	pb.RegisterBenchmarkServiceServer(s, stubs{})
	must(s.Start())
	must(n.Start())
	return nil
}

func useGRPC() map[string]operation {
	if !args.Serves {
		secure := grpc.WithTransportCredentials(credentials.NewTLS(tlsConfig("b")))
		return callStubs(get(grpc.NewClient("passthrough:///"+args.Address, secure, grpc.WithNoProxy())))
	}
	s, ln := grpc.NewServer(grpc.Creds(credentials.NewTLS(tlsConfig("broker")))), get(net.Listen("tcp", args.Address))
	pb.RegisterBenchmarkServiceServer(s, stubs{})
	go func() { must(s.Serve(ln)) }()
	return nil
}

func callStubs(conn *grpc.ClientConn) map[string]operation {
	client := pb.NewBenchmarkServiceClient(conn)
	upload := get(client.StreamingFromClient(ctx, grpc.WaitForReady(true)))
	unary := func(takes bool) operation {
		return func(data []byte) ([]byte, error) {
			out, err := client.UnaryCall(ctx, &pb.SimpleRequest{FillUsername: takes, Payload: &pb.Payload{Body: data}})
			return out.GetPayload().GetBody(), err
		}
	}
	return map[string]operation{
		"echo": unary(false),
		"take": unary(true),
		"write": func(data []byte) ([]byte, error) {
			return nil, upload.Send(&pb.SimpleRequest{Payload: &pb.Payload{Body: data}})
		},
	}
}
