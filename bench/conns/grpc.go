package conns

import (
	"bytes"
	"context"
	"errors"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"kith/bench/load"
	messages "kith/bench/systems"
)

// startGRPC uses a bidirectional stream as a connection, with one message for each Write.
func startGRPC(id *load.Identity) (*pair, error) {
	serverTLS, err1 := id.TLS("server", "h2")
	clientTLS, err2 := id.TLS("client", "h2")
	ln, err3 := net.Listen("tcp", loopback)
	if err := errors.Join(err1, err2, err3); err != nil {
		return nil, err
	}
	accepted := make(chan conn)
	handle := func(_ any, s grpc.ServerStream) error {
		ctx, cancel := context.WithCancel(s.Context())
		accepted <- &grpcConn{stream: s, cancel: cancel}
		<-ctx.Done()
		return nil
	}
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(serverTLS)),
		grpc.ForceServerCodecV2(messages.RawCodec{}), grpc.UnknownServiceHandler(handle))
	go server.Serve(ln)
	client, err := grpc.NewClient("passthrough:///"+ln.Addr().String(), grpc.WithTransportCredentials(credentials.NewTLS(clientTLS)))
	return &pair{
		dial: func() (conn, error) {
			ctx, cancel := context.WithCancel(context.Background())
			both := &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}
			s, err := client.NewStream(ctx, both, "/bench/Bytes", grpc.ForceCodecV2(messages.RawCodec{}))
			return &grpcConn{stream: s, cancel: cancel}, err
		},
		accept: func() (conn, error) { return <-accepted, nil },
		stop:   func() { client.Close(); server.Stop() },
	}, err
}

type grpcConn struct {
	stream interface {
		SendMsg(any) error
		RecvMsg(any) error
	}
	cancel context.CancelFunc
	unread []byte
}

func (c *grpcConn) Read(b []byte) (int, error) {
	if len(c.unread) == 0 {
		if err := c.stream.RecvMsg(&c.unread); err != nil {
			return 0, err
		}
	}
	n := copy(b, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

func (c *grpcConn) Write(b []byte) (int, error) {
	b = bytes.Clone(b) // gRPC reads it after SendMsg has returned
	if err := c.stream.SendMsg(&b); err != nil {
		return 0, err
	}
	return len(b), nil
}

func (c *grpcConn) Close() error {
	c.cancel()
	return nil
}
