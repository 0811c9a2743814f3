package admin_test

import (
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kith/control/internal/admin"
)

// A node of an earlier version has only /v1/call, where it would ignore a key.
func TestGroups_OldNode(t *testing.T) {
	dir, err := os.MkdirTemp("", "kith") // shorter than t.TempDir, for the socket
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	l, err := net.Listen("unix", filepath.Join(dir, "old.sock"))
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/call", func(http.ResponseWriter, *http.Request) {})
	old := &http.Server{Handler: mux}
	go old.Serve(l)
	defer old.Close()
	c := admin.Open(l.Addr().String())
	defer c.Close()
	_, err = c.CallKey(t.Context(), "cache", "k", nil, time.Minute)
	for _, err := range []error{err, c.CallAll(t.Context(), "cache", nil, time.Minute, nil), c.SendAll(t.Context(), "cache", nil, time.Minute)} {
		if err == nil || !strings.Contains(err.Error(), "earlier version") {
			t.Errorf("error = %v, want one that names the version", err)
		}
	}
}
