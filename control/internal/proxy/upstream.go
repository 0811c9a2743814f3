package proxy

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"sync"

	"kith/control/internal/tunnel"
	"kith/internal/operr"
)

// An upstream is the connection of an httpClient to a member. Its goroutine passes on the responses, and then the end
// or the failure of the connection, unless the proxy has released it.
type upstream struct {
	client    *client
	first     *exchange
	conn      Conn
	responses relay
	unwatch   func() bool
	done      chan struct{} // closed when the goroutine has exited

	mu       sync.Mutex // protects the fields below; never held while waiting
	awaited  *exchange  // whose response is not complete, or nil
	sending  bool       // a request is not complete
	waiting  bool       // for a new session
	released bool       // the proxy has closed the connection
	ended    bool       // the member has closed it before that, or it has failed
}

func (c *client) dialUpstream(ctx context.Context, x *exchange) (_ *upstream, err error) {
	u := &upstream{client: c, first: x, awaited: x, sending: true, done: make(chan struct{})}
	if u.conn, err = c.dial(ctx, x.to.Kith(), x.to.Port, u.notify); err != nil {
		return nil, err
	}
	u.responses = newRelay(c.conn, u.conn, responseBuffer)
	u.unwatch = context.AfterFunc(ctx, func() { u.resetBoth(ctx.Err()) })
	go u.run(ctx)
	return u, nil
}

// close waits for the goroutine.
func (u *upstream) close() {
	<-u.done
	u.unwatch()
	u.conn.Close()
}

// begin reports whether the connection carries another exchange.
func (u *upstream) begin(x *exchange) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.released || u.ended || x.to != u.first.to {
		return false
	}
	u.awaited, u.sending = x, true
	return true
}

func (u *upstream) current() *exchange {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.awaited
}

// awaitResponse reports whether the connection has outlasted the response.
func (u *upstream) awaitResponse(x *exchange) bool {
	select {
	case <-x.answered:
		return true
	case <-u.done:
		return x.upgraded || u.current() != x
	}
}

// update changes the state, and releases a connection that is interrupted between two requests. The next request
// would wait with it for minutes, although a new connection may reach another member of the service, or fail with
// the cause.
func (u *upstream) update(change func()) (released bool) {
	u.mu.Lock()
	before := u.released
	change()
	if u.waiting && u.awaited == nil && !u.sending && !u.ended {
		u.released = true
	}
	released = u.released
	u.mu.Unlock()
	if released && !before {
		u.conn.Close()
	}
	return released
}

// release closes an idle connection without the client noticing, and reports whether it was in time for that.
func (u *upstream) release() bool { return u.update(func() { u.released = !u.ended }) }

// markEnded reports whether the caller is the one to pass on the end of the connection.
func (u *upstream) markEnded() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.released || u.ended {
		return false
	}
	u.ended = true
	return true
}

func (u *upstream) notify(n tunnel.Notice) {
	if released := u.update(func() { u.waiting = n.Waiting }); !released {
		u.client.notify(n)
	}
}

func (u *upstream) resetBoth(err error) {
	u.markEnded()
	tunnel.Reset(u.conn, err)
	tunnel.Reset(u.client.conn, err)
}

func (u *upstream) run(ctx context.Context) {
	defer close(u.done)
	var err error
	for err == nil {
		err = u.passNext(ctx)
	}
	switch {
	case !u.markEnded():
	case err == io.EOF:
		_ = u.client.conn.CloseWrite() // the httpClient notices a failure when it reads
	case isWriteError(err):
		u.resetBoth(err)
	default:
		if x := u.current(); x != nil {
			u.client.fail(ctx, fmt.Errorf("the response of %s is incomplete: %w", x.Host, operr.Cause(err)))
		}
		tunnel.DrainAndReset(ctx, u.client.conn, err)
		tunnel.Reset(u.conn, err)
	}
}

func (u *upstream) passNext(ctx context.Context) error {
	data, err := u.responses.await()
	if err != nil || u.responses.skipBreaks() {
		return err
	}
	switch x := u.current(); {
	case x != nil:
		return u.passResponse(ctx, x)
	case u.first.URL.IsAbs(): // this client could take the data for the response of another member
		return io.EOF
	}
	return u.responses.pass(nil, int64(len(data))) // such as a 408 before the service closes an idle connection
}

// passResponse passes on one response, which may be an interim one.
func (u *upstream) passResponse(ctx context.Context, x *exchange) error {
	h, err := u.responses.readHead("HTTP/")
	if isSyntaxError(err) {
		return u.rejectResponse(ctx, x, err)
	} else if err != nil {
		return cmp.Or(u.responses.pass(h, 0), err)
	}
	status, length, err := x.parseResponse(h)
	if err != nil {
		return u.rejectResponse(ctx, x, err)
	}
	if status == http.StatusSwitchingProtocols && x.Header.Get("Upgrade") != "" {
		x.upgraded = true
		close(x.answered)
	}
	if err := u.responses.pass(x.forClient(h, status), length); err != nil || status < 200 {
		return err
	}
	u.update(func() { u.awaited = nil })
	close(x.answered)
	return nil
}

func (u *upstream) rejectResponse(ctx context.Context, x *exchange, cause error) error {
	err := fmt.Errorf("%s:%d has not answered with HTTP: %w", x.to.Kith(), x.to.Port, cause)
	u.client.fail(ctx, err)
	defer tunnel.Reset(u.conn, err)
	return cmp.Or(writeFailure(u.client.conn, x.Request, err), io.EOF)
}
