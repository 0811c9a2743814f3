package admin_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httputil"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/admin/admintest"
	"kith/internal/tier"
	"kith/port"
)

func TestServe_ReplyTooLarge(t *testing.T) {
	c := admintest.Open(t, admintest.New("a"), filepath.Join(admintest.ShortDir(t), "s"))
	stop := attach(t, c, 1, 1, func(context.Context, admin.Network, *port.Message) ([]byte, error) {
		return make([]byte, admin.MaxData+1), nil
	})
	defer stop()
	_, err := c.Call(t.Context(), admin.Target{Peer: "self", Port: 1}, nil, time.Minute)
	if err == nil || !strings.Contains(err.Error(), "the reply has") {
		t.Errorf("Call = %v, want the size of the reply", err)
	}
}

func TestServe_LongErrorIsMarked(t *testing.T) {
	c := admintest.Open(t, admintest.New("a"), filepath.Join(admintest.ShortDir(t), "s"))
	stop := attach(t, c, 1, 1, func(context.Context, admin.Network, *port.Message) ([]byte, error) {
		return nil, errors.New(strings.Repeat("€", 1000))
	})
	defer stop()
	_, err := c.Call(t.Context(), admin.Target{Peer: "self", Port: 1}, nil, time.Minute)
	if want := strings.Repeat("€", 341) + "…"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("Call = %v, want the first KiB and a mark", err)
	}
}

// Serve does not keep a port for which it cannot receive messages.
func TestServe_WorkerFails(t *testing.T) {
	tier.Slow(t)
	dir := admintest.ShortDir(t)
	direct, broken := filepath.Join(dir, "direct"), filepath.Join(dir, "broken")
	admintest.Open(t, admintest.New("a"), direct)
	ln, err := net.Listen("unix", broken)
	if err != nil {
		t.Fatal(err)
	}
	proxy := &httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", "kith" },
		Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", direct) }},
	}
	s := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/next") {
			panic(http.ErrAbortHandler) // disconnects
		}
		proxy.ServeHTTP(w, r)
	})}
	go s.Serve(ln)
	defer s.Close()
	c := admin.Open(broken)
	defer c.Close()
	err = c.Serve(t.Context(), admin.Service{Port: 1, Mode: port.Request})
	if err == nil || !strings.Contains(err.Error(), "serve port 1: receive a message") {
		t.Errorf("Serve = %v, want the worker's error", err)
	}
}
