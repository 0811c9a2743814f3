package proxy

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync/atomic"
)

// A delivery records how far a Transport has come with a request.
type delivery struct {
	member   *memberConn // of the current attempt; nil until it has one
	reused   bool        // member has carried an earlier request
	sent     atomic.Bool // the service may have received the request
	answered atomic.Bool // the first byte of a response has arrived
}

type deliveryKey struct{}

// trace returns the context for the request.
func (d *delivery) trace(ctx context.Context) context.Context {
	return httptrace.WithClientTrace(context.WithValue(ctx, deliveryKey{}, d), &httptrace.ClientTrace{
		GetConn:              func(string) { d.member, d.reused = nil, false },
		GotConn:              func(c httptrace.GotConnInfo) { d.member, d.reused = c.Conn.(*memberConn), c.Reused },
		WroteHeaders:         func() { d.sent.Store(true) },
		GotFirstResponseByte: func() { d.answered.Store(true) },
	})
}

// isStale reports whether a failure can mean that the service has just closed an idle connection.
func (d *delivery) isStale() bool { return d.reused && !d.answered.Load() }

// forbidRepeat is the Proxy function of a Transport, its only hook that can stop another attempt. A Transport would
// repeat a GET, and any request without a body that has an Idempotency-Key.
func forbidRepeat(r *http.Request) (*url.URL, error) {
	if r.Context().Value(deliveryKey{}).(*delivery).sent.Load() {
		return nil, errors.New("the connection has been closed")
	}
	return nil, nil
}
