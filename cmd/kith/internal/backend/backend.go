// Package backend answers the requests of the local socket for a running node.
//
// [New] creates a [Backend] from a started cluster.Node, opennet.Node, or both. ops.go has the table of
// operations; those that carry data are in this file and in programs.go. For each kind of node, cluster.go and
// open.go implement the interface network: they find peers by name and convert data to the documents of package
// admin. errors.go adds hints.
package backend

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net"
	"os"
	"sync"
	"time"

	"kith/cluster"
	"kith/cmd/kith/internal/admin"
	"kith/cmd/kith/internal/exit"
	"kith/cmd/kith/internal/opennet"
	"kith/cmd/kith/internal/tunnel"
	"kith/internal/operr"
	"kith/node"
	"kith/port"
)

// A Backend implements admin.Backend, which documents its methods.
type Backend struct {
	cluster *clusterNetwork // nil if the node is not in a cluster
	open    *openNetwork    // nil if the node is not in an open network
	info    Info

	ctx  context.Context // ends with Close
	stop context.CancelFunc

	leaving   chan struct{}
	leaveOnce sync.Once
}

// Info is the part of the status that the nodes do not know.
type Info struct {
	Version [3]uint16 // of the configuration
	Kith    string    // version of the program
	Seeds   []string
	Admin   string // path of the admin socket
	Started time.Time
}

// A network is the node's part in one network.
type network interface {
	name() admin.Network
	peers() []admin.Peer
	// ports returns a peer's ports, or all known ports if peer is empty.
	ports(peer string) ([]admin.Port, error)
	ping(ctx context.Context, peer string) (admin.Pong, error)
	// call runs f with a client of the target. f reports port errors, which call explains.
	call(ctx context.Context, to admin.Target, f func(*port.Client) error) error
	// open opens a port for many messages. It reports port errors, like f of call.
	open(ctx context.Context, to admin.Target) (*port.Client, error)
	// dial opens a connection to the target. Its errors are like those of call.
	dial(ctx context.Context, to admin.Target) (tunnel.Conn, error)
	// confirm makes a round trip to a peer. It follows the messages that the session has accepted, so an answer
	// shows that they have arrived.
	confirm(ctx context.Context, peer node.Ref) error
	handle(number uint16, name string, mode port.Mode, h port.Handler) error
	unhandle(number uint16)
	close()
}

// New creates a Backend for started nodes, of which one may be nil.
func New(c *cluster.Node, o *opennet.Node, info Info) *Backend {
	b := &Backend{info: info, leaving: make(chan struct{})}
	b.ctx, b.stop = context.WithCancel(context.Background())
	if c != nil {
		b.cluster = &clusterNetwork{node: c}
	}
	if o != nil {
		b.open = &openNetwork{node: o}
	}
	return b
}

// Close closes the clients of other nodes' ports and cancels the programs' messages. It does not close the nodes.
func (b *Backend) Close() {
	b.stop()
	all, _ := b.networks(admin.NetBoth) // there is always one
	for _, n := range all {
		n.close()
	}
}

func (b *Backend) networks(net admin.Network) ([]network, error) {
	var all []network
	if b.cluster != nil && net != admin.NetOpen {
		all = append(all, b.cluster)
	}
	if b.open != nil && net != admin.NetCluster {
		all = append(all, b.open)
	}
	if len(all) == 0 {
		return nil, notIn(net)
	}
	return all, nil
}

func (b *Backend) network(net admin.Network) (network, error) {
	all, err := b.networks(net)
	if err != nil {
		return nil, err
	}
	return all[0], nil
}

func notIn(net admin.Network) error {
	if net == admin.NetOpen {
		return exit.Errorf(exit.NotFound, `add "open": {} to the configuration`, "this node is not in an open network")
	}
	return exit.Errorf(exit.NotFound, "--net open selects the open network", "this node is not in a cluster")
}

func (b *Backend) Status() admin.Status {
	s := admin.Status{
		Schema: admin.Schema, Kith: b.info.Kith, PID: os.Getpid(), Started: b.info.Started,
		Seeds: nonNil(b.info.Seeds), Admin: b.info.Admin, Advertised: []string{}, Ports: []admin.Port{},
	}
	if b.open != nil {
		o := b.open.status()
		s.Open = &o
		s.Network, s.ID, s.Name, s.Listening = admin.NetOpen, o.ID, o.Name, o.Listening
		s.Problems = b.open.problems()
		s.NotReady = nonNil(s.Problems)
	}
	if b.cluster != nil {
		s.Version = versionText(b.info.Version)
		b.cluster.addStatus(&s)
	}
	if ports, err := b.Ports("", "self"); err == nil {
		s.Ports = ports
	}
	return s
}

// nonNil returns a copy that is never null in JSON.
func nonNil(all []string) []string { return append([]string{}, all...) }

func versionText(v [3]uint16) string {
	if v == [3]uint16{} {
		return ""
	}
	return fmt.Sprintf("%d.%d.%d", v[0], v[1], v[2])
}

func addrText(a net.Addr) string {
	if a == nil {
		return ""
	}
	return a.String()
}

func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// Events returns the events of both networks from now on.
func (b *Backend) Events(ctx context.Context) iter.Seq[admin.Event] {
	switch {
	case b.cluster == nil:
		return b.open.events(ctx)
	case b.open == nil:
		return b.cluster.events(ctx)
	}
	ctx, stop := context.WithCancel(ctx)
	return merge(stop, b.cluster.events(ctx), b.open.events(ctx))
}

