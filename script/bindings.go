package script

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"time"

	"kith/port"
	"kith/script/internal/js"
)

type native = func(this js.Value, args []js.Value) (js.Value, error)

// natives are the functions that native.js receives as host.
func (v *vm) natives() map[string]native {
	of := func(f func(a args) (js.Value, error)) native {
		return func(this js.Value, values []js.Value) (js.Value, error) {
			out, err := f(args{this, values})
			if _, thrown := err.(*js.Error); err != nil && !thrown {
				err = errorValue(v.engine, err).Thrown()
			}
			return out, err
		}
	}
	return map[string]native{
		"startP2P": of(v.startP2P), "startPort": of(v.startPort), "stopPort": of(v.stopPort), "nodeID": of(v.nodeID),
		"members": of(v.members), "setMeta": of(v.setMeta), "getMeta": of(v.getMeta), "closeNode": of(v.closeNode),
		"connect": of(v.connect), "send": of(v.send), "request": of(v.request), "clientInfo": of(v.clientInfo), "closeEndpoint": of(v.closeEndpoint),
		"sendNow": of(v.sendNow), "sendServiceNow": of(v.sendServiceNow), "nextTurn": of(v.nextTurn),
		"publishNow": of(v.publishNow), "writeNow": of(v.writeNow), "readNow": of(v.readNow), "sendAllNow": of(v.sendAllNow), "messageNow": of(v.messageNow),
		"dialService": of(v.dialService), "sendService": of(v.sendService), "requestService": of(v.requestService),
		"requestAll": of(v.requestAll), "nextReply": of(v.nextReply), "endReplies": of(v.endReplies), "sendAll": of(v.sendAll),
		"requestKey": of(v.requestKey), "requestTo": of(v.requestTo), "owners": of(v.owners),
		"publish": of(v.publish), "flush": of(v.flush), "subscribe": of(v.subscribe), "nextMessage": of(v.nextMessage),
		"reply": of(v.reply), "replyError": of(v.replyError),
		"handlerResolved": of(v.handlerResolved), "handlerRejected": of(v.handlerRejected),
		"openPid": of(v.openPid),
		"listen":  of(v.listen), "dial": of(v.dial), "read": of(v.read), "write": of(v.write), "endWriting": of(v.endWriting),
		"resetStream": of(v.resetStream), "isOpen": of(v.isOpen), "loadConnections": of(v.loadConnections), "loadStream": of(v.loadStream),
		"loadOptions": of(v.loadOptions), "beginOptions": of(v.beginOptions), "endOptions": of(v.endOptions), "watchCall": of(v.watchCall),
	}
}

// args are the arguments of a call from JavaScript. Methods with a parameter what check a value that
// a script has passed, and their errors begin with what.
type args struct {
	this js.Value
	all  []js.Value
}

// at returns argument i, or undefined.
func (a args) at(i int) js.Value {
	if i < len(a.all) {
		return a.all[i]
	}
	return js.Value{}
}

// float returns a number that was created by native.js or Go.
func (a args) float(i int) float64 { return a.at(i).Float() }

func (a args) integer(i int, what string, least, most float64) (float64, error) {
	x := a.at(i)
	n := x.Float()
	if x.Kind() != js.Number || n != math.Trunc(n) || n < least || n > most {
		return 0, badArgument("%s: %s: want a whole number from %.0f to %.0f", what, excerpt(x), least, most)
	}
	return n, nil
}

func (a args) str(i int, what string) (string, error) {
	x := a.at(i)
	if x.Kind() != js.String {
		return "", badArgument("%s: %s: want a string", what, excerpt(x))
	}
	return x.String(), nil
}

// portName returns the name of the port with this number.
func (a args) portName(i int, what string, number float64) (string, error) {
	name, err := a.str(i, what)
	if err == nil && name == "" && number == 0 {
		err = badArgument("%s: port 0 needs a name", what)
	}
	return name, err
}

// bytesOf copies the bytes of a buffer, a view or a string.
func bytesOf(x js.Value) ([]byte, bool) {
	if x.Kind() == js.String {
		return []byte(x.String()), true
	}
	return x.Bytes()
}

