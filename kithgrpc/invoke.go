package kithgrpc

//lint:file-ignore SA1019 grpc-go still sets End.Trailer, so stats handlers may read it.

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
	events  *events     // nil without stats handlers

	provider net.Addr // of the last attempt; nil if there was none
	reply    reply
	repeat   bool // the call has not run, and HTTP/2 may do better
}

// invoke makes the call between the first and the last event for the stats handlers.
func (c *clientCall) invoke(ctx context.Context, in, out any) error {
	o := c.channel.observers
	if len(o) == 0 {
		return c.exchange(ctx, in, out)
	}
	c.events = new(events)
	began := time.Now()
	ctx = o.tag(ctx, put(&c.events.tag, stats.RPCTagInfo{FullMethodName: c.method, FailFast: !c.waitForReady}))
	c.md, _ = metadata.FromOutgoingContext(ctx) // now with the trace context
	o.emit(ctx, put(&c.events.begin, stats.Begin{Client: true, BeginTime: began, FailFast: !c.waitForReady}))
	err := c.exchange(ctx, in, out)
	o.emit(ctx, put(&c.events.end, stats.End{Client: true, BeginTime: began, EndTime: time.Now(), Trailer: c.reply.trailer, Error: err}))
	return err
}

// A buffer has the memory of one call.
type buffer struct {
	request, reply []byte      // separate, because a request may be repeated
	plainHeader    metadata.MD // for a handler that sets none; read-only
}

var buffers = sync.Pool{New: func() any { return &buffer{plainHeader: metadata.Pairs(contentTypeKey, contentType)} }}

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
		sent = put(&c.events.out, outPayload(true, in, size))
	}
	err = c.request(ctx, buf)
	if sent != nil && c.provider != nil { // only now is the provider known
		ch.observers.emit(ctx, put(&c.events.outHeader, stats.OutHeader{
			Client: true, FullMethod: c.method, Authority: ch.authority, Header: with(c.md, userAgentKey, userAgent),
			RemoteAddr: named(c.provider), LocalAddr: ch.addr,
		}))
		ch.observers.emit(ctx, sent)
	}
	if err != nil {
		return err
	}
	return c.receive(ctx, buf, out)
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

func (c *clientCall) receive(ctx context.Context, buf *buffer, out any) error {
	r, ok := parseReply(buf.reply)
	if !ok {
		return errInvalidReply
	}
	switch { // HTTP/2 has the content type in its first metadata
	case !r.hasHeader:
		r.header, r.trailer = nil, with(r.trailer, contentTypeKey, contentType)
	case r.header == nil:
		r.header = buf.plainHeader
	default:
		r.header.Set(contentTypeKey, contentType)
	}
	c.reply = r
	err := r.status.Err()
	if err == nil {
		err = checkReceived(r.message, c.maxRecv)
	}
	if err == nil {
		err = c.channel.codec.decode(r.message, out)
	}
	if o := c.channel.observers; len(o) > 0 {
		if r.hasHeader {
			o.emit(ctx, put(&c.events.inHeader, stats.InHeader{Client: true, Header: r.header}))
		}
		if err == nil {
			o.emit(ctx, put(&c.events.in, inPayload(true, out, len(r.message))))
		}
		o.emit(ctx, put(&c.events.inTrailer, stats.InTrailer{Client: true, Trailer: r.trailer}))
	}
	return err
}

// report applies the options that receive the results of a call. Those of grpc.OnFinish come last.
func (c *clientCall) report(options []grpc.CallOption, err error) {
	for _, option := range options {
		switch v := option.(type) {
		case grpc.HeaderCallOption:
			*v.HeaderAddr = nil
			if c.reply.hasHeader {
				*v.HeaderAddr = c.reply.header.Copy()
			}
		case grpc.TrailerCallOption:
			*v.TrailerAddr = c.reply.trailer.Copy()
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
