package admin

import (
	"context"
	"io"
	"log"
	"net/http"
	"net/http/httputil"

	"kith/dash"
)

// A DashPlace says where the dashboard of a node is.
type DashPlace struct {
	Schema int `json:"schema"`
	// URL has the token. It is empty if the node does not listen for the page.
	URL string `json:"url"`
}

// Dash returns where the node serves its page.
func (c *Client) Dash(ctx context.Context) (DashPlace, error) {
	return Query[DashPlace](ctx, c, "dash", nil)
}

// DashHandler forwards requests to the page of the node, also if the node does not listen for it. While the node
// does not answer, it serves the page of this program, which says so and waits for the node.
func (c *Client) DashHandler() http.Handler {
	return &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host, r.Out.Host = "http", "kith", "kith"
			r.Out.URL.Path, r.Out.URL.RawPath = "/dash"+r.In.URL.Path, ""
			c.authorize(r.Out)
		},
		Transport: c.http.Transport,
		ErrorHandler: func(w http.ResponseWriter, r *http.Request, _ error) { // it names the socket, and probes need no token
			if r.URL.Path == "/dash/" {
				http.StripPrefix("/dash", new(dash.Server).Handler()).ServeHTTP(w, r)
				return
			}
			http.Error(w, "the node does not answer; kith up starts it", http.StatusBadGateway)
		},
		ErrorLog: log.New(io.Discard, "", 0), // the page shows that the node does not answer
	}
}
