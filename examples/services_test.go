package examples

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/port"
)

type callerKey struct{}

// newWebServer returns a server for the listener of n.Listen(0, "web"). Its handler finds
// the name of the calling member in r.Context().Value(callerKey{}).
func newWebServer(handler http.Handler) *http.Server {
	return &http.Server{Handler: handler, ConnContext: func(ctx context.Context, c net.Conn) context.Context {
		return context.WithValue(ctx, callerKey{}, c.RemoteAddr().(port.Addr).Name)
	}}
}

// balanced sends each request for http://NAME/ to a random provider of that service.
type balanced struct {
	node      *cluster.Node
	transport *http.Transport // with node.DialContext
}

func (b balanced) RoundTrip(r *http.Request) (reply *http.Response, err error) {
	name := r.URL.Hostname()
	providers := b.node.Service(name).Providers()
	err = cluster.ErrNoProvider
	for _, i := range rand.Perm(len(providers)) {
		attempt := r.Clone(port.WithName(r.Context(), name))
		attempt.URL.Host = fmt.Sprintf("%s:%d", providers[i].Member.ID, providers[i].Port)
		if reply, err = b.transport.RoundTrip(attempt); !port.NotRun(err) || r.Body != nil {
			return reply, err // only a request without a body is repeated, after a failed dial
		}
	}
	if r.Body != nil {
		r.Body.Close()
	}
	return nil, err
}

func TestHTTP_BalancesEachRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, nil, "app", "a", "b", "c")
		servers := make(map[string]*http.Server)
		for _, name := range []string{"a", "b", "c"} {
			ln, err := c.Node(name).Listen(0, "web")
			if err != nil {
				t.Fatal(err)
			}
			servers[name] = newWebServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				fmt.Fprintf(w, "%s>%s", r.Context().Value(callerKey{}), name)
			}))
			go servers[name].Serve(ln)
			defer servers[name].Close()
		}
		c.Wait()
		n := c.Node("app")
		client := &http.Client{Transport: balanced{n, &http.Transport{DialContext: n.DialContext}}}
		expectAnswers(t, client, "app>a", "app>b", "app>c")
		if err := servers["b"].Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		expectAnswers(t, client, "app>a", "app>c")
	})
}

// A hundred requests miss one of three providers with a probability below 1e-17.
func expectAnswers(t *testing.T, client *http.Client, want ...string) {
	t.Helper()
	seen := make(map[string]bool)
	for range 100 {
		reply, err := client.Get("http://web/")
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(reply.Body)
		if err := errors.Join(err, reply.Body.Close()); err != nil {
			t.Fatal(err)
		}
		seen[string(body)] = true
	}
	if got := slices.Sorted(maps.Keys(seen)); !slices.Equal(got, want) {
		t.Errorf("the answers are %q, want %q", got, want)
	}
}
