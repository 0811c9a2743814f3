package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"math"
	"time"

	"kith/cmd/kith/internal/exit"
	"kith/cmd/kith/internal/frames"
	"kith/port"
)

// A doRequest is the body of a Do frame. Which fields are used depends on Do.
type doRequest struct {
	Do      string    `json:"do"`
	Timeout float64   `json:"timeout"` // in ms
	Watch   bool      `json:"watch"`
	Peer    string    `json:"peer"`
	Port    uint16    `json:"port"`
	Name    string    `json:"name"`
	Mode    port.Mode `json:"mode"`
	Share   string    `json:"share"`
	Key     string    `json:"key"`
	Value   []byte    `json:"value"` // nil if it is missing
}

// Timeouts of operations that the program starts without one.
const (
	readyTimeout   = 3 * time.Second
	connectTimeout = 5 * time.Second
)

// maxMilliseconds is the largest timeout of a Request frame, 49 days. A larger one could overflow a Duration.
const maxMilliseconds = math.MaxUint32

func (r *doRequest) timeout(missing time.Duration) time.Duration {
	return cmp.Or(time.Duration(min(r.Timeout, maxMilliseconds)*float64(time.Millisecond)), missing)
}

func parseDo(body []byte) (r doRequest, err error) {
	if err := json.Unmarshal(body, &r); err != nil {
		return r, err
	}
	switch {
	case r.Timeout < 0:
		return r, fmt.Errorf("the timeout %v is negative", r.Timeout)
	case r.Do == "set" && r.Peer != "" && r.Peer != "self":
		return r, fmt.Errorf("set has the peer %q, but a node can set only its own metadata", r.Peer)
	}
	return r, nil
}

func (c *programConn) do(f *frames.Frame) error {
	r, err := parseDo(f.Body)
	if err != nil {
		return c.refuse(f.ID, exit.Errorf(exit.Usage, "", "invalid operation: %w", err))
	}
	switch r.Do {
	case "status":
		return c.start(f.ID, func(context.Context) (any, error) { return c.server.Backend.Status(), nil })
	case "ready":
		return c.start(f.ID, func(ctx context.Context) (any, error) { return c.ready(ctx, &r), nil })
	case "members":
		return c.members(f.ID, &r)
	case "events":
		return c.events(f.ID)
	case "connect":
		return c.connect(f.ID, &r)
	case "serve":
		return c.servePort(f.ID, &r)
	case "set":
		c.answerJSON(f.ID, struct{}{}, c.server.Backend.SetMeta(r.Key, r.Value))
	case "get":
		doc, err := c.meta(&r)
		c.answerJSON(f.ID, doc, err)
	case "leave":
		return c.start(f.ID, func(ctx context.Context) (any, error) { return struct{}{}, c.server.Backend.Leave(ctx) })
	default:
		return c.refuse(f.ID, exit.Errorf(exit.Usage, "", "no operation %q", r.Do))
	}
	return nil
}

// stream runs an operation that stays open: the first document is its result, and each further one an
// event. If the documents end before the program cancels it, an error says why.
func (c *programConn) stream(id uint32, docs func(context.Context) iter.Seq[any]) error {
	return c.start(id, func(ctx context.Context) (any, error) {
		kind := frames.Result
		for doc := range docs(ctx) {
			text, err := json.Marshal(doc)
			if err = cmp.Or(err, ctx.Err(), c.out.WaitForRoom(ctx)); err != nil {
				return nil, err
			}
			c.out.Add(kind, id, nil, text)
			kind = frames.Event
		}
		return nil, errStopping
	})
}

var errStopping = &messageError{Code: "ECLOSED", Message: "the node is stopping"}

func (c *programConn) members(id uint32, r *doRequest) error {
	if !r.Watch {
		return c.start(id, func(context.Context) (any, error) { return Members{Schema, c.server.Backend.Members()}, nil })
	}
	return c.stream(id, func(ctx context.Context) iter.Seq[any] {
		return func(yield func(any) bool) {
			for members := range c.server.Backend.Watch(ctx) {
				if !yield(Members{Schema, members}) {
					return
				}
			}
		}
	})
}

// A subjectEvent is an event with the document of its member.
type subjectEvent struct {
	Event
	Member *Member `json:"member,omitempty"`
}

func (c *programConn) events(id uint32) error {
	return c.stream(id, func(ctx context.Context) iter.Seq[any] {
		events := c.server.Backend.Events(ctx)
		return func(yield func(any) bool) {
			if !yield(struct{}{}) {
				return
			}
			for e := range events {
				if !yield(subjectEvent{e, c.server.Backend.Subject(&e)}) {
					return
				}
			}
		}
	})
}

// joined is the result of ready.
type joined struct {
	Joined bool   `json:"joined"`
	Why    string `json:"why,omitempty"` // it has not joined
}

func (c *programConn) ready(ctx context.Context, r *doRequest) joined {
	ctx, cancel := context.WithTimeout(ctx, r.timeout(readyTimeout))
	defer cancel()
	if err := c.server.Backend.AwaitJoin(ctx); err != nil {
		return joined{Why: err.Error()}
	}
	return joined{Joined: true}
}

// metadata is the result of get.
type metadata struct {
	Value *[]byte `json:"value,omitempty"` // missing if the member has not set the key
}

func (c *programConn) meta(r *doRequest) (doc metadata, err error) {
	value, ok, err := c.server.Backend.Meta(cmp.Or(r.Peer, "self"), r.Key)
	if ok {
		doc.Value = &value
	}
	return doc, err
}
