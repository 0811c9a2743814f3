package mtls

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"kith/internal/dialrace"
	"kith/internal/tier"
	"kith/node"
)

// A proxy answers CONNECT when it has reached the node, so only the silence after that is the node's.
func TestHTTPProxy_TimeoutAfterConnectIsBusy(t *testing.T) {
	tier.Integration(t)
	for answer, want := range map[string]bool{"HTTP/1.1 200 OK\r\n\r\n": true, "": false} {
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			conn, _, err := http.NewResponseController(w).Hijack()
			if err != nil {
				t.Error(err)
				return
			}
			defer conn.Close()
			io.WriteString(conn, answer)
			io.Copy(io.Discard, conn)
		}))
		t.Cleanup(proxy.Close)
		network, err := HTTPProxy(proxy.URL)
		if err != nil {
			t.Fatal(err)
		}
		tr := newWorld(t).transport("a")
		tr.Network, tr.NoQUIC = network, true
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		_, err = tr.Dial(ctx, &node.Node{ID: node.ID{1}, Hosts: []string{"node.invalid:7000"}})
		cancel()
		if _, busy := errors.AsType[*dialrace.BusyError](err); busy != want || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("after the answer %q, Dial = %v and busy = %v, want a timeout and %v", answer, err, busy, want)
		}
	}
}
