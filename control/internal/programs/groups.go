package programs

import (
	"cmp"
	"context"
	"encoding/json"
	"reflect"
	"sync"
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/frames"
	"kith/node"
	"kith/port"
)

// callService runs an operation of admin.BindCall.
func (c *programConn) callService(id uint32, call *admin.Operation, args any) error {
	fields := reflect.ValueOf(args).Elem()
	service := fields.FieldByName("Service").String()
	timeout := cmp.Or(time.Duration(fields.FieldByName("Timeout").Int()), requestTimeout)
	if call.Name == "send_all" {
		c.takeStreams(service, nil)
	}
	earlier := c.postsBefore(service)
	op := &operation{isCall: true, callee: callee{name: service}}
	return c.startAs(c.header.addTo(c.ctx), id, op, func(ctx context.Context, _ *operation) (any, error) {
		limited, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		if err := c.posts.follow(limited, earlier); err != nil {
			return nil, err
		}
		doc, err := call.Func.Call(limited, args)
		if r, ok := doc.(admin.Reply); ok && isReply(err) {
			c.holdReply(ctx, id, r.From, timeout)
		}
		if err != nil {
			return nil, err
		}
		if docs, ok := doc.(admin.Stream); ok {
			return struct{}{}, c.sendReplies(ctx, id, docs, timeout)
		}
		return c.encodeReply(doc)
	})
}

// postsBefore returns the posts that a call to a service must follow.
func (c *programConn) postsBefore(service string) []mark {
	if c.posts.waiting.Load() == 0 {
		return nil
	}
	all, err := c.server.Backend.OpenAll(c.ctx, service, 0)
	if err != nil { // the call reports it
		return nil
	}
	defer all.Close()
	return c.posts.before(&remote{Remote: all})
}

type connectAllArgs struct {
	Service string        `json:"service"`
	Timeout admin.Timeout `json:"timeout"`
	Credit  bool          `json:"credit" own:"true"`
}

func (c *programConn) connectAll(id uint32, a *connectAllArgs) error {
	all, err := c.server.Backend.OpenAll(c.ctx, a.Service, a.Timeout)
	if err != nil {
		return c.refuse(id, err)
	}
	return c.openNow(id, all, a.Credit)
}

// sendReplies sends documents of type MemberReply. One that waits for its member's messages delays no other.
func (c *programConn) sendReplies(ctx context.Context, id uint32, docs admin.Stream, timeout time.Duration) error {
	var held sync.WaitGroup
	defer held.Wait()
	for doc := range docs {
		r := doc.(admin.MemberReply)
		body, err := c.encodeReply(r)
		if err != nil { // only the reply of this member fails
			body, err = c.encodeReply(admin.NewMemberReply(r.Provider, nil, err))
		}
		if err == nil {
			err = c.out.WaitForRoom(ctx)
		}
		if err != nil {
			return err
		}
		from, err := node.ParseID(r.ID)
		if err != nil || len(c.order.places(from)) == 0 { // an error that concerns no member has no id
			c.out.Add(frames.Event, id, body.text, body.data)
			continue
		}
		held.Go(func() {
			c.order.holdCall(ctx, from, timeout)
			c.out.Add(frames.Event, id, body.text, body.data)
		})
	}
	return nil
}

// maxEncoded is the size of the largest message whose base64 fits into a frame, with room for the other fields.
const maxEncoded = 12 << 20

// An encoded is the body of a frame in two parts, so that a reply needs no further copy.
type encoded struct{ text, data []byte }

// encodeReply encodes a document. The error is a *port.TooLargeError if its reply does not fit into a frame.
func (c *programConn) encodeReply(doc any) (e encoded, err error) {
	bare, limit := doc, maxEncoded
	switch r := doc.(type) {
	case admin.Reply:
		e.data, bare = r.Data, struct{}{}
	case admin.MemberReply:
		e.data, bare = r.Data, admin.MemberReply{Provider: r.Provider, Error: r.Error}
	}
	if c.raw {
		limit = admin.MaxMessage
	}
	if len(e.data) > limit {
		return encoded{}, &port.TooLargeError{Size: len(e.data), Limit: limit, Reply: true}
	}
	if !c.raw || e.data == nil {
		text, err := json.Marshal(doc)
		return encoded{text: text}, err
	}
	e.text, err = json.Marshal(bare)
	e.text = append(e.text, 0)
	return e, err
}
