package script

import (
	"context"
	"encoding/json"

	"kith/cluster"
	"kith/script/internal/js"
)

// The functions of this file have the first arguments of callService.

// sendAll keeps the order of the calls, so a member without room delays the messages to the others.
func (v *vm) sendAll(a args) (js.Value, error) {
	finish := v.finishSendAll
	v.finishSendAll = nil
	return v.postToService(a, "sendAll", func(s *cluster.Service, data []byte) outgoing {
		begun := finish != nil
		if !begun {
			finish = func(ctx context.Context) error { return s.SendAll(ctx, data) }
		}
		return outgoing{size: len(data), begun: begun, send: func(ctx context.Context) error {
			if _, hasTimeout := ctx.Deadline(); hasTimeout {
				return finish(ctx)
			}
			_, err := within(ctx, requestTimeout, func(ctx context.Context) (result, error) { return nil, finish(ctx) })
			return err
		}}
	})
}

func (v *vm) requestKey(a args) (js.Value, error) {
	key, err := a.str(5, "requestKey: key")
	if err != nil {
		return js.Value{}, err
	}
	return v.requestOne(a, "requestKey", func(s *cluster.Service, ctx context.Context, data []byte) ([]byte, error) {
		return s.RequestKey(ctx, key, data)
	})
}

func (v *vm) requestTo(a args) (js.Value, error) {
	peer, err := a.peer(5, "requestTo: peer")
	if err != nil {
		return js.Value{}, err
	}
	return v.requestOne(a, "requestTo", func(s *cluster.Service, ctx context.Context, data []byte) ([]byte, error) {
		return s.RequestTo(ctx, peer, data)
	})
}

// A provider is a P2PProvider of kith.d.ts.
type provider struct {
	Name string `json:"name"`
	ID   string `json:"id"`
	Port uint16 `json:"port"`
}

func providerOf(p cluster.Provider) provider { return provider{p.Name, p.Member.String(), p.Port} }

// owners returns JSON. It makes no promise, and has the key in the place of the payload.
func (v *vm) owners(a args) (js.Value, error) {
	in, err := v.instance(a, 1)
	if err != nil {
		return js.Value{}, err
	}
	key, err := a.str(3, "owners: key")
	if err != nil {
		return js.Value{}, err
	}
	all := []provider{}
	for _, p := range in.node.Service(a.at(2).String()).Owners(key) {
		all = append(all, providerOf(p))
	}
	text, err := json.Marshal(all)
	if err != nil {
		return js.Value{}, err
	}
	return v.engine.String(string(text)), nil
}

// A groupCall is a requestAll in progress. native.js takes its replies with nextReply as they arrive, and finishes it
// with endReplies.
type groupCall struct {
	replies chan cluster.Reply // closed after the last one
	cancel  context.CancelFunc
}

// groupCalls belong to the goroutine of a VM. The keys are numbers that native.js has chosen.
type groupCalls map[float64]groupCall

func (g groupCalls) cancelAll() {
	for _, call := range g {
		call.cancel()
	}
}

// requestAll has the number of the groupCall in the place of that of a promise.
func (v *vm) requestAll(a args) (js.Value, error) {
	in, err := v.instance(a, 1)
	if err != nil {
		return js.Value{}, err
	}
	data, err := a.payload(3, "requestAll: payload")
	if err != nil {
		return js.Value{}, err
	}
	limit, err := a.timeout(4, "requestAll: timeout", requestTimeout)
	if err != nil {
		return js.Value{}, err
	}
	wanted, cancel := context.WithCancel(v.contextOf(a.float(0)))
	s, call := in.node.Service(a.at(2).String()), groupCall{make(chan cluster.Reply), cancel}
	v.groups[a.float(0)] = call
	if !v.run.spawn(func() {
		defer close(call.replies)
		ctx, cancel := context.WithTimeout(wanted, limit)
		defer cancel()
		for r := range s.RequestAll(ctx, data) {
			if r.Err != nil {
				r.Err = callError(ctx, limit, r.Err)
			}
			select {
			case call.replies <- r:
			case <-wanted.Done():
				return
			}
		}
	}) {
		return js.Value{}, errEnded
	}
	return js.Value{}, nil
}

// nextReply resolves a promise to the name, id, port, data and error of the next reply of a groupCall, or to
// undefined after the last one.
func (v *vm) nextReply(a args) (js.Value, error) {
	call, open := v.groups[a.float(1)]
	return js.Value{}, v.async(a.float(0), func(context.Context) (result, error) {
		if !open {
			return nil, nil
		}
		r, ok := <-call.replies
		if !ok || r.Port == 0 {
			return nil, r.Err
		}
		return func(engine *js.VM) js.Value {
			data, failure := engine.Undefined(), engine.Undefined()
			if r.Err != nil {
				failure = errorValue(engine, r.Err)
			} else {
				data = engine.Bytes(r.Data)
			}
			return engine.Array(engine.String(r.Name), engine.String(r.Member.String()), engine.Int(int(r.Port)), data, failure)
		}, nil
	})
}

func (v *vm) endReplies(a args) (js.Value, error) {
	if call, open := v.groups[a.float(0)]; open {
		call.cancel()
		delete(v.groups, a.float(0))
	}
	return js.Value{}, nil
}
