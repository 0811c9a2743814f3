package proxy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"sync"
	"sync/atomic"
	"time"

	"kith/control/internal/tunnel"
	"kith/internal/hostname"
	"kith/internal/operr"
)

const (
	// idleTimeout closes a connection between two requests.
	idleTimeout = 2 * time.Minute
	// maxHeader limits the header of a request, and that of a response.
	maxHeader = 256 << 10
)

// discard is for the messages of net/http, which repeat errors that client.fail reports.
var discard = log.New(io.Discard, "", 0)

// An httpClient is a client that sends HTTP requests. It has a Transport of its own, so that, as with kith
// forward, a connection to a member serves one client and is closed with it.
type httpClient struct {
	*client
	ctx       context.Context // cancelled when the connection closes
	transport *http.Transport
	busy      atomic.Bool   // a request is being forwarded
	hijacked  bool          // only used by the goroutine of the handler
	done      chan struct{} // closed when net/http and the handler have finished
}

// serveHTTP serves a connection whose first byte has been read.
func (c *client) serveHTTP(ctx context.Context, first byte) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	h := &httpClient{client: c, ctx: ctx, done: make(chan struct{})}
	h.transport = &http.Transport{
		DialContext: h.dialAddress, DisableCompression: true, MaxIdleConns: 1,
		ExpectContinueTimeout: time.Second, MaxResponseHeaderBytes: maxHeader,
	}
	defer h.transport.CloseIdleConnections()
	server := &http.Server{
		Handler: h, ConnState: h.changeState, BaseContext: func(net.Listener) context.Context { return ctx },
		ReadHeaderTimeout: requestTimeout, IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeader,
		DisableGeneralOptionsHandler: true, Protocols: new(http.Protocols), ErrorLog: discard,
	}
	server.Protocols.SetHTTP1(true)
	server.SetKeepAlivesEnabled(c.denied == nil)
	_ = server.Serve(&singleListener{conn: &peekedConn{c.conn, []byte{first}}, done: h.done}) // always net.ErrClosed
}

func (h *httpClient) changeState(_ net.Conn, state http.ConnState) {
	switch state {
	case http.StateHijacked:
		h.hijacked = true
	case http.StateClosed:
		close(h.done)
	}
}

func (h *httpClient) dialAddress(_ context.Context, _, address string) (net.Conn, error) {
	host, port, err := splitHost(address)
	if err != nil {
		return nil, err
	}
	member, err := h.dial(h.ctx, host, port, h.notifyHTTP)
	if err != nil {
		return nil, dialError{err}
	}
	return member, nil
}

// notifyHTTP closes a connection that is interrupted between two requests. The next request would wait with it for
// minutes, although a new connection may reach another member of the service, or fail with the cause.
func (h *httpClient) notifyHTTP(n tunnel.Notice) {
	if n.Waiting {
		h.transport.CloseIdleConnections()
	}
	if h.busy.Load() {
		h.notify(n)
	}
}

// A dialError distinguishes the errors of the Dialer from those of the exchange that follows.
type dialError struct{ error }

// explainHTTP names the destination in an error of the Transport.
func explainHTTP(to hostname.Host, err error) error {
	if failed, ok := errors.AsType[dialError](err); ok {
		return failed.error
	}
	return fmt.Errorf("%s:%d has not answered with HTTP: %w", to.Kith(), to.Port, operr.Cause(err))
}

func (h *httpClient) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	defer func() {
		if h.hijacked { // StateClosed does not follow
			close(h.done)
		}
	}()
	switch to, err := h.route(r); {
	case err != nil:
		h.reject(h.ctx, w, r, err)
	case r.Method == http.MethodConnect:
		h.connect(w, r, to)
	default:
		h.forward(w, r, to)
	}
}

// reject also closes the connection, on which data for a tunnel or the rest of a body may follow.
func (h *httpClient) reject(ctx context.Context, w http.ResponseWriter, r *http.Request, err error) {
	h.fail(ctx, err)
	if !h.hijacked {
		w.Header().Set("Connection", "close")
		writeFailure(w, r, err)
	}
}

