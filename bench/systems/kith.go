package systems

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"kith/bench/load"
	"kith/cert"
	"kith/mtls"
	"kith/node"
	"kith/p2p"
	"kith/port"
)

// kithSystem is Kith: ports over mutual TLS on TCP with datagrams on QUIC, or everything on QUIC.
type kithSystem struct {
	quic  bool
	reuse bool // port.Mux.ReuseData and port.Client.RequestInto
}

// Kith is the system "kith" with a custom handler for requests.
type Kith struct{ Echo port.Handler }

// Serve implements load.System.
func (k Kith) Serve(id *load.Identity) (load.Server, error) { return kithSystem{}.serve(id, k.Echo) }

// Dial implements load.System.
func (k Kith) Dial(ctx context.Context, id *load.Identity, addr string) (load.Client, error) {
	return kithSystem{}.Dial(ctx, id, addr)
}

func (s kithSystem) Name() string {
	switch {
	case s.quic:
		return "kith quic"
	case s.reuse:
		return "kith reuse"
	}
	return "kith"
}

// Does selects the cases on QUIC for which there are targets, and those in which reuse matters.
func (s kithSystem) Does(c load.Case) bool {
	switch {
	case s.reuse:
		large := c.Size >= 64<<10
		return c.Kind == load.OneWay || c.Kind == load.Mixed || (c.Kind == load.Echo && (c.Callers == 64 || large) && !c.TwoProcesses)
	case !s.quic:
		return true
	case c.Kind != load.Echo || c.TwoProcesses:
		return false
	}
	return (c.Size == 64 && (c.Callers == 1 || c.Callers == 64)) || (c.Size == 1<<10 && c.Callers == 64)
}

const (
	echoPort = iota + 1
	bulkPort
	sendPort
	datagramPort
)

// kithNode is a node with ports, which is used by both the server and the client.
type kithNode struct {
	load.Tally
	mux    port.Mux
	server p2p.Server
}

func (s kithSystem) node(id *load.Identity, name, listen string) (*kithNode, error) {
	certFile, keyFile := id.Files(name)
	credentials, err := (&cert.Files{CA: id.CA(), Cert: certFile, Key: keyFile}).Load()
	if err != nil {
		return nil, err
	}
	quiet := slog.New(slog.DiscardHandler)
	n := new(kithNode)
	n.mux.Logger, n.mux.ReuseData = quiet, s.reuse
	n.server = p2p.Server{
		Name:       name,
		Transport:  &mtls.Transport{Credentials: credentials, NoTCP: s.quic, Logger: quiet},
		ListenAddr: listen,
		Policy:     p2p.OnDemand,
		Protocols:  []p2p.Protocol{n.mux.Protocol()},
		Logger:     quiet,
	}
	return n, nil
}

func (s kithSystem) Serve(id *load.Identity) (load.Server, error) {
	return s.serve(id, port.HandlerFunc(Echo))
}

// Echo is a handler that returns its data.
func Echo(_ context.Context, m *port.Message) ([]byte, error) { return m.Data, nil }

func (s kithSystem) serve(id *load.Identity, echo port.Handler) (load.Server, error) {
	n, err := s.node(id, "server", loopback)
	if err != nil {
		return nil, err
	}
	count := func(_ context.Context, m *port.Message) ([]byte, error) {
		n.Got(len(m.Data))
		return nil, nil
	}
	pull := func(context.Context, *port.Message) ([]byte, error) { return bulk, nil }
	err = errors.Join(
		n.mux.Handle(echoPort, "echo", port.Request, echo),
		n.mux.Handle(bulkPort, "bulk", port.Request, port.HandlerFunc(pull)),
		n.mux.Handle(sendPort, "send", port.Send, port.HandlerFunc(count)),
		n.mux.Handle(datagramPort, "datagram", port.Unreliable, port.HandlerFunc(count)),
	)
	if err == nil {
		err = n.server.Start()
	}
	if err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

func (n *kithNode) Addr() string { return n.server.Addr().String() }

func (n *kithNode) Close() error { return errors.Join(n.server.Close(), n.mux.Close()) }

// kithClient has a Client for each port on one session.
type kithClient struct {
	*kithNode
	echo, send *port.Client
	bulk       [load.BulkStreams]*port.Client
	datagram   *port.Client // nil until the first datagram
	datagrams  int          // number sent
	far        *node.Node
}

func (s kithSystem) Dial(ctx context.Context, id *load.Identity, addr string) (load.Client, error) {
	n, err := s.node(id, "client", "")
	if err != nil {
		return nil, err
	}
	c := &kithClient{kithNode: n, far: &node.Node{Hosts: []string{addr}}}
	if err := c.connect(ctx); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	if s.reuse {
		return &reusingClient{kithClient: c}, nil
	}
	return c, nil
}

// A reusingClient receives replies in memory that it already has.
type reusingClient struct {
	*kithClient
	pulled [load.BulkStreams][]byte
}

// Borrow implements load.Borrower.
func (c *reusingClient) Borrow(ctx context.Context, payload []byte) ([]byte, error) {
	return c.echo.RequestInto(ctx, payload, payload[:0])
}

func (c *reusingClient) Pull(ctx context.Context, stream int) (reply []byte, err error) {
	c.pulled[stream], err = c.bulk[stream].RequestInto(ctx, nil, c.pulled[stream][:0])
	return c.pulled[stream], err
}

func (c *kithClient) connect(ctx context.Context) (err error) {
	if err = c.server.Start(); err != nil {
		return err
	}
	if c.echo, err = c.open(ctx, echoPort); err != nil {
		return err
	}
	c.far.ID = c.echo.Peer().ID // so that the other clients share the session
	for i := range c.bulk {
		if c.bulk[i], err = c.open(ctx, bulkPort); err != nil {
			return err
		}
	}
	c.send, err = c.open(ctx, sendPort)
	return err
}

func (c *kithClient) open(ctx context.Context, number uint16) (*port.Client, error) {
	return c.mux.Connect(ctx, &c.server, c.far, 0, number)
}

func (c *kithClient) Request(ctx context.Context, payload []byte) ([]byte, error) {
	return c.echo.Request(ctx, payload)
}

func (c *kithClient) Pull(ctx context.Context, stream int) ([]byte, error) {
	return c.bulk[stream].Request(ctx, nil)
}

func (c *kithClient) OneWay(ctx context.Context, payload []byte) error {
	return c.send.Send(ctx, payload)
}

// Flush waits for the confirmation of the last messages, without which Close would fail.
func (c *kithClient) Flush() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return c.send.Flush(ctx)
}

// Datagram returns an error if the session would send datagrams as reliable messages, which it
// checks only from time to time.
func (c *kithClient) Datagram(payload []byte) (err error) {
	ctx := context.Background()
	if c.datagram == nil {
		if c.datagram, err = c.open(ctx, datagramPort); err != nil {
			return err
		}
	}
	if c.datagrams++; c.datagrams%256 == 1 && !c.datagram.Datagrams() {
		return errors.New("kith: the session has no datagrams")
	}
	return c.datagram.Send(ctx, payload)
}
