package metrics_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"

	"kith/cluster"
	"kith/metrics"
)

func ExampleHandler() {
	n := new(cluster.Node) // it may be started later
	mux := http.NewServeMux()
	mux.Handle("/metrics", metrics.Handler(n))

	// Prometheus sends this request.
	reply := httptest.NewRecorder()
	mux.ServeHTTP(reply, httptest.NewRequest("GET", "/metrics", nil))
	for line := range strings.Lines(reply.Body.String()) {
		if strings.HasPrefix(line, "kith_joined") {
			fmt.Print(line)
		}
	}
	// Output: kith_joined 0
}
