// Package dash serves the dashboard of a cluster node over HTTP, with the data behind it, and
// the probes for Kubernetes and other supervisors:
//
//	s := &dash.Server{Node: n, Metrics: metrics.Handler(n)}
//	if err := s.Start(); err != nil {
//		return err
//	}
//	defer s.Close()
//	fmt.Println("dashboard at", s.URL())
//
// A [Server] answers these requests:
//
//	GET /                                the page
//	GET /api/v1/overview                 its data, an [Overview]
//	GET /api/v1/stream                   the same as server-sent events, with all changes
//	GET /api/v1/members/{id}/observers   how the observers of a member see it
//	GET /api/v1/light?find=TEXT          up to 20 light members whose names contain the text
//	GET /metrics                         [Server.Metrics]
//	GET /livez, /readyz                  the probes
package dash

// guard.go decides which requests are answered, and token.go replaces their token. overview.go describes the data,
// snapshot.go collects it from the node, and stream.go sends its changes. Its sections are in headline.go, services.go,
// light.go, links.go, ports.go, topics.go, events.go and observers.go. probes.go answers the probes, and page.go
// serves page.html, which is the whole page.

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"kith/cluster"
	"kith/internal/tcpport"
	"kith/internal/wiring"
)

const (
	// defaultAddr is used if Server.Addr is empty.
	defaultAddr = "127.0.0.1:24081"
	// maxConns limits the connections to the listener, so that callers without a token cannot use up
	// the node's file descriptors.
	maxConns = 256
	// closeTimeout is how long Close waits for answers in progress.
	closeTimeout = time.Second
)

var (
	// ErrNoToken is returned for an empty token by ReplaceToken, and by Start if other machines can reach the address.
	ErrNoToken = errors.New("dash: the token is empty")
	// ErrClosed is returned by Start after Close.
	ErrClosed = fmt.Errorf("dash: server closed: %w", net.ErrClosed)
)

// A Server serves the page of a node. It never modifies the exported fields.
type Server struct {
	// Node is the node to show. It may be started later.
	Node *cluster.Node
	// Addr is the "host:port" to listen on. Port 0 picks a free port. Empty means 127.0.0.1:24081.
	Addr string
	// Token is a secret that callers must know, except for the page without data and for short answers
	// of the probes. It may be empty only if Addr is a loopback address. Start then creates a token, which
	// URL returns, and which the metrics and the probes do not need. See also ReplaceToken.
	Token string
	// Hosts are names at which the page may be used, besides localhost and the address of the listener.
	// Other names are rejected: a foreign page could have its own name resolved to this machine, and
	// then read what this server answers.
	Hosts []string
	// Version is that of the program, for people.
	Version string
	// Metrics answers /metrics. Nil means that there is no such page.
	Metrics http.Handler
	// Forward answers all requests instead of Node, for example with a Handler in another process.
	Forward http.Handler

	streams atomic.Int32 // open ones
	shared  snapshots
	grant   atomic.Pointer[grant] // nil before Start; replaced while mu is held

	mu     sync.Mutex // protects the fields below; never held while waiting
	http   *http.Server
	listen net.Listener
	stop   context.CancelFunc
	loop   *sync.WaitGroup
	closed bool

	proxies []uint16 // their ports, see LinkProxy

	serverWiring //lint:ignore U1000 wiring.Of opens it
}

type serverWiring = wiring.Slot[struct {
	// IsDefaultToken means that the operator has not asked for Token, so metrics and probes on loopback do not need it.
	IsDefaultToken bool
}]

