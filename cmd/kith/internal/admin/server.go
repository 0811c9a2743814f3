package admin

import (
	"cmp"
	"context"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"kith/cmd/kith/internal/exit"
	"kith/dash"
)

const (
	// MaxData is the largest message that the command can send, and the largest reply of a program
	// that serves a port. It is slightly larger than a port's limit, so that the error comes from
	// the port and names that limit.
	MaxData = 16<<20 + 1<<10
	// defaultTimeout applies to requests without a timeout.
	defaultTimeout = time.Hour
)

// A Server answers the requests of Clients. Start reads the fields.
type Server struct {
	Backend Backend
	// Listener is the result of Listen. Close closes it.
	Listener net.Listener
	// Dash serves the operator's page of a node in a cluster, or is nil.
	Dash *dash.Server
	// Logger receives a warning if commands cannot reach the node. Nil means slog.Default.
	Logger *slog.Logger

	http   *http.Server
	stop   context.CancelFunc
	loop   sync.WaitGroup
	served sync.Map      // *servedPort by the id of the attachment
	lastID atomic.Uint64 // of an attachment
	unused unusedConns

	groups     portGroups
	unaccepted sync.Map // *unaccepted by its token
}

// Start answers requests in the background until Close.
func (s *Server) Start() {
	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop
	mux := http.NewServeMux()
	mux.Handle("GET /v1/status", document(s.status))
	mux.Handle("GET /v1/members", handler(s.members))
	mux.Handle("GET /v1/observers", document(s.observers))
	mux.Handle("GET /v1/peers", document(s.peers))
	mux.Handle("GET /v1/events", handler(s.events))
	mux.Handle("GET /v1/ports", document(s.ports))
	mux.Handle("GET /v1/doctor", document(s.doctor))
	mux.Handle("POST /v1/ping", document(s.ping))
	mux.Handle("POST /v1/call", handler(s.message))
	mux.Handle("POST /v1/send", handler(s.message))
	mux.Handle("POST /v1/dgram", handler(s.message))
	mux.Handle("POST /v1/leave", document(s.leave))
	mux.Handle("GET /v1/dash", document(s.dashPlace))
	if s.Dash != nil {
		mux.Handle("/dash/", http.StripPrefix("/dash", s.Dash.Handler()))
	}
	mux.Handle("POST /v1/connect", handler(s.connect))
	mux.Handle("POST /v1/messages", handler(s.messages))
	mux.Handle("POST /v1/accept", handler(s.accept))
	mux.Handle("POST /v1/expose", handler(s.expose))
	mux.Handle("POST /v1/serve", handler(s.serve))
	mux.Handle("GET /v1/serve/{attachment}/next", handler(s.nextJob))
	mux.Handle("POST /v1/serve/{attachment}/{job}", handler(s.finishJob))
	s.http = &http.Server{
		Handler:           s.requireToken(mux),
		ReadHeaderTimeout: 5 * time.Second,
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ConnState:         s.unused.update,
	}
	s.loop.Go(func() { _ = s.http.Serve(&retryingListener{Listener: s.Listener, ctx: ctx, log: s.log()}) }) // only ends after Close
	if l, ok := s.Listener.(*listener); ok {
		s.loop.Go(func() { l.keep(ctx, s.log()) })
	}
}

func (s *Server) log() *slog.Logger { return cmp.Or(s.Logger, slog.Default()) }

// Close ends all streams and waits up to a second for the last answers.
func (s *Server) Close() {
	s.stop()
	_ = s.Listener.Close() // Shutdown returns the same error
	s.unused.close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if s.http.Shutdown(ctx) != nil {
		s.http.Close()
	}
	s.loop.Wait()
}

// requireToken rejects requests over TCP that do not have the token.
func (s *Server) requireToken(next http.Handler) http.Handler {
	l, ok := s.Listener.(*listener)
	if !ok {
		return next
	}
	want := []byte("Bearer " + l.token)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		local, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
		isUnix := ok && local.Network() == "unix"
		if !isUnix && subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), want) != 1 {
			writeError(w, exit.Errorf(exit.Refused, "", "wrong token"))
			return
		}
		next.ServeHTTP(w, r)
	})
}

// A handler answers a request. If it returns an error, it has written nothing.
type handler func(http.ResponseWriter, *http.Request) error

func (h handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := h(w, r); err != nil {
		writeError(w, err)
	}
}

type document func(*http.Request) (any, error)

func (d document) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	doc, err := d(r)
	if err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, doc)
}

func writeJSON(w http.ResponseWriter, doc any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(doc) // fails only if the caller has disconnected
}

func (s *Server) status(*http.Request) (any, error) {
	doc := s.Backend.Status()
	doc.Admin = s.Listener.Addr().String()
	return doc, nil
}

func (s *Server) observers(r *http.Request) (any, error) {
	return s.Backend.Observers(r.Context(), r.FormValue("peer"))
}

func (s *Server) leave(r *http.Request) (any, error) { return struct{}{}, s.Backend.Leave(r.Context()) }

func (s *Server) peers(r *http.Request) (any, error) {
	net, err := networkParam(r)
	if err != nil {
		return nil, err
	}
	peers, err := s.Backend.Peers(net)
	return Peers{Schema, peers}, err
}

