package backend

import (
	"context"
	"errors"
	"net"

	"kith/cluster"
	"kith/cmd/kith/internal/admin"
	"kith/gossip"
	"kith/port"
)

// Open implements what programs use besides the requests of the command: messages of one connection to many
// ports.
func (b *Backend) Open(ctx context.Context, to admin.Target) (admin.Remote, error) {
	if s := b.service(to); s != nil {
		return &openService{to, s}, nil
	}
	n, err := b.network(to.Network)
	if err != nil {
		return nil, err
	}
	to.Network = n.name()
	client, err := n.open(ctx, to)
	if err != nil {
		return nil, callError(to, err)
	}
	return &openPort{to, client}, nil
}

func (c *clusterNetwork) open(ctx context.Context, to admin.Target) (*port.Client, error) {
	c.awaitPeer(ctx, to.Peer)
	return c.node.ConnectTo(ctx, to.Peer, to.Port)
}

// awaitPeer waits until the peer is known, because programs often connect immediately after their nodes have
// started.
func (c *clusterNetwork) awaitPeer(ctx context.Context, peer string) {
	for range c.node.Watch(ctx) {
		ref, err := c.node.Find(peer)
		if _, known := c.node.Member(ref.ID); known || !errors.Is(err, gossip.ErrUnknown) && c.node.Joined() {
			return
		}
	}
}

func (o *openNetwork) open(ctx context.Context, to admin.Target) (*port.Client, error) {
	n, err := o.find(to.Peer)
	if err != nil {
		return nil, err
	}
	return o.node.Connect(ctx, n, to.Port)
}

// An openPort is the admin.Remote of a port.
type openPort struct {
	to     admin.Target
	client *port.Client
}

func (p *openPort) Info() admin.Connected {
	c := p.client
	return admin.Connected{ID: c.Peer().String(), Port: c.Port(), Name: c.Name(), Mode: c.Mode().String(), MaxMessage: c.MaxMessage()}
}

func (p *openPort) Request(ctx context.Context, index uint32, data []byte) ([]byte, error) {
	reply, err := p.client.RequestIndex(ctx, index, data)
	return reply, callError(p.to, err)
}

func (p *openPort) Send(ctx context.Context, data []byte) error {
	return callError(p.to, p.client.Send(ctx, data))
}

func (p *openPort) Close() { _ = p.client.Close() } // never fails

// An openService is the admin.Remote of a service.
type openService struct {
	to      admin.Target
	service *cluster.Service
}

func (s *openService) Info() admin.Connected { return admin.Connected{Name: s.service.Name()} }

func (s *openService) Request(ctx context.Context, index uint32, data []byte) ([]byte, error) {
	reply, err := s.service.RequestIndex(ctx, index, data)
	return reply, callError(s.to, err)
}

func (s *openService) Send(ctx context.Context, data []byte) error {
	return callError(s.to, s.service.Send(ctx, data))
}

func (s *openService) Close() {}

func (b *Backend) Listen(number uint16, name string) (net.Listener, error) {
	if b.cluster == nil {
		return nil, notIn(admin.NetCluster)
	}
	ln, err := b.cluster.node.Listen(number, name)
	return ln, serveError(err, "kith serve --help")
}

func (b *Backend) AwaitJoin(ctx context.Context) error {
	if b.cluster == nil {
		return nil
	}
	if b.cluster.node.AwaitJoin(ctx) == nil {
		return nil
	}
	return b.cluster.node.JoinErr() // without the timeout, which is not the cause
}
