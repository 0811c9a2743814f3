package conns

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"time"

	"github.com/hashicorp/yamux"
	"github.com/quic-go/quic-go"

	"kith/bench/load"
	"kith/cert"
	"kith/mtls"
	"kith/node"
	"kith/p2p"
	"kith/port"
)

type system struct {
	name  string
	start func(id *load.Identity) (*pair, error)
}

var systems = []system{
	{"tls", startTLS},
	{"kith", resuming(0).start},
	{"kith resume", resuming(time.Minute).start},
	{"yamux", startYamux},
	{"quic", startQUIC},
	{"grpc", startGRPC},
}

const loopback = "127.0.0.1:0"

func startTLS(id *load.Identity) (*pair, error) {
	server, err1 := id.TLS("server")
	client, err2 := id.TLS("client")
	if err := errors.Join(err1, err2); err != nil {
		return nil, err
	}
	ln, err := tls.Listen("tcp", loopback, server)
	if err != nil {
		return nil, err
	}
	return &pair{
		dial: func() (conn, error) { return tls.Dial("tcp", ln.Addr().String(), client) },
		accept: func() (conn, error) {
			c, err := ln.Accept()
			if err == nil {
				err = c.(*tls.Conn).Handshake()
			}
			return c, err
		},
		stop: func() { ln.Close() },
	}, nil
}

func startYamux(id *load.Identity) (*pair, error) {
	p, err := startTLS(id)
	if err != nil {
		return nil, err
	}
	near, far, err := p.connect()
	if err != nil {
		return nil, err
	}
	conf := yamux.DefaultConfig()
	conf.LogOutput, conf.AcceptBacklog = io.Discard, 1024
	client, err1 := yamux.Client(near, conf)
	server, err2 := yamux.Server(far, conf)
	return &pair{
		dial:   func() (conn, error) { return client.Open() },
		accept: func() (conn, error) { return server.Accept() },
		stop:   func() { client.Close(); server.Close(); p.stop() },
	}, errors.Join(err1, err2)
}

func startQUIC(id *load.Identity) (*pair, error) {
	server, err1 := id.TLS("server", "bench")
	client, err2 := id.TLS("client", "bench")
	if err := errors.Join(err1, err2); err != nil {
		return nil, err
	}
	ln, err := quic.ListenAddr(loopback, server, nil)
	if err != nil {
		return nil, err
	}
	ctx := context.Background()
	near, err := quic.DialAddr(ctx, ln.Addr().String(), client, nil)
	if err != nil {
		return nil, err
	}
	far, err := ln.Accept(ctx)
	return &pair{
		dial: func() (conn, error) {
			s, err := near.OpenStreamSync(ctx)
			if err == nil {
				_, err = s.Write([]byte{0}) // without data the other side does not notice the stream
			}
			return &quicConn{s}, err
		},
		accept: func() (conn, error) {
			s, err := far.AcceptStream(ctx)
			if err == nil {
				_, err = s.Read(make([]byte, 1))
			}
			return &quicConn{s}, err
		},
		stop: func() { near.CloseWithError(0, ""); ln.Close() },
	}, err
}

type quicConn struct{ *quic.Stream }

func (c *quicConn) Close() error {
	c.CancelRead(0)
	return c.Stream.Close()
}

// resuming is Kith with this port.Mux.ResumeTimeout.
type resuming time.Duration

func (timeout resuming) start(id *load.Identity) (*pair, error) {
	near, far := &port.Mux{ResumeTimeout: time.Duration(timeout)}, new(port.Mux)
	client, err1 := kithServer(id, "client", near)
	server, err2 := kithServer(id, "server", far)
	if err := errors.Join(err1, err2); err != nil {
		return nil, err
	}
	ln, err := far.Listen(80, "bench")
	if err != nil {
		return nil, err
	}
	to := &node.Node{ID: server.Self().ID, Hosts: []string{server.Addr().String()}}
	return &pair{
		dial:   func() (conn, error) { return near.Dial(context.Background(), client, to, 0, 80) },
		accept: func() (conn, error) { return ln.Accept() },
		stop:   func() { client.Close(); server.Close(); near.Close(); far.Close() },
	}, nil
}

func kithServer(id *load.Identity, name string, m *port.Mux) (*p2p.Server, error) {
	certFile, keyFile := id.Files(name)
	credentials, err := (&cert.Files{CA: id.CA(), Cert: certFile, Key: keyFile}).Load()
	if err != nil {
		return nil, err
	}
	quiet := slog.New(slog.DiscardHandler)
	s := &p2p.Server{
		Name: name, Transport: &mtls.Transport{Credentials: credentials, Logger: quiet}, ListenAddr: loopback,
		Policy: p2p.OnDemand, Protocols: []p2p.Protocol{m.Protocol()}, Logger: quiet,
	}
	return s, s.Start()
}
