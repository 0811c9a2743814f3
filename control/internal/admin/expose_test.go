package admin_test

import (
	"io"
	"net"
	"net/http"
	"path/filepath"
	"testing"

	"kith/control/internal/admin"
	"kith/internal/proctest"
)

// A node of 0.9.0 ignores the argument hidden, and shares every name.
func TestExpose_OlderNodeNeedsHidden(t *testing.T) {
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
	for _, hidden := range []bool{false, true} {
		exposed := false
		err := client.Expose(t.Context(), admin.Exposed{Port: 21, Folder: "/srv", Hidden: hidden}, func(admin.Protection) { exposed = true })
		if exposed != hidden || err == nil {
			t.Errorf("with Hidden = %v, Expose = %v, and the directory was exposed: %v", hidden, err, exposed)
		}
	}
}
