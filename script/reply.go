package script

import (
	"errors"

	"kith/node"
	"kith/port"
	"kith/script/internal/js"
)

// replyFields are the properties of the reply argument of handlers, whose class is in native.js. With a seventh, the
// engine allocates nine, so spiffeId and _header are added only for messages that have them.
var replyFields = []string{
	"_id",      // of the call; -1 after the reply
	"_route",   // the index of the port in vm.routes
	"from",     // the id of the sender
	"caller",   // the name in its certificate
	"index",    // the number that the sender gave to the request
	"deadline", // when the sender gives up, in milliseconds since 1970; 0: never
}

const idField, routeField = 0, 1

func (v *vm) newReply(c callRef, m *port.Message, deadline float64) (js.Value, error) {
	e := v.engine
	t := v.callerTexts(caller{m.From, m.Caller, m.SPIFFEID})
	reply := v.replies.Object(e.Number(c.id()), e.Int(c.route), t.id.Value(), t.name.Value(), e.Number(float64(m.Index)), e.Number(deadline))
	if len(m.Header) > 0 {
		if err := reply.Set("_header", e.String(headerLines(m.Header))); err != nil {
			return reply, err
		}
	}
	if m.SPIFFEID == "" {
		return reply, nil
	}
	return reply, reply.Set("spiffeId", t.spiffeID.Value())
}

// headerLines returns a line "key value" for each entry. They become an object only if the script reads reply.header.
func headerLines(h port.Header) string {
	lines := make([]byte, 0, 256)
	for key, value := range h {
		lines = append(append(lines, key...), ' ')
		lines = append(append(lines, value...), '\n')
	}
	return string(lines)
}

// watchCall reports whether the call with an id is running. In that case, callEnded in options.js is called at its end.
func (v *vm) watchCall(a args) (js.Value, error) {
	c, err := v.callRef(a.at(0))
	if err != nil || !c.transition(phaseRunning, phaseCopying) { // so that it is not finished meanwhile
		return v.engine.Bool(false), err
	}
	if c.watch == nil {
		c.watch = v.host.Hold()
	}
	c.transition(phaseCopying, phaseRunning)
	return v.engine.Bool(true), nil
}

// endWatch notifies a script that has read reply.signal. The caller must have moved the call to copying or answering.
func (c callRef) endWatch(abandoned bool) {
	if c.watch == nil {
		return
	}
	v, id := c.vm, c.id()
	c.watch.Finish(func(engine *js.VM) {
		if _, err := v.js.callEnded.Call(engine.Number(id), engine.Bool(abandoned)); err != nil {
			v.host.Report(err)
		}
	})
	c.watch = nil
}

var errReplied = errors.New("reply: this request was replied to before")

// callOf returns the call of a reply argument. If its port has no replies, only the handler is set.
func (v *vm) callOf(reply js.Value) (callRef, error) {
	route, err := v.replies.Get(reply, routeField)
	if err != nil {
		return callRef{}, err
	}
	h, err := v.portOf(route)
	if err != nil || h.mode != port.Request {
		return callRef{handler: h}, err
	}
	id, err := v.replies.Get(reply, idField)
	if err != nil {
		return callRef{}, err
	}
	if id.Float() < 0 {
		return callRef{}, errReplied
	}
	return v.callRef(id)
}

// reply is the method reply.reply. After an error the script may call it again.
//
// With this method and Buffer.from in JavaScript, a port answered a sixth fewer requests.
func (v *vm) reply(a args) (js.Value, error) {
	c, err := v.callOf(a.this)
	if err != nil {
		return js.Value{}, err
	}
	if c.call == nil {
		v.warnOfReply(c.handler)
		return v.engine.Bool(false), nil
	}
	accepted, err := c.answer(a.at(0))
	if err != nil {
		return js.Value{}, err
	}
	return v.engine.Bool(accepted), v.replies.Set(a.this, idField, v.engine.Int(-1))
}

// replyError is the method reply.error. Its arguments are the message, which may be any value, and what the script
// has passed.
func (v *vm) replyError(a args) (js.Value, error) {
	c, err := v.callOf(a.this)
	if err != nil || c.call == nil {
		return v.engine.Bool(false), err
	}
	answer := errors.New(a.at(0).String())
	if expected := expectedError(a.at(1)); expected != nil {
		answer = expected
	}
	accepted := c.end(answer)
	return v.engine.Bool(accepted), v.replies.Set(a.this, idField, v.engine.Int(-1))
}

// warnOfReply logs the first reply on a port whose mode has no replies.
func (v *vm) warnOfReply(h *portHandler) {
	if h.warned.CompareAndSwap(false, true) {
		v.run.log.Warn("reply ignored: only ports of mode 2 (request) send replies",
			"port", h.number, "name", h.name, "mode", h.mode, "handler", h.pid)
	}
}

// A caller is a node and what its certificate calls it.
type caller struct {
	node           node.Ref
	name, spiffeID string
}

type callerTexts struct{ id, name, spiffeID *js.Ref }

// maxCallers is how many callers a VM caches as JavaScript strings. A full cache is cleared.
const maxCallers = 4096

// callerTexts returns the fields of a caller as JavaScript strings.
func (v *vm) callerTexts(c caller) callerTexts {
	if v.lastTexts.id != nil && c == v.lastCaller {
		return v.lastTexts
	}
	texts, ok := v.callers[c]
	if !ok {
		if len(v.callers) == maxCallers {
			for _, t := range v.callers {
				t.id.Free()
				t.name.Free()
				t.spiffeID.Free()
			}
			clear(v.callers)
		}
		texts = callerTexts{v.engine.String(c.node.String()).Keep(), v.engine.String(c.name).Keep(), v.engine.String(c.spiffeID).Keep()}
		v.callers[c] = texts
	}
	v.lastCaller, v.lastTexts = c, texts
	return texts
}
