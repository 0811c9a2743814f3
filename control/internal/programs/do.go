package programs

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"net"
	"reflect"
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/control/internal/frames"
	"kith/internal/operr"
	"kith/port"
)

// A FrameOperation carries data, so it exists only in frames.
type FrameOperation struct {
	Name string
	Func frameFunc
	Doc  string // describes the result in the manual
	// Own means that only Kith's own clients may use it, as the tag own does for an argument. These are described in
	// docs/internals/CLIENTS.md, and may change.
	Own bool
}

// A frameFunc starts an operation and sends its answers. An error of start closes the connection.
type frameFunc struct {
	Args  reflect.Type // a struct whose json tags name the arguments
	start func(c *programConn, id uint32, args any) error
}

// FrameOperations are those that programs have besides the table of the Backend.
var FrameOperations = []FrameOperation{
	{Name: "connect", Func: bindFrame((*programConn).connect), Doc: "`id`, `port`, `name`, `mode` and `max_message` of the port; request and send use the id of this operation. The peer may join within the timeout (default: 5 s). The peer `@NAME` is a service, which needs no `port` and ignores one. Its calls are distributed among all members that offer it. It stays open; `cancel` lets calls in progress finish"},
	{Name: "connect_spare", Own: true, Func: bindFrame((*programConn).connectSpare), Doc: "the same as `connect`, on one of 1024 spare streams that do not count towards the clients of a session. `EBUSY` if none is left, or if the peer is in an open network"},
	{Name: "connect_all", Func: bindFrame((*programConn).connectAll), Doc: "`name` and `mode`. Each send with the id of this operation is a `send_all` with this timeout, in order, and may follow without waiting for this result. It stays open"},
	{Name: "serve", Func: bindFrame((*programConn).servePort), Doc: "`{}` when members can use the port. On a node without a cluster, `net` must be `open`, unless `open.admit` is set. For port 0, which needs a name, the node chooses a number, and the result has it as `port`. The mode is `request`, `send`, `unreliable` or `stream`. It stays open. When the node has read `cancel`, it sends no further message, and the port can be served again. With `share`, [several programs](#share-a-port) can serve it. The result repeats a [`max_age`](#a-maximum-age). With `spiffe_id`, messages also have the SPIFFE ID of their sender. With `clients`, which the result repeats, messages of mode `send` name [their client](#one-way-messages)"},
	{Name: "drain", Func: bindFrame((*programConn).drain), Doc: "`{}` when all ports of the program are closed and it has answered their messages, so that it can [stop](#stop-a-program). Otherwise `ETIMEDOUT` after the timeout (default: 6 s)"},
	{Name: "withdraw", Func: bindFrame((*programConn).withdraw), Doc: "`{}` when the port of the operation with the id `serve`, of mode `send`, accepts nothing more and can be served again. The program still receives the accepted messages. After the last one, that operation ends with `ECLOSED`"},
	{Name: "confirm", Func: bindFrame((*programConn).confirm), Doc: "`{}` when the one-way messages have arrived for which this connection has received the result of `send` or `send_all`. Otherwise [`EUNCONFIRMED`](#one-way-messages), at the latest after the timeout (default: 6 s)"},
	{Name: "posted", Own: true, Func: bindFrame((*programConn).posted), Doc: "how many earlier [posts](#credit) are still `waiting` in the node: 0 as soon as all have left, or more after the timeout (default: 6 s). If publications were refused, `publications` has that error"},
	{Name: "passed", Own: true, Func: bindFrame((*programConn).passed), Doc: "`{}` when the program has received the one-way messages that have arrived from the member with this id, or their handler has suspended or stalled; see [order](#order)"},
	{Name: "written", Func: bindFrame((*programConn).written), Doc: "an object with an entry for each of these [connections](#connections) that is still open, by its number: the `bytes` that the node has passed on to the peer, and whether the data has `ended`"},
	{Name: "publish", Func: bindFrame((*programConn).openTopic), Doc: "`name`, `mode` and `max_message`, as for a port of mode `send`. Each send with the id of this operation publishes a message on the [topic](#topics), and may follow without waiting for this result. It stays open"},
	{Name: "publish_any", Func: bindFrame((*programConn).openTopics), Doc: "the same as `publish`, but each message [names its topic](#topics)"},
}

