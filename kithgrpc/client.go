package kithgrpc

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/stats"

	"kith/cluster"
	"kith/internal/inband"
	"kith/port"
)

// A Dialer creates clients. NewClient reads the fields, and never modifies them.
type Dialer struct {
	// Node makes the calls. It must be running.
	Node *cluster.Node
	// UnaryInterceptors and StreamInterceptors wrap each call; the first is the outermost.
	UnaryInterceptors  []grpc.UnaryClientInterceptor
	StreamInterceptors []grpc.StreamClientInterceptor
	// StatsHandlers observe each call, for example otelgrpc.NewClientHandler.
	StatsHandlers []stats.Handler
	// CallOptions apply to every call, before its own. For tokens, use grpc.PerRPCCredentials.
	CallOptions []grpc.CallOption
}

// reconnect has shorter pauses than the 1 to 120 s of grpc-go, because only members that are alive are dialled.
var reconnect = grpc.ConnectParams{
	Backoff:           backoff.Config{BaseDelay: 250 * time.Millisecond, Multiplier: 2, Jitter: 0.2, MaxDelay: 10 * time.Second},
	MinConnectTimeout: 20 * time.Second,
}

// NewClient returns a client that balances each call over the members that offer a name, with a [Server] or with an
// ordinary gRPC server behind cluster.Node.Listen or "kith expose". It does not wait for them: calls fail with
// Unavailable while there is none, unless they have the option grpc.WaitForReady. While the node is joining, they
// wait for up to its DialTimeout.
//
// Streams survive an outage of up to a minute, but wait only 8 s after the peer's machine has closed a direct TCP
// session, as it does for a killed process. The node's ResumeTimeout replaces both times if it is set, and so does the
// key resume_timeout, even with 0. Streams end a few seconds after their provider is declared dead if another one answers.
//
// The caller must close the client, which cancels its calls.
func (d *Dialer) NewClient(name string) (*grpc.ClientConn, error) {
	conn, err := d.newClient(name)
	if err != nil {
		return nil, fmt.Errorf("kithgrpc: new client for %q: %w", name, err)
	}
	conn.Connect()
	return conn, nil
}

func (d *Dialer) newClient(name string) (*grpc.ClientConn, error) {
	if err := checkFields(d.Node, name, d.StatsHandlers); err != nil {
		return nil, err
	}
	if hasNil(d.UnaryInterceptors) || hasNil(d.StreamInterceptors) {
		return nil, errNilInterceptor
	}
	if err := d.Node.JoinErr(); errors.Is(err, cluster.ErrNotStarted) || errors.Is(err, cluster.ErrClosed) {
		return nil, err
	}
	ch := &channel{
		node: d.Node, service: d.Node.Service(name), authority: authority(name), addr: port.Addr{Node: d.Node.ID()},
		observers: slices.Clone(d.StatsHandlers), codec: registeredCodec(),
	}
	options := []grpc.DialOption{
		grpc.WithResolvers(ch), grpc.WithContextDialer(ch.dial), grpc.WithConnectParams(reconnect),
		grpc.WithTransportCredentials(sessionCredentials{}), grpc.WithAuthority(ch.authority),
		grpc.WithDefaultServiceConfig(`{"loadBalancingConfig": [{"` + scheme + `": {}}]}`),
		grpc.WithIdleTimeout(0), // grpc-go does not see the calls of the fast path
		grpc.WithChainUnaryInterceptor(d.UnaryInterceptors...), grpc.WithChainUnaryInterceptor(ch.intercept),
		grpc.WithChainStreamInterceptor(d.StreamInterceptors...), grpc.WithDefaultCallOptions(d.CallOptions...),
	}
	for _, h := range d.StatsHandlers {
		options = append(options, grpc.WithStatsHandler(naming{h}))
	}
	return grpc.NewClient(scheme+":///"+ch.authority, options...)
}

type routeKey struct{}

// WithKey returns a context whose calls and streams go to the owner of a key, or to the next one if that is absent.
// See [cluster.Service.Owners]. The handler does not receive the key.
func WithKey(ctx context.Context, key string) context.Context {
	return context.WithValue(ctx, routeKey{}, key)
}

// A channel is the part of a grpc.ClientConn that uses Kith: its resolver, dialer and last interceptor.
type channel struct {
	node      *cluster.Node
	service   *cluster.Service
	authority string
	addr      net.Addr
	observers observers
	codec     *codec

	fast  atomic.Bool     // there are providers, and all have the fast path
	ctx   context.Context // is cancelled when the client is closed
	stop  context.CancelFunc
	loops sync.WaitGroup
}

const (
	// defaultResumeTimeout is how long streams wait in an outage. It also is how long a server keeps the streams of a
	// client that has lost power.
	defaultResumeTimeout = time.Minute
	// finTimeout replaces it if the peer was probably killed, because a handler may hold a lock or a job for it. A FIN
	// is not authenticated, so there is time for a dial that fails after 5 s, and for another.
	finTimeout = 8 * time.Second
)

// dial asks for resumption, which also moves the connection from a relay to a direct session.
func (ch *channel) dial(ctx context.Context, address string) (net.Conn, error) {
	ctx = port.WithName(ctx, ch.service.Name())
	ctx = inband.WithBalancer(ctx, inband.Balancer{
		Service: ch.service.Name(), Lifetime: ch.ctx, ResumeTimeout: defaultResumeTimeout, FINTimeout: finTimeout,
	})
	if e, ok := credentials.ClientHandshakeInfoFromContext(ctx).Attributes.Value(endpointKey{}).(*endpoint); ok {
		ctx = port.WithResumeEvents(ctx, e.onResumeEvent)
	}
	return ch.node.Dial(ctx, address)
}

// intercept leaves every call to grpc-go that is unusual or certain to fail, so that it has the usual result.
func (ch *channel) intercept(
	ctx context.Context, method string, in, out any, conn *grpc.ClientConn, http2 grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	if o, ok := parseOptions(options); ok && ch.fast.Load() && ctx.Err() == nil {
		if md, _ := metadata.FromOutgoingContext(ctx); suitsRequest(md) {
			c := &clientCall{channel: ch, callOptions: o, method: method, md: md}
			if err := c.invoke(ctx, in, out); !c.repeat {
				c.report(options, err)
				return err
			}
		}
	}
	return http2(ctx, method, in, out, conn, options...)
}

// callOptions has the options that apply before the reply. clientCall.report applies the others.
type callOptions struct {
	maxRecv, maxSend int
	waitForReady     bool
	credentials      credentials.PerRPCCredentials // may be nil
}

// parseOptions returns false for an option that only grpc-go implements.
func parseOptions(options []grpc.CallOption) (o callOptions, ok bool) {
	o.maxRecv, o.maxSend = defaultMaxRecv, math.MaxInt32
	for _, option := range options {
		switch v := option.(type) {
		case grpc.StaticMethodCallOption: // for interceptors
		case grpc.HeaderCallOption, grpc.TrailerCallOption, grpc.PeerCallOption, grpc.OnFinishCallOption:
		case grpc.MaxRecvMsgSizeCallOption:
			o.maxRecv = v.MaxRecvMsgSize
		case grpc.MaxSendMsgSizeCallOption:
			o.maxSend = v.MaxSendMsgSize
		case grpc.FailFastCallOption:
			o.waitForReady = !v.FailFast
		case grpc.PerRPCCredsCallOption:
			o.credentials = v.Creds
		default:
			return o, false
		}
	}
	return o, true
}