// merge returns the events of all sources until they have ended or the reader stops. It has no
// buffer: the sources have bounded queues for slow readers. stop ends the sources.
func merge(stop func(), sources ...iter.Seq[admin.Event]) iter.Seq[admin.Event] {
	return func(yield func(admin.Event) bool) {
		events, done := make(chan admin.Event), make(chan struct{})
		var readers sync.WaitGroup
		defer readers.Wait()
		defer close(done)
		defer stop()
		for _, source := range sources {
			readers.Go(func() {
				for e := range source {
					select {
					case events <- e:
					case <-done:
						return
					}
				}
			})
		}
		ended := make(chan struct{})
		go func() { readers.Wait(); close(ended) }()
		for {
			select {
			case e := <-events:
				if !yield(e) {
					return
				}
			case <-ended:
				return
			}
		}
	}
}

// Ports returns a peer's ports, or those of all nodes if peer is empty.
func (b *Backend) Ports(net admin.Network, peer string) ([]admin.Port, error) {
	networks, err := b.networks(net)
	if err != nil {
		return nil, err
	}
	if peer != "" && peer != "self" && net == "" {
		networks = networks[:1]
	}
	all := []admin.Port{}
	for _, n := range networks {
		ports, err := n.ports(peer)
		if err != nil {
			return nil, err
		}
		all = append(all, ports...)
	}
	return all, nil
}

// service returns the service that the target names, or nil if it is a peer.
func (b *Backend) service(to admin.Target) *cluster.Service {
	if name, ok := to.Service(); ok && b.cluster != nil && to.Network != admin.NetOpen {
		return b.cluster.node.Service(name)
	}
	return nil
}

func (b *Backend) Call(ctx context.Context, to admin.Target, data []byte) (reply []byte, err error) {
	if s := b.service(to); s != nil {
		reply, err = s.Request(ctx, data)
		return reply, b.cluster.callError(to, err)
	}
	n, err := b.network(to.Network)
	if err != nil {
		return nil, err
	}
	err = n.call(ctx, to, func(c *port.Client) error {
		reply, err = c.Request(ctx, data)
		return err
	})
	return reply, err
}

func (b *Backend) Send(ctx context.Context, to admin.Target, data []byte) error {
	if s := b.service(to); s != nil {
		return b.cluster.callError(to, s.Send(ctx, data))
	}
	return b.send(ctx, port.Send, to, data)
}

func (b *Backend) Dgram(ctx context.Context, to admin.Target, data []byte) error {
	return b.send(ctx, port.Unreliable, to, data)
}

// send checks the mode, because port.Client has the same method for both.
func (b *Backend) send(ctx context.Context, mode port.Mode, to admin.Target, data []byte) error {
	n, err := b.network(to.Network)
	if err != nil {
		return err
	}
	return n.call(ctx, to, func(c *port.Client) error {
		if c.Mode() != mode {
			return &port.ModeError{Mode: c.Mode()}
		}
		if err := c.Send(ctx, data); err != nil || !to.Confirm {
			return err
		}
		if err := n.confirm(ctx, c.Peer()); err != nil {
			return &operr.Error{Err: operr.Rename("the message may be lost", err)} // it may also have arrived
		}
		return nil
	})
}

func (b *Backend) Connect(ctx context.Context, to admin.Target) (tunnel.Conn, error) {
	if s := b.service(to); s != nil {
		c, err := s.Dial(ctx)
		if err != nil {
			return nil, b.cluster.callError(to, err)
		}
		return c.(*port.Conn), nil
	}
	n, err := b.network(to.Network)
	if err != nil {
		return nil, err
	}
	return n.dial(ctx, to)
}

func (b *Backend) Expose(e admin.Exposed) (stop func(), err error) {
	if b.cluster == nil { // anyone could use the port in an open network
		return nil, notIn(admin.NetCluster)
	}
	return Expose(b.cluster.node, e)
}

func (b *Backend) Serve(
	net admin.Network, number uint16, name string, mode port.Mode, handler func(admin.Network) port.Handler,
) (stop func(), err error) {
	networks, err := b.networks(net)
	if err != nil {
		return nil, err
	}
	if net == "" {
		networks = networks[:1]
	}
	var served []network
	stop = func() {
		for _, n := range served {
			n.unhandle(number)
		}
	}
	for _, n := range networks {
		if err := n.handle(number, name, mode, Outlive(b.ctx, handler(n.name()))); err != nil {
			stop()
			return nil, serveError(err, "kith serve --help")
		}
		served = append(served, n)
	}
	return stop, nil
}

// Outlive lets h handle messages without a reply until the node ends, which ends lifetime. Their own context
// ends with the session, so a sender that leaves after its last message would cancel that message.
func Outlive(lifetime context.Context, h port.Handler) port.Handler {
	return port.HandlerFunc(func(ctx context.Context, m *port.Message) ([]byte, error) {
		if m.Mode != port.Request {
			ctx = lifetime
		}
		return h.Handle(ctx, m)
	})
}

func serveError(err error, hint string) error {
	if errors.Is(err, port.ErrInUse) {
		return exit.With(err, exit.Refused, "kith ports self lists the ports in use")
	}
	return exit.With(err, exit.Usage, hint)
}

// Leaving returns a channel that is closed when the node should end.
func (b *Backend) Leaving() <-chan struct{} { return b.leaving }
