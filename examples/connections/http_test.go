package connections

import (
	"io"
	"net/http"
	"testing"

	"kith/cluster"
)

// serveHTTP offers an existing handler to the members, on port 80 of the cluster. It opens no TCP port.
func serveHTTP(n *cluster.Node, handler http.Handler) error {
	ln, err := n.Listen(80, "web")
	if err != nil {
		return err
	}
	return http.Serve(ln, handler)
}

// newHTTPClient returns a client for URLs with the names of members, such as http://web/.
func newHTTPClient(n *cluster.Node) *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: n.DialContext}}
}

func TestHTTP(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	web, app := l.node("web"), l.node("app")
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = serveHTTP(web, http.FileServer(http.Dir("."))) // ends with the node
	}()
	defer func() { web.Close(); <-ended }()
	client := newHTTPClient(app)
	defer client.CloseIdleConnections()
	reply, err := client.Get("http://web/go.mod")
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close()
	if data, err := io.ReadAll(reply.Body); err != nil || reply.StatusCode != http.StatusOK || len(data) == 0 {
		t.Errorf("%s, %d bytes, %v", reply.Status, len(data), err)
	}
}
