package script

import (
	"context"
	"fmt"
	"math"
	"sync"
	"time"

	"kith/internal/fresh"
	"kith/internal/latecomer"
	"kith/internal/operr"
	"kith/port"
	"kith/script/internal/js"
)

// A client is a connection to a port of a member, in JavaScript a P2PClientNat.
type client struct {
	endpointBase
	port     *port.Client
	unshare  func()         // releases port
	peer     string         // its ID
	line     fresh.Line     // of the unreliable messages in its outbox
	inFlight sync.WaitGroup // requests; no new ones start once the script has closed the client
}

func (c *client) release() { c.unshare() }

func (c *client) close() {
	c.owner.run.removeEndpoint(c)
	c.owner.run.spawn(func() {
		<-c.outbox.flushed()
		c.inFlight.Wait()
		c.release()
	})
}

// Timeouts of connect and request if the script passes none, or 0.
const (
	connectTimeout = 5 * time.Second
	requestTimeout = 10 * time.Second
)

// A target is a port of a member, as in the arguments of connect and dial.
type target struct {
	instance *instance
	peer     string
	port     uint16
	timeout  time.Duration
}

// target reads the arguments after the number of the promise: the node, the peer, the port and the
// timeout.
func (v *vm) target(a args, op string) (t target, err error) {
	if t.instance, err = v.instance(a, 1); err != nil {
		return t, err
	}
	if t.peer, err = a.peer(2, op+": peer"); err != nil {
		return t, err
	}
	number, err := a.integer(3, op+": port", 1, math.MaxUint16)
	if err != nil {
		return t, err
	}
	t.port = uint16(number)
	t.timeout, err = a.timeout(4, op+": timeout", connectTimeout)
	return t, err
}

// reach calls connect when the member is known. op names the operation in the error if it does not join in time.
func reach[T any](ctx context.Context, t *target, op string, connect func(context.Context) (T, error)) (T, error) {
	return within(ctx, t.timeout, func(ctx context.Context) (none T, _ error) {
		if err := t.instance.node.AwaitMember(ctx, t.peer, t.port); err != nil {
			return none, operr.Rename(op, err)
		}
		return latecomer.Open(ctx, func() (T, error) { return connect(ctx) })
	})
}

func (v *vm) connect(a args) (js.Value, error) {
	t, err := v.target(a, "connect")
	if err != nil {
		return js.Value{}, err
	}
	return js.Value{}, v.async(a.float(0), func(ctx context.Context) (result, error) {
		op := fmt.Sprintf("cluster: connect to port %d of %s", t.port, t.peer)
		c, err := reach(ctx, &t, op, func(ctx context.Context) (*client, error) { return v.newClient(ctx, &t) })
		if err != nil {
			return nil, err
		}
		if err := v.run.keepEndpoint(c); err != nil {
			c.release()
			return nil, err
		}
		return func(engine *js.VM) js.Value { return engine.Int(c.number) }, nil
	})
}

func (v *vm) newClient(ctx context.Context, t *target) (*client, error) {
	p, unshare, err := t.instance.clients.get(ctx, t.peer, func(ctx context.Context) (*port.Client, error) {
		return t.instance.node.ConnectTo(ctx, t.peer, t.port)
	})
	if err != nil {
		return nil, err
	}
	return &client{instance: t.instance, owner: v, port: p, unshare: unshare, peer: p.Peer().ID.String()}, nil
}

func (v *vm) client(a args, i int) (*client, error) {
	if c, ok := v.endpoint(a, i).(*client); ok {
		return c, nil
	}
	return nil, operr.New("the client is closed", port.ErrClosed)
}

func (v *vm) clientInfo(a args) (js.Value, error) {
	c, err := v.client(a, 0)
	if err != nil {
		return js.Value{}, err
	}
	p, e := c.port, v.engine
	return e.Array(e.String(p.Peer().String()), e.Int(int(p.Port())), e.String(p.Name()), e.Int(int(p.Mode()))), nil
}

func (v *vm) request(a args) (js.Value, error) {
	c, err := v.client(a, 1)
	if err != nil {
		return js.Value{}, err
	}
	index, err := a.integer(2, "request: index", 0, math.MaxUint32)
	if err != nil {
		return js.Value{}, err
	}
	data, err := a.payload(3, "request: payload")
	if err != nil {
		return js.Value{}, err
	}
	limit, err := a.timeout(4, "request: timeout", requestTimeout)
	if err != nil {
		return js.Value{}, err
	}
	c.inFlight.Add(1)
	err = v.async(a.float(0), func(ctx context.Context) (result, error) {
		defer c.inFlight.Done()
		reply, err := within(ctx, limit, func(ctx context.Context) ([]byte, error) { return c.port.RequestIndex(ctx, uint32(index), data) })
		return func(engine *js.VM) js.Value { return engine.Bytes(reply) }, err
	})
	if err != nil {
		c.inFlight.Done()
	}
	return js.Value{}, err
}

func (v *vm) send(a args) (js.Value, error) {
	c, err := v.client(a, 1)
	if err != nil {
		return js.Value{}, err
	}
	data, err := a.payload(2, "send: payload")
	if err != nil {
		return js.Value{}, err
	}
	timeout, err := a.timeout(3, "send: timeout", 0)
	if err != nil {
		return js.Value{}, err
	}
	var place fresh.Place
	if c.port.Mode() == port.Unreliable {
		if v.options[a.float(0)].headerSize > 0 {
			return js.Value{}, badArgument("send: header: an unreliable message has none, so put it into the data")
		}
		place = c.line.Enter()
	}
	send := func(ctx context.Context) error { return c.port.Send(fresh.WithPlace(ctx, place), data) }
	v.postMessage(a.float(0), c.instance, c.peer, &c.outbox, outgoing{size: len(data), send: send}, timeout)
	return js.Value{}, nil
}
