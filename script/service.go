package script

import (
	"context"
	"net"

	"kith/cluster"
	"kith/script/internal/js"
)

func (v *vm) requestService(a args) (js.Value, error) {
	return v.requestOne(a, "request", (*cluster.Service).Request)
}

// requestOne makes a request to one member of a service. The timeout follows the arguments of callService.
func (v *vm) requestOne(a args, op string, request func(*cluster.Service, context.Context, []byte) ([]byte, error)) (js.Value, error) {
	limit, err := a.timeout(4, op+": timeout", requestTimeout)
	if err != nil {
		return js.Value{}, err
	}
	return v.callService(a, op, func(ctx context.Context, s *cluster.Service, data []byte) (result, error) {
		reply, err := within(ctx, limit, func(ctx context.Context) ([]byte, error) { return request(s, ctx, data) })
		return func(engine *js.VM) js.Value { return engine.Bytes(reply) }, err
	})
}

func (v *vm) dialService(a args) (js.Value, error) {
	in, err := v.instance(a, 1)
	if err != nil {
		return js.Value{}, err
	}
	limit, err := a.timeout(3, "dial: timeout", connectTimeout)
	if err != nil {
		return js.Value{}, err
	}
	s := in.node.Service(a.at(2).String())
	return js.Value{}, v.dialled(a, in, func(ctx context.Context) (net.Conn, error) { return within(ctx, limit, s.Dial) })
}

// sendService sends one message after the other, as a goroutine does. No message may pass one that waits for its provider,
// because that one can still turn to any other provider, and would arrive there out of order.
func (v *vm) sendService(a args) (js.Value, error) {
	return v.postToService(a, "send", func(s *cluster.Service, data []byte) outgoing {
		return outgoing{size: len(data), send: func(ctx context.Context) error { return s.Send(ctx, data) }}
	})
}

// A serviceOp is the key of an outbox: send or sendAll of a service.
type serviceOp struct{ service, op string }

func (in *instance) outboxOf(key serviceOp) *outbox {
	b, ok := in.services.Load(key)
	if !ok {
		b, _ = in.services.LoadOrStore(key, new(outbox))
	}
	return b.(*outbox)
}

// postToService queues a message for a service. The timeout follows the arguments of callService.
func (v *vm) postToService(a args, op string, message func(*cluster.Service, []byte) outgoing) (js.Value, error) {
	in, s, data, err := v.serviceArgs(a, op)
	if err != nil {
		return js.Value{}, err
	}
	timeout, err := a.timeout(4, op+": timeout", 0)
	if err != nil {
		return js.Value{}, err
	}
	v.postMessage(a.float(0), in, "@"+s.Name(), in.outboxOf(serviceOp{s.Name(), op}), message(s, data), timeout)
	return js.Value{}, nil
}

// callService makes a call to a service of cluster.Node.Service. The arguments are the number of the
// promise, the node, the name of the service and the payload.
func (v *vm) callService(a args, op string, call func(context.Context, *cluster.Service, []byte) (result, error)) (js.Value, error) {
	_, s, data, err := v.serviceArgs(a, op)
	if err != nil {
		return js.Value{}, err
	}
	return js.Value{}, v.async(a.float(0), func(ctx context.Context) (result, error) { return call(ctx, s, data) })
}

func (v *vm) serviceArgs(a args, op string) (in *instance, s *cluster.Service, data []byte, err error) {
	if in, err = v.instance(a, 1); err != nil {
		return nil, nil, nil, err
	}
	if data, err = a.payload(3, op+": payload"); err != nil {
		return nil, nil, nil, err
	}
	return in, in.node.Service(a.at(2).String()), data, nil
}
