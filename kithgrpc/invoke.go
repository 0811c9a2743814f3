package kithgrpc

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"

	"kith/port"
)

// A clientCall is a call on the fast path.
type clientCall struct {
	callOptions
	channel *channel
	method  string
	md      metadata.MD // a copy; may be nil

	provider net.Addr // of the last attempt; nil if there was none
	reply    reply
	answered bool // reply is set
	repeat   bool // the call has not run, and HTTP/2 may do better
}

// invoke makes the call between the first and the last event for the stats handlers.
func (c *clientCall) invoke(ctx context.Context, in, out any) error {
	o := c.channel.observers
	if len(o) == 0 {
		return c.exchange(ctx, in, out)
	}
	began := time.Now()
	ctx = o.tag(ctx, &stats.RPCTagInfo{FullMethodName: c.method, FailFast: !c.waitForReady})
	c.md, _ = metadata.FromOutgoingContext(ctx) // now with the trace context
	o.emit(ctx, &stats.Begin{Client: true, BeginTime: began, FailFast: !c.waitForReady})
	err := c.exchange(ctx, in, out)
	o.emit(ctx, &stats.End{Client: true, BeginTime: began, EndTime: time.Now(), Trailer: c.trailer(), Error: err})
	return err
}

// A buffer has the memory of one call. Its parts are separate, because a request may be repeated.
type buffer struct{ request, reply []byte }

var buffers = sync.Pool{New: func() any { return new(buffer) }}

// maxPooled keeps small calls from holding on to the memory of a rare large one.
const maxPooled = 4 << 20

func (b *buffer) release() {
	if cap(b.request)+cap(b.reply) <= maxPooled {
		buffers.Put(b)
	}
}

func (c *clientCall) exchange(ctx context.Context, in, out any) error {
	buf := buffers.Get().(*buffer)
	defer buf.release()
	size, err := c.encode(ctx, buf, in)
	if err != nil {
		return err
	}
	ch := c.channel
	var sent *stats.OutPayload
	if len(ch.observers) > 0 {
		sent = outPayload(true, in, size)
	}
	err = c.request(ctx, buf)
	if sent != nil && c.provider != nil { // only now is the provider known
		ch.observers.emit(ctx, &stats.OutHeader{
			Client: true, FullMethod: c.method, Authority: ch.authority, Header: with(c.md, userAgentKey, userAgent),
			RemoteAddr: c.provider, LocalAddr: ch.addr,
		})
		ch.observers.emit(ctx, sent)
	}
	if err != nil {
		return err
	}
	return c.receive(ctx, buf.reply, out)
}

// encode sets buf.request, and returns the size of the message.
func (c *clientCall) encode(ctx context.Context, buf *buffer, in any) (size int, err error) {
	md, err := c.authorize(ctx)
	if err != nil {
		return 0, err
	}
	head, err := appendRequestHead(buf.request[:0], c.method, md)
	if err != nil {
		c.repeat = true
		return 0, err
	}
	if buf.request, err = c.channel.codec.append(head, in); err != nil {
		return 0, err
	}
	size = len(buf.request) - len(head)
	if size > c.maxSend {
		return 0, status.Errorf(codes.ResourceExhausted, "trying to send message larger than max (%d vs. %d)", size, c.maxSend)
	}
	return size, nil
}

// authorize returns the metadata with that of the credentials, which stats handlers must not see.
func (c *clientCall) authorize(ctx context.Context) (metadata.MD, error) {
	if c.credentials == nil {
		return c.md, nil
	}
	service := c.method[:max(0, strings.LastIndexByte(c.method, '/'))]
	ctx = credentials.NewContextWithRequestInfo(ctx, credentials.RequestInfo{Method: c.method, AuthInfo: sessionInfo})
	pairs, err := c.credentials.GetRequestMetadata(ctx, "https://"+c.channel.authority+service)
	if err != nil {
		return nil, credentialsStatus(err)
	}
	return metadata.Join(metadata.New(pairs), c.md), nil
}

// request sets buf.reply, or returns a status.
func (c *clientCall) request(ctx context.Context, buf *buffer) (err error) {
	ch := c.channel
	requesting := &requestContext{Context: ctx, channel: ch}
	defer requesting.release()
	if key, ok := ctx.Value(routeKey{}).(string); ok {
		buf.reply, err = ch.service.RequestKey(requesting, key, buf.request)
	} else {
		buf.reply, err = ch.service.RequestInto(requesting, buf.request, buf.reply[:0])
	}
	c.provider = requesting.provider
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return status.FromContextError(ctx.Err()).Err()
	case ch.ctx.Err() != nil:
		return errClientClosed
	}
	c.repeat = c.suitsHTTP2(err)
	return portStatus(err)
}

// suitsHTTP2 reports whether a failed request should be repeated over HTTP/2. One that an overloaded provider has
// rejected is not, because that would defeat load shedding.
func (c *clientCall) suitsHTTP2(err error) bool {
	if answer, ok := errors.AsType[*port.Error](err); ok {
		return answer.Code == useHTTP2
	}
	if !port.NotRun(err) || isRejection(err) {
		return false
	}
	return c.waitForReady || errors.Is(err, port.ErrTooLarge) || errors.Is(err, port.ErrNoPort)
}

func (c *clientCall) receive(ctx context.Context, data []byte, out any) error {
	r, ok := parseReply(data)
	if !ok {
		return errInvalidReply
	}
	c.reply, c.answered = r, true
	err := r.status.Err()
	if err == nil {
		err = checkReceived(r.message, c.maxRecv)
	}
	if err == nil {
		err = c.channel.codec.decode(r.message, out)
	}
	if o := c.channel.observers; len(o) > 0 {
		if r.hasHeader {
			o.emit(ctx, &stats.InHeader{Client: true, Header: c.header()})
		}
		if err == nil {
			o.emit(ctx, inPayload(true, out, len(r.message)))
		}
		o.emit(ctx, &stats.InTrailer{Client: true, Trailer: c.trailer()})
	}
	return err
}

// header returns a copy, or nil if the server has sent none.
func (c *clientCall) header() metadata.MD {
	if !c.reply.hasHeader {
		return nil
	}
	return with(c.reply.header.Copy(), contentTypeKey, contentType)
}

// trailer returns a copy. Over HTTP/2, it has the content type if there was no header.
func (c *clientCall) trailer() metadata.MD {
	if c.answered && !c.reply.hasHeader {
		return with(c.reply.trailer.Copy(), contentTypeKey, contentType)
	}
	return c.reply.trailer.Copy()
}

// report applies the options that receive the results of a call. Those of grpc.OnFinish come last.
func (c *clientCall) report(options []grpc.CallOption, err error) {
	for _, option := range options {
		switch v := option.(type) {
		case grpc.HeaderCallOption:
			*v.HeaderAddr = c.header()
		case grpc.TrailerCallOption:
			*v.TrailerAddr = c.trailer()
		case grpc.PeerCallOption:
			if c.provider != nil {
				*v.PeerAddr = peer.Peer{Addr: c.provider, LocalAddr: c.channel.addr, AuthInfo: sessionInfo}
			}
		}
	}
	for _, option := range options {
		if v, ok := option.(grpc.OnFinishCallOption); ok {
			v.OnFinish(err)
		}
	}
}
