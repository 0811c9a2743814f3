package admin_test

import (
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"kith/control/internal/admin"
	"kith/internal/proctest"
)

// A node of 0.9.0 ignores the argument hidden, and shares every name.
func TestExpose_OlderNodeDoesNotIgnoreOptions(t *testing.T) {
	path := filepath.Join(proctest.SocketDir(t), "a.sock")
	socket, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/expose", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "{}\n") // the test notices a failure
	})
	node := &http.Server{Handler: mux}
	defer node.Close()
	go func() { _ = node.Serve(socket) }() // until Close
	client := admin.Open(path)
	defer client.Close()
	err = client.Expose(t.Context(), admin.Exposed{Port: 80, Address: "localhost:80", MaxConns: 5}, func(admin.Protection) {
		t.Error("the port was exposed without its limit")
	})
	if err == nil || !strings.Contains(err.Error(), "too old to limit") {
		t.Errorf("with MaxConns, Expose = %v, want that the node is too old", err)
	}
	for _, hidden := range []bool{false, true} {
		exposed := false
		err := client.Expose(t.Context(), admin.Exposed{Port: 21, Folder: "/srv", Hidden: hidden}, func(admin.Protection) { exposed = true })
		if exposed != hidden || err == nil {
			t.Errorf("with Hidden = %v, Expose = %v, and the directory was exposed: %v", hidden, err, exposed)
		}
	}
}
