package script

import (
	"kith/internal/header"
	"kith/internal/wiring"
	"kith/script/internal/js"
)

// A message that need not wait is sent by the VM's goroutine, without a promise, a stack trace and a turn of its own.
// That takes a loop of awaited sends from about 120 µs of CPU time for each, at both ends together, to under 20.
// These functions leave everything else, including all errors, to send, sendService, sendAll, publish and write.

// The results for native.js.
const (
	notSent = iota
	sentNow
	sentAndYield // a script that awaits the message continues in a later turn
)

func (v *vm) sendNow(a args) (js.Value, error) {
	c, err := v.client(a, 0)
	if err != nil || !c.outbox.isIdle() {
		return v.engine.Int(notSent), nil
	}
	ctx, _, err := v.withHeader(a.at(2))
	try := func(data []byte) bool { return err == nil && wiring.Of(c.port).TrySend(c.port, header.In(ctx), data) }
	return v.engine.Int(v.trySend(c.instance, c.peer, try, a.at(1))), nil
}

func (v *vm) sendServiceNow(a args) (js.Value, error) {
	in, err := v.instance(a, 0)
	name := a.at(1).String()
	if err != nil || !in.outboxOf(serviceOp{name, "send"}).isIdle() {
		return v.engine.Int(notSent), nil
	}
	ctx, _, err := v.withHeader(a.at(3))
	try := func(data []byte) bool {
		return err == nil && wiring.Of(in.node).TrySend(in.node.Service(name), header.In(ctx), data)
	}
	return v.engine.Int(v.trySend(in, "@"+name, try, a.at(2))), nil
}

// sendAllNow may have sent the message to some providers when it returns notSent. native.js then calls sendAll,
// which finds the rest of the work in v.finishSendAll.
func (v *vm) sendAllNow(a args) (js.Value, error) {
	v.finishSendAll = nil
	in, err := v.instance(a, 0)
	name := a.at(1).String()
	if err != nil || !in.outboxOf(serviceOp{name, "sendAll"}).isIdle() {
		return v.engine.Int(notSent), nil
	}
	try := func(data []byte) bool {
		v.finishSendAll = in.node.Service(name).TrySendAll(data)
		return v.finishSendAll == nil
	}
	return v.engine.Int(v.trySend(in, "@"+name, try, a.at(2))), nil
}

func (v *vm) publishNow(a args) (js.Value, error) {
	in, err := v.instance(a, 0)
	name, ok := a.at(1).Unicode()
	if err != nil || !ok || !in.published.isIdle() {
		return v.engine.Int(notSent), nil
	}
	try := func(data []byte) bool { return in.node.Topics().TryPublish(name, data) }
	return v.engine.Int(v.trySend(in, "", try, a.at(2))), nil
}

func (v *vm) writeNow(a args) (js.Value, error) {
	c, err := v.connection(a, 0)
	if err != nil || c.ended || c.rejections.Load() > 0 || !c.outbox.isIdle() {
		return v.engine.Int(notSent), nil
	}
	if view := a.at(1).View(); view != nil { // TryWrite makes its own copy, and declines large data
		return v.engine.Int(v.tryBytes(c.instance, c.peer, c.stream.TryWrite, view)), nil
	}
	return v.engine.Int(v.trySend(c.instance, c.peer, c.stream.TryWrite, a.at(1))), nil
}

func (v *vm) trySend(in *instance, peer string, try func(data []byte) bool, payload js.Value) int {
	data, ok := bytesOf(payload)
	if !ok {
		return notSent
	}
	return v.tryBytes(in, peer, try, data)
}

func (v *vm) tryBytes(in *instance, peer string, try func(data []byte) bool, data []byte) int {
	if in.sealed.Load() || !try(data) {
		return notSent
	}
	in.unsent.current(peer) // close has to wait for the arrival
	if v.host.ShouldYield() {
		return sentAndYield
	}
	return sentNow
}

// nextTurn resolves a promise after the tasks that wait now.
func (v *vm) nextTurn(a args) (js.Value, error) {
	number := a.float(0)
	v.host.Hold().Finish(func(engine *js.VM) { v.settle(engine, number, nil, nil) })
	return js.Value{}, nil
}
