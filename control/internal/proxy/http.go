package proxy

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"kith/control/internal/tunnel"
)

const (
	// lingerTime is how long the proxy discards what a client sends after the last response. Closing at once would
	// reset the connection, and some systems then drop the response.
	lingerTime = time.Second
	// replyTime is how long a client has to read what a service has answered before it stopped taking the request.
	replyTime = 10 * time.Second
)

// errLastResponse means that the client gets no further response on its connection.
var errLastResponse = errors.New("the last response has been sent")

// An httpClient is a client that sends HTTP requests. As with kith forward, it has a connection to the member for
// itself, and the end or the failure of either connection is passed on to the other. A request is forwarded when
// the previous one has been answered, because it may be for another member.
type httpClient struct {
	*client
	requests relay
	member   *upstream // nil if there is none
	last     *exchange // with member
}

// serveHTTP serves a connection whose first byte has been read.
func (c *client) serveHTTP(ctx context.Context, first byte) {
	in := io.MultiReader(bytes.NewReader([]byte{first}), c.conn)
	h := &httpClient{client: c, requests: newRelay(io.Discard, in, requestBuffer)}
	var err error
	for err == nil {
		err = h.serveNext(ctx)
	}
	if errors.Is(err, errLastResponse) {
		h.linger()
	}
	if h.member != nil {
		h.passEnd(ctx, err)
	}
}

func (h *httpClient) serveNext(ctx context.Context) error {
	if _, err := h.requests.await(); err != nil {
		return err
	}
	if h.member != nil {
		if !h.member.awaitResponse(h.last) {
			return errLastResponse
		}
		if h.last.upgraded {
			return h.requests.copyBytes(untilEnd)
		}
	}
	if h.requests.skipBreaks() {
		return nil
	}
	x, err := h.readRequest()
	if isSyntaxError(err) {
		return h.reject(ctx, x, cmp.Or(h.denied, fmt.Errorf("%w: %w", errBadRequest, err)))
	} else if err != nil {
		return err
	}
	if x.to, err = h.route(x.Request); err != nil {
		return h.reject(ctx, x, err)
	}
	if x.Method == http.MethodConnect {
		return h.connect(ctx, x)
	}
	return h.forward(ctx, x)
}

// readRequest also returns an exchange with an error, for the answer.
func (h *httpClient) readRequest() (*exchange, error) {
	_ = h.conn.SetReadDeadline(time.Now().Add(requestTimeout)) // these fail only if Read does
	lines, err := h.requests.readHead("")
	_ = h.conn.SetReadDeadline(time.Time{})
	x := newExchange()
	if err != nil {
		return x, err
	}
	return x, x.parse(lines)
}

func (h *httpClient) forward(ctx context.Context, x *exchange) (err error) {
	if h.member == nil || !h.member.begin(x) {
		if !h.leaveMember() {
			return errLastResponse
		}
		if h.member, err = h.dialUpstream(ctx, x); err != nil {
			return h.reject(ctx, x, err)
		}
		h.requests.out.Reset(h.member.conn)
	}
	h.last = x
	if err := h.requests.pass(x.forService(), x.length); err != nil {
		return err
	}
	h.member.update(func() { h.member.sending = false })
	return nil
}

func (h *httpClient) connect(ctx context.Context, x *exchange) error {
	if !h.leaveMember() {
		return errLastResponse
	}
	member, err := h.dial(ctx, x.to.Kith(), x.to.Port, h.notify)
	if err != nil {
		return h.reject(ctx, x, err)
	}
	h.join(ctx, member, []byte("HTTP/1.1 200 Connection established\r\n\r\n"), h.requests.buffered())
	return io.EOF
}

// reject sends the last response, because data for a tunnel or the rest of a body may follow.
func (h *httpClient) reject(ctx context.Context, x *exchange, err error) error {
	h.fail(ctx, err)
	if !h.leaveMember() {
		return errLastResponse
	}
	return cmp.Or(writeFailure(h.conn, x.Request, err), errLastResponse)
}

// leaveMember closes the idle connection to the member. It returns false if the client has received its end already.
func (h *httpClient) leaveMember() bool {
	if h.member == nil {
		return true
	}
	released := h.member.release()
	h.member.close()
	h.member = nil
	return released
}

func (h *httpClient) linger() {
	// A broken connection only shortens the wait.
	_ = h.conn.CloseWrite()
	_ = h.conn.SetReadDeadline(time.Now().Add(lingerTime))
	_, _ = io.Copy(io.Discard, h.conn)
}

// passEnd passes on why the requests have ended, and waits for the rest of the response.
func (h *httpClient) passEnd(ctx context.Context, err error) {
	defer h.member.close()
	switch {
	case err == io.EOF, errors.Is(err, errLastResponse):
		_ = h.member.conn.CloseWrite() // the upstream notices a failure when it reads
		return
	case isWriteError(err):
		select {
		case <-h.member.done:
			tunnel.DrainAndReset(ctx, h.conn, err)
		case <-time.After(replyTime):
		}
	case isSyntaxError(err):
		h.fail(ctx, fmt.Errorf("%w for %s: %w", errBadRequest, h.last.Host, err))
	}
	h.member.resetBoth(err)
}
