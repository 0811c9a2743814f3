package script

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"time"

	"kith/internal/header"
	"kith/port"
	"kith/script/internal/js"
)

//go:embed options.js
var optionsText string

// loadOptions returns the functions of options.js. Its receiver is host.
func (v *vm) loadOptions(a args) (js.Value, error) {
	return v.runPart("options", optionsText, a.this, a.at(0))
}

// callOptions are the options signal and header of a call in progress. options.js announces them with beginOptions before it
// starts the call, so that calls without options have no further arguments.
type callOptions struct {
	ctx        context.Context // has the header
	cancel     context.CancelFunc
	headerSize int
}

// optionsByCall belongs to the goroutine of a VM. The keys are the numbers of promises and of groupCalls.
type optionsByCall map[float64]callOptions

func (all optionsByCall) cancelAll() {
	for _, o := range all {
		o.cancel()
	}
}

// beginOptions has these arguments: the number of a call, the name of its operation, and its header as JSON or undefined.
func (v *vm) beginOptions(a args) (js.Value, error) {
	ctx, size, err := v.withHeader(a.at(2))
	if err != nil {
		return js.Value{}, fmt.Errorf("%s: %w", a.at(1), err)
	}
	ctx, cancel := context.WithCancel(ctx)
	v.options[a.float(0)] = callOptions{ctx, cancel, size}
	return js.Value{}, nil
}

// withHeader returns the context of the program with a header, which is JSON or undefined, and the header's size.
func (v *vm) withHeader(text js.Value) (ctx context.Context, size int, err error) {
	if text.Kind() != js.String {
		return v.run.ctx, 0, nil
	}
	var h port.Header
	if err := json.Unmarshal([]byte(text.String()), &h); err != nil {
		return nil, 0, badArgument("header: want strings as values")
	}
	for key, value := range h {
		size += len(key) + len(value)
	}
	ctx = port.WithHeader(v.run.ctx, h)
	return ctx, size, header.In(ctx).Check()
}

// endOptions cancels a call, unless it is over.
func (v *vm) endOptions(a args) (js.Value, error) {
	if o, ok := v.options[a.float(0)]; ok {
		o.cancel()
		delete(v.options, a.float(0))
	}
	return js.Value{}, nil
}

// contextOf returns the context of a call, which the end of the program cancels too.
func (v *vm) contextOf(number float64) context.Context {
	if o, ok := v.options[number]; ok {
		return o.ctx
	}
	return v.run.ctx
}

// limit returns a message with the options of its call. The timeout includes the wait in the outbox, and 0 means none.
func (o callOptions) limit(m outgoing, timeout time.Duration) outgoing {
	ctx, cancel := o.ctx, o.cancel
	if timeout > 0 {
		ctx, cancel = context.WithTimeout(ctx, timeout)
	}
	send, done := m.send, m.done
	m.size += o.headerSize
	m.wanted = ctx
	m.send = func(context.Context) error { return send(ctx) }
	m.done = func(err error) {
		if err != nil {
			err = callError(ctx, timeout, err)
		}
		cancel()
		done(err)
	}
	return m
}