// Start listens and answers requests in the background. If it fails, it leaves nothing open and may be
// called again.
func (s *Server) Start() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return ErrClosed
	}
	if s.http != nil {
		return errors.New("dash: already started")
	}
	ln, err := tcpport.Listen("tcp", cmp.Or(s.Addr, defaultAddr))
	if err != nil {
		return fmt.Errorf("dash: %w", err)
	}
	g, err := s.newGuard(ln.Addr().(*net.TCPAddr))
	if err != nil {
		ln.Close()
		return err
	}
	s.grant.Store(newGrant(g))
	ctx, stop := context.WithCancel(context.Background())
	s.listen, s.stop, s.loop = ln, stop, new(sync.WaitGroup)
	s.http = &http.Server{
		Handler:           http.HandlerFunc(s.serveGuarded),
		ReadHeaderTimeout: 5 * time.Second,
		IdleTimeout:       30 * time.Second,
		MaxHeaderBytes:    16 << 10,
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ConnState:         limitConns(maxConns),
		ErrorLog:          log.New(io.Discard, "", 0), // about single callers
	}
	server := s.http
	s.loop.Go(func() { _ = server.Serve(ln) }) // only returns after Close
	return nil
}

func (s *Server) newGuard(at *net.TCPAddr) (guard, error) {
	g := guard{token: s.Token, hosts: s.Hosts, next: s.Handler()}
	switch isLocal := at.IP.IsLoopback(); {
	case s.Token != "":
		g.openMonitoring = isLocal && wiring.Of(s).IsDefaultToken
	case isLocal:
		g.token, g.openMonitoring, g.inPath = rand.Text(), true, true
	default:
		return g, fmt.Errorf("%w, but other machines can reach %v; set Server.Token", ErrNoToken, at)
	}
	return g, nil
}

// limitConns returns a function for http.Server.ConnState that closes new connections above the limit.
func limitConns(limit int32) func(net.Conn, http.ConnState) {
	var open atomic.Int32
	return func(c net.Conn, state http.ConnState) {
		switch state {
		case http.StateNew:
			if open.Add(1) > limit {
				c.Close()
			}
		case http.StateClosed, http.StateHijacked:
			open.Add(-1)
		}
	}
}

// Close stops all streams and waits up to a second for other answers. It may be called at any time and
// more than once.
func (s *Server) Close() error {
	s.mu.Lock()
	s.closed = true
	server, stop, loop := s.http, s.stop, s.loop
	s.mu.Unlock()
	if server == nil {
		return nil
	}
	stop()
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if server.Shutdown(ctx) != nil {
		server.Close()
	}
	loop.Wait()
	return nil
}

// URL returns the address of the page for a browser on this machine. It has the token, so show it only to the
// operator. A token that the program has set follows a #, and browsers send that part to no server. One that Start
// has created is in the path, so the program can append "readyz" or "api/v1/overview". URL is empty before Start.
func (s *Server) URL() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listen == nil {
		return ""
	}
	at := s.listen.Addr().(*net.TCPAddr).AddrPort()
	host := at.Addr().Unmap()
	if host.IsUnspecified() {
		host = loopback
	}
	return "http://" + net.JoinHostPort(host.String(), fmt.Sprint(at.Port())) + s.grant.Load().guard.page()
}

// Handler returns the handler of all pages. Unlike the listener of Start it requires no token and accepts
// every Host, so the caller must decide who may use it.
func (s *Server) Handler() http.Handler {
	if s.Forward != nil {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Kith-Forwarded", "1") // so that the page does not blame the node when this server stops
			s.Forward.ServeHTTP(w, r)
		})
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", servePage)
	mux.HandleFunc("GET /api/v1/overview", s.serveOverview)
	mux.HandleFunc("GET /api/v1/stream", s.serveStream)
	mux.HandleFunc("GET /api/v1/members/{id}/observers", s.serveObservers)
	mux.HandleFunc("GET /api/v1/light", s.serveDevices)
	mux.HandleFunc("GET /livez", s.serveLive)
	mux.HandleFunc("GET /readyz", s.serveReady)
	if s.Metrics != nil {
		mux.Handle("GET /metrics", s.Metrics)
	}
	return withHeaders(mux)
}

func (s *Server) serveOverview(w http.ResponseWriter, _ *http.Request) {
	writeJSON(w, s.shared.latest(s))
}
