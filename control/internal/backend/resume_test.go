package backend_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/control/internal/admin"
	"kith/control/internal/backend"
	"kith/control/internal/tunnel"
	"kith/dash"
	"kith/metrics"
	"kith/port"
)

func TestConnect_Outage(t *testing.T) {
	for name, test := range map[string]struct {
		key      string
		resume   *admin.Resumption
		survives int
	}{
		"a program":                  {`"resume_timeout": null`, nil, 0},
		"a program that opts in":     {`"resume_timeout": 600000`, nil, 1},
		"a command":                  {`"resume_timeout": 0`, &admin.Resumption{Timeout: admin.DefaultResumeTimeout}, 1},
		"a command that opts out":    {`"resume_timeout": 600000`, &admin.Resumption{}, 0},
		"a member that refuses this": {`"max_resume_timeout": 0`, &admin.Resumption{Timeout: admin.DefaultResumeTimeout}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			conf, err := cluster.FromJSON([]byte(`{"ca_cert_file": "ca", "cert_file": "crt", "key_file": "key", ` + test.key + "}"))
			if err != nil {
				t.Fatal(err)
			}
			synctest.Test(t, func(t *testing.T) {
				c := clustertest.Start(t, func(n *cluster.Node) {
					n.ResumeTimeout, n.MaxResumeTimeout = conf.Node().ResumeTimeout, conf.Node().MaxResumeTimeout
				}, "a", "b")
				conn := connectToEcho(t, c, test.resume)
				defer conn.Close()
				c.Network.Cut("a", "b")
				time.Sleep(30 * time.Second)
				checkCounts(t, c.Node("a"), admin.Connections{Waiting: test.survives})
				c.Network.Heal()
				_, _ = conn.Write([]byte("x")) // Read reports the error too
				if n, err := conn.Read(make([]byte, 1)); n != test.survives {
					t.Errorf("Read after the outage = %d, %v, want %d bytes", n, err, test.survives)
				}
				synctest.Wait()
				checkCounts(t, c.Node("a"), admin.Connections{Resumed: uint64(test.survives)})
			})
		})
	}
}

// connectToEcho returns a connection from a to b.
func connectToEcho(t *testing.T, c *clustertest.Cluster, resume *admin.Resumption) tunnel.Conn {
	t.Helper()
	ln, err := c.Node("b").Listen(7, "echo")
	if err != nil {
		t.Fatal(err)
	}
	go tunnel.Serve(t.Context(), ln, 1, func(_ context.Context, conn tunnel.Conn) {
		_, _ = io.Copy(conn, conn)
		conn.Close()
	})
	b := backend.New(c.Node("a"), nil, backend.Info{})
	defer b.Close()
	conn, err := b.Connect(t.Context(), admin.Target{Peer: "b", Port: 7, Resume: resume})
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

// checkCounts compares the status, the metrics and the dashboard of a node.
func checkCounts(t *testing.T, n *cluster.Node, want admin.Connections) {
	t.Helper()
	b := backend.New(n, nil, backend.Info{})
	defer b.Close()
	if got := *b.Status().Connections; got != want {
		t.Errorf("the status has %+v, want %+v", got, want)
	}
	page := &dash.Server{Node: n}
	defer page.Close()
	for text, h := range map[string]http.Handler{
		fmt.Sprintf("\nkith_connections_waiting %d\n", want.Waiting):                         metrics.Handler(n),
		fmt.Sprintf("\nkith_connections_resumed_total %d\n", want.Resumed):                   metrics.Handler(n),
		fmt.Sprintf(`"connections":{"waiting":%d,"resumed":%d}`, want.Waiting, want.Resumed): page.Handler(),
	} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest("GET", "http://localhost/api/v1/overview", nil))
		if !strings.Contains(w.Body.String(), text) {
			t.Errorf("%q is missing in\n%s", text, w.Body)
		}
	}
}

func TestConnect_ProviderFails(t *testing.T) {
	for timeout, want := range map[string]string{"": "another one offers the service", "1m": "not resumed in time"} {
		synctest.Test(t, func(t *testing.T) {
			c := clustertest.Start(t, func(n *cluster.Node) {
				if n.Name != "a" {
					_, _ = n.Listen(80, "web") // Connect fails without it
				}
			}, "a", "b", "c")
			b := backend.New(c.Node("a"), nil, backend.Info{})
			defer b.Close()
			resume, err := admin.ParseResumption(timeout)
			if err != nil {
				t.Fatal(err)
			}
			conn, err := b.Connect(t.Context(), admin.Target{Peer: "@web", Resume: &resume})
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			c.Network.Crash(conn.(*port.Conn).RemoteAddr().(port.Addr).Name)
			if _, err := conn.Read(make([]byte, 1)); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("resume_timeout %q: Read = %v, want %q", timeout, err, want)
			}
		})
	}
}
