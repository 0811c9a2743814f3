package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"net"
	"time"

	"kith/cmd/kith/internal/exit"
	"kith/cmd/kith/internal/frames"
	"kith/internal/operr"
	"kith/port"
)

// portArgs are the arguments of connect and serve.
type portArgs struct {
	Peer    string    `json:"peer"`
	Port    uint16    `json:"port"`
	Timeout Timeout   `json:"timeout"`
	Name    string    `json:"name"`
	Mode    port.Mode `json:"mode"`
	Share   string    `json:"share"`
}

// connectTimeout applies to a connect operation without a timeout.
const connectTimeout = 5 * time.Second

// do starts the operation of a Do frame: one of the table, or one that carries data.
func (c *programConn) do(f *frames.Frame) error {
	var r struct{ Do string }
	err := json.Unmarshal(f.Body, &r)
	op, inTable := c.server.table[r.Do]
	var args any = new(portArgs)
	if inTable {
		args = op.Func.newArgs()
		err = json.Unmarshal([]byte(cmp.Or(op.FrameDefaults, "{}")), args)
	}
	switch err = cmp.Or(err, json.Unmarshal(f.Body, args)); {
	case err != nil:
		return c.refuse(f.ID, exit.Errorf(exit.Usage, "", "invalid operation: %w", err))
	case r.Do == "connect":
		return c.connect(f.ID, args.(*portArgs))
	case r.Do == "serve":
		return c.servePort(f.ID, args.(*portArgs))
	case !inTable:
		return c.refuse(f.ID, exit.Errorf(exit.Usage, "", "no operation %q", r.Do))
	case op.InOrder:
		doc, err := op.Func.call(c.ctx, args)
		c.answerJSON(f.ID, doc, err)
		return nil
	}
	id := f.ID
	return c.start(id, func(ctx context.Context) (any, error) {
		doc, err := op.Func.call(ctx, args)
		if docs, ok := doc.(Stream); ok && err == nil {
			return nil, c.stream(ctx, id, docs)
		}
		return doc, err
	})
}

// stream sends the first document as the result of an operation, and each further one as an event. It returns
// why there are no more.
func (c *programConn) stream(ctx context.Context, id uint32, docs Stream) error {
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