// connect does not use the context of the request, which is also cancelled if the client only closes its direction.
func (h *httpClient) connect(w http.ResponseWriter, r *http.Request, to hostname.Host) {
	member, err := h.dial(h.ctx, to.Kith(), to.Port, h.notify)
	if err != nil {
		h.reject(h.ctx, w, r, err)
		return
	}
	_, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		tunnel.Reset(member, err)
		h.reject(h.ctx, w, r, err)
		return
	}
	early, _ := buffered.Peek(buffered.Reader.Buffered()) // never fails for what is buffered
	h.join(h.ctx, member, []byte("HTTP/1.1 200 Connection established\r\n\r\n"), early)
}

// forward passes on a request and its response, or a WebSocket. The service receives the Host of the client, so
// that its redirects and its checks of Origin work.
func (h *httpClient) forward(w http.ResponseWriter, r *http.Request, to hostname.Host) {
	// Otherwise net/http discards the rest of the request when the response begins.
	_ = http.NewResponseController(w).EnableFullDuplex() // never fails with HTTP/1
	p := httputil.ReverseProxy{
		Transport: h.transport, FlushInterval: -1, BufferPool: buffers{}, ErrorLog: discard,
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL.Scheme, p.Out.URL.Host = "http", fmt.Sprintf("%s:%d", to.Kith(), to.Port)
			p.Out.URL.RawQuery = r.URL.RawQuery // ReverseProxy drops parameters that it cannot parse
		},
		ModifyResponse: func(response *http.Response) error {
			if response.StatusCode != http.StatusSwitchingProtocols {
				w.Header()["Content-Type"] = nil // so that net/http does not guess a missing one
				response.Body = &watchedBody{response.Body, func(err error) { h.breakOff(r, err) }}
			}
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			h.reject(r.Context(), w, r, explainHTTP(to, err))
		},
	}
	h.busy.Store(true)
	defer h.busy.Store(false)
	p.ServeHTTP(w, r)
}

// breakOff handles a response that has failed after its header. A client of HTTP/1.1 notices that from the
// length or the chunks, but for an older one a normal close would be the end of the body.
func (h *httpClient) breakOff(r *http.Request, err error) {
	h.fail(r.Context(), fmt.Errorf("the response of %s is incomplete: %w", r.Host, err))
	if !r.ProtoAtLeast(1, 1) {
		tunnel.Reset(h.conn, err)
	}
}

// A watchedBody calls a function if reading fails.
type watchedBody struct {
	io.ReadCloser
	failed func(error)
}

func (b *watchedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil && err != io.EOF {
		b.failed(err)
	}
	return n, err
}

// buffers is the httputil.BufferPool of all responses. Its buffers have the largest size that tunnel.Join uses.
type buffers struct{}

type buffer = [64 << 10]byte

var bufferPool = sync.Pool{New: func() any { return new(buffer) }}

func (buffers) Get() []byte  { return bufferPool.Get().(*buffer)[:] }
func (buffers) Put(b []byte) { bufferPool.Put((*buffer)(b)) }

// A peekedConn returns the bytes that have been read from its connection again.
type peekedConn struct {
	Conn
	peeked []byte
}

func (c *peekedConn) Read(b []byte) (int, error) {
	if len(c.peeked) == 0 {
		return c.Conn.Read(b)
	}
	n := copy(b, c.peeked)
	c.peeked = c.peeked[n:]
	return n, nil
}

// A singleListener gives an http.Server one connection, and makes its Serve return when done is closed.
type singleListener struct {
	conn     net.Conn
	accepted bool
	done     <-chan struct{}
}

func (l *singleListener) Accept() (net.Conn, error) {
	if l.accepted {
		<-l.done
		return nil, net.ErrClosed
	}
	l.accepted = true
	return l.conn, nil
}

func (l *singleListener) Close() error   { return nil }
func (l *singleListener) Addr() net.Addr { return l.conn.LocalAddr() }