func (s *Server) ports(r *http.Request) (any, error) {
	net, err := networkParam(r)
	if err != nil {
		return nil, err
	}
	ports, err := s.Backend.Ports(net, r.FormValue("peer"))
	return Ports{Schema, ports}, err
}

func (s *Server) doctor(r *http.Request) (any, error) {
	return Checks{Schema, s.Backend.Doctor(r.Context())}, nil
}

func (s *Server) ping(r *http.Request) (any, error) {
	net, err := networkParam(r)
	if err != nil {
		return nil, err
	}
	ctx, cancel, err := withTimeoutParam(r)
	if err != nil {
		return nil, err
	}
	defer cancel()
	return s.Backend.Ping(ctx, Target{Network: net, Peer: r.FormValue("peer")})
}

func (s *Server) members(w http.ResponseWriter, r *http.Request) error {
	switch {
	case r.FormValue("past") != "":
		writeJSON(w, Members{Schema, s.Backend.Past()})
		return nil
	case r.FormValue("watch") == "":
		writeJSON(w, Members{Schema, s.Backend.Members()})
		return nil
	}
	write := startStream(w)
	for members := range s.Backend.Watch(r.Context()) {
		if write(Members{Schema, members}) != nil {
			break
		}
	}
	return nil
}

func (s *Server) events(w http.ResponseWriter, r *http.Request) error {
	events := s.Backend.Events(r.Context()) // before the header, so that the caller misses none that follows it
	write := startStream(w)
	for e := range events {
		if write(e) != nil {
			break
		}
	}
	return nil
}

func (s *Server) message(w http.ResponseWriter, r *http.Request) error {
	to, err := targetParams(r)
	if err != nil {
		return err
	}
	data, err := readBody(w, r)
	if err != nil {
		return err
	}
	ctx, cancel, err := withTimeoutParam(r)
	if err != nil {
		return err
	}
	defer cancel()
	var reply []byte
	switch r.URL.Path {
	case "/v1/call":
		reply, err = s.Backend.Call(ctx, to, data)
	case "/v1/send":
		to.Confirm = r.URL.Query().Get("confirm") != ""
		err = s.Backend.Send(ctx, to, data)
	default:
		err = s.Backend.Dgram(ctx, to, data)
	}
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Length", strconv.Itoa(len(reply)))
	_, _ = w.Write(reply) // fails only if the caller has disconnected
	return nil
}

// targetParams reads a target, which needs a port unless it is a service.
func targetParams(r *http.Request) (Target, error) {
	net, err := networkParam(r)
	if err != nil {
		return Target{}, err
	}
	to := Target{Network: net, Peer: r.URL.Query().Get("peer")}
	text := r.URL.Query().Get("port")
	if _, ok := to.Service(); ok && text == "" {
		return to, nil
	}
	number, err := strconv.ParseUint(text, 10, 16)
	if err != nil || number == 0 {
		return Target{}, exit.Errorf(exit.Usage, "kith ports lists the ports", "port %q: must be 1 to 65535", text)
	}
	to.Port = uint16(number)
	return to, nil
}

func networkParam(r *http.Request) (Network, error) {
	switch net := Network(r.URL.Query().Get("net")); net {
	case "", NetCluster, NetOpen, NetBoth:
		return net, nil
	default:
		return "", exit.Errorf(exit.Usage, "", "network %q: must be cluster or open", net)
	}
}

func withTimeoutParam(r *http.Request) (context.Context, context.CancelFunc, error) {
	timeout := defaultTimeout
	if text := r.URL.Query().Get("timeout"); text != "" {
		d, err := time.ParseDuration(text)
		if err != nil || d <= 0 {
			return nil, nil, exit.Errorf(exit.Usage, "", "timeout %q: must be a duration such as 5s", text)
		}
		timeout = d
	}
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	return ctx, cancel, nil
}

func readBody(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	data, err := io.ReadAll(http.MaxBytesReader(w, r.Body, MaxData))
	if large, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return nil, exit.Errorf(exit.Refused, "", "message too large: the limit is %d bytes", large.Limit)
	}
	if err != nil {
		return nil, fmt.Errorf("read the message: %w", err)
	}
	return data, nil
}

// startStream sends the header, which tells the caller that the stream is open, and returns a
// function that writes one document per line.
func startStream(w http.ResponseWriter) (write func(doc any) error) {
	w.Header().Set("Content-Type", "application/x-ndjson")
	w.WriteHeader(http.StatusOK)
	control, e := http.NewResponseController(w), json.NewEncoder(w)
	_ = control.Flush() // a broken connection is noticed by the first write
	return func(doc any) error {
		if err := e.Encode(doc); err != nil {
			return err
		}
		return control.Flush()
	}
}

// unusedConns are the connections without a request, for which http.Server.Shutdown would wait. A
// client leaves one behind when it dials while another connection becomes free. The zero value is
// ready to use.
type unusedConns struct {
	mu    sync.Mutex // protects conns
	conns map[net.Conn]struct{}
}

// update is the ConnState function of the http.Server.
func (u *unusedConns) update(c net.Conn, state http.ConnState) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if state != http.StateNew {
		delete(u.conns, c)
		return
	}
	if u.conns == nil {
		u.conns = make(map[net.Conn]struct{})
	}
	u.conns[c] = struct{}{}
}

func (u *unusedConns) close() {
	u.mu.Lock()
	defer u.mu.Unlock()
	for c := range u.conns {
		c.Close()
	}
}