func bindFrame[A any](f func(c *programConn, id uint32, args *A) error) frameFunc {
	return frameFunc{Args: reflect.TypeFor[A](), start: func(c *programConn, id uint32, args any) error { return f(c, id, args.(*A)) }}
}

// A row is what a Do frame can name.
type row struct {
	frameFunc
	defaults    string // see admin.Operation.FrameDefaults
	takesHeader bool
}

// newTable returns the operations of a Backend and FrameOperations by their names.
func newTable(operations []admin.Operation) map[string]row {
	table := make(map[string]row)
	for _, op := range operations {
		start := func(c *programConn, id uint32, args any) error { return c.call(id, &op, args) }
		table[op.Name] = row{frameFunc{op.Func.Args, start}, op.FrameDefaults, op.Func.CallsService}
	}
	for _, op := range FrameOperations {
		table[op.Name] = row{frameFunc: op.Func}
	}
	return table
}

type connectArgs struct {
	Peer    string        `json:"peer"`
	Port    uint16        `json:"port"`
	Timeout admin.Timeout `json:"timeout"`
	// Ordered continues the order of the last such operation with the same Peer and Port, which the program has cancelled.
	Ordered bool `json:"ordered" own:"true"`
	Credit  bool `json:"credit" own:"true"`
}

type serveArgs struct {
	Net    admin.Network `json:"net"`
	Port   uint16        `json:"port"`
	Name   string        `json:"name"`
	Mode   port.Mode     `json:"mode"`
	Share  string        `json:"share"`
	MaxAge *float64      `json:"max_age"` // in milliseconds
	// SPIFFEID means that the program can parse messages that have one.
	SPIFFEID bool `json:"spiffe_id"`
	// Clients asks for the number of each one-way message's client in place of the index.
	Clients bool `json:"clients"`
}

// connectTimeout applies to a connect operation without a timeout.
const connectTimeout = 5 * time.Second

// do starts the operation of a Do frame.
func (c *programConn) do(f *frames.Frame) error {
	var r struct{ Do string }
	text, data, isRaw := bytes.Cut(f.Keep(), []byte{0}) // which JSON never contains
	err := json.Unmarshal(text, &r)
	op, known := c.server.table[r.Do]
	var args any
	if known {
		args = reflect.New(op.Args).Interface()
		err = cmp.Or(err, json.Unmarshal([]byte(cmp.Or(op.defaults, "{}")), args), json.Unmarshal(text, args))
	}
	if known && isRaw && err == nil {
		err = admin.SetRawData(args, data)
	}
	switch {
	case err != nil:
		return c.refuse(f.ID, exit.Errorf(exit.Usage, "", "invalid operation: %w", err))
	case !known:
		return c.refuse(f.ID, exit.Errorf(exit.Usage, "", "no operation %q", r.Do))
	case len(c.header.caller) > 0 && !op.takesHeader:
		return c.refuse(f.ID, admin.ErrNoHeader)
	}
	return op.start(c, f.ID, args)
}

// call starts an operation of the Backend.
func (c *programConn) call(id uint32, op *admin.Operation, args any) error {
	switch {
	case op.Func.CallsService:
		return c.callService(id, op, args)
	case op.Func.Flushes:
		return c.flush(id, op.Func, args)
	case op.Paced:
		return c.startPaced(id, op.Func, args)
	case op.InOrder:
		doc, err := op.Func.Call(c.ctx, args)
		c.answerJSON(id, doc, err)
		return nil
	}
	return c.start(c.ctx, id, func(ctx context.Context, _ *operation) (any, error) {
		doc, err := op.Func.Call(ctx, args)
		if docs, ok := doc.(admin.Stream); ok && err == nil {
			return nil, c.stream(ctx, id, docs)
		}
		return doc, err
	})
}

// stream sends the first document as the result of an operation, and each further one as an event. It returns
// why there are no more.
func (c *programConn) stream(ctx context.Context, id uint32, docs admin.Stream) error {
	kind := frames.Result
	for doc := range docs {
		if doc == nil {
			doc = struct{}{}
		}
		text, err := json.Marshal(doc)
		if err = cmp.Or(err, ctx.Err(), c.out.WaitForRoom(ctx)); err != nil {
			return err
		}
		c.out.Add(kind, id, nil, text)
		kind = frames.Event
	}
	return errStopping
}

var errStopping = operr.New("the node is stopping", net.ErrClosed)