func (a args) payload(i int, what string) ([]byte, error) {
	x := a.at(i)
	if b, ok := bytesOf(x); ok {
		return b, nil
	}
	return nil, badArgument("%s: %s: want an ArrayBuffer, a view of one or a string", what, typeName(x))
}

// peer returns what refers to a member in cluster.Node.Find.
func (a args) peer(i int, what string) (string, error) {
	text, err := a.str(i, what)
	if err == nil && text == "" {
		err = badArgument("%s: \"\": want the name or the id of a member", what)
	}
	return text, err
}

// timeout returns a duration given in milliseconds, or missing if it is absent or 0.
func (a args) timeout(i int, what string, missing time.Duration) (time.Duration, error) {
	x := a.at(i)
	if x.Kind() == js.Undefined {
		return missing, nil
	}
	ms := x.Float()
	if x.Kind() != js.Number || math.IsNaN(ms) || ms < 0 {
		return 0, badArgument("%s: %s: want milliseconds", what, excerpt(x))
	}
	if ms == 0 {
		return missing, nil
	}
	const most = 9e12 // about 285 years
	return time.Duration(min(ms, most) * float64(time.Millisecond)), nil
}

func excerpt(x js.Value) string {
	const most = 60
	switch x.Kind() {
	case js.Object, js.Symbol:
		return typeName(x)
	case js.String:
		s := x.String()
		if r := []rune(s); len(r) > most {
			s = string(r[:most]) + "…"
		}
		quoted, err := json.Marshal(s)
		if err != nil {
			return "a string"
		}
		return string(quoted)
	}
	return x.String()
}

func typeName(x js.Value) string {
	switch x.Kind() {
	case js.Undefined:
		return "undefined"
	case js.Null:
		return "null"
	case js.Bool:
		return "a boolean"
	case js.Number:
		return "a number"
	case js.BigInt:
		return "a bigint"
	case js.String:
		return "a string"
	case js.Symbol:
		return "a symbol"
	}
	switch {
	case x.IsBytes():
		return "bytes"
	case x.IsFunction():
		return "a function"
	case x.IsArray():
		return "an array"
	}
	return "an object"
}

// A result creates the value that a promise resolves to. It is called on the VM's goroutine; nil
// means undefined.
type result func(engine *js.VM) js.Value

// A settleFunc settles a promise. It must be called exactly once, from any goroutine.
type settleFunc func(out result, err error)

// maxPending limits the unsettled promises of network operations. Further calls fail with
// port.ErrBusy.
const maxPending = 32 << 10

// beginPromise returns the function that settles the promise that native.js has created under this
// number. Until then, the program stays alive.
func (v *vm) beginPromise(number float64) (settleFunc, error) {
	if v.pending.Add(1) > maxPending {
		v.pending.Add(-1)
		return nil, fmt.Errorf("%w: %d calls are under way", port.ErrBusy, maxPending)
	}
	hold := v.host.Hold()
	return func(out result, err error) {
		v.pending.Add(-1)
		hold.Finish(func(engine *js.VM) { v.settle(engine, number, out, err) }) // does nothing if the engine was replaced or closed
	}, nil
}

// async runs work in the background and settles the promise with its result. ctx is that of contextOf.
func (v *vm) async(number float64, work func(ctx context.Context) (result, error)) error {
	done, err := v.beginPromise(number)
	if err != nil {
		return err
	}
	ctx := v.contextOf(number)
	if !v.run.spawn(func() { done(work(ctx)) }) {
		done(nil, errEnded)
		return errEnded
	}
	return nil
}

func (v *vm) settle(engine *js.VM, number float64, out result, err error) {
	value := engine.Undefined()
	switch {
	case err != nil:
		value = errorValue(engine, err)
	case out != nil:
		value = out(engine)
	}
	if _, err := v.js.settle.Call(engine.Number(number), engine.Bool(err != nil), value); err != nil {
		v.host.Report(err)
	}
}
