package metrics_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"kith/cert"
	"kith/cluster"
	"kith/internal/tier"
	"kith/metrics"
	"kith/p2p/p2ptest"
	"kith/port"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := &p2ptest.Network{Seed: 1, Delay: time.Millisecond}
		defer net.Close()
		start := func(name string) *cluster.Node {
			n := &cluster.Node{
				Transport: net.Transport(name), Signer: p2ptest.Key(name), Name: name, ListenAddr: name + ":38080",
				Seeds: []string{"a:38080"}, Logger: slog.New(slog.DiscardHandler),
			}
			if err := n.Start(); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { n.Close() })
			return n
		}
		a, b, c := start("a"), start("b"), start("c")
		if err := a.Handle(80, "slow", port.Request, port.HandlerFunc(sleepy)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		call(t, b, a, 80, "250ms", "1s", "fail")
		c.Close()
		time.Sleep(time.Second)
		text := scrape(t, a)
		for _, line := range []string{
			`kith_members{state="alive"} 2`,
			`kith_members{state="left"} 1`,
			`kith_full_members 2`,
			`kith_suspicions_total 0`,
			`kith_members_missing 0`,
			`kith_joined 1`,
			`kith_cut_off 0`,
			`kith_member_events_total{kind="joined"} 2`,
			`kith_member_events_total{kind="left"} 1`,
			`kith_peers 1`,
			`kith_capacity_used{capacity="peers"} 1`,
			`kith_capacity_limit{capacity="peers"} 4096`,
			`kith_port_calls_total{kith_service="slow",port="80"} 3`,
			`kith_port_errors_total{kith_service="slow",port="80"} 1`,
			`kith_port_timeouts_total{kith_service="slow",port="80"} 0`,
			`kith_port_refused_total{kith_service="slow",port="80",reason="busy"} 0`,
			`kith_port_call_duration_seconds_bucket{kith_service="slow",port="80",le="6.4e-05"} 1`,
			`kith_port_call_duration_seconds_bucket{kith_service="slow",port="80",le="0.262144"} 2`,
			`kith_port_call_duration_seconds_bucket{kith_service="slow",port="80",le="33.554432"} 3`, // for long polls
			`kith_port_call_duration_seconds_bucket{kith_service="slow",port="80",le="268.435456"} 3`,
			`kith_port_call_duration_seconds_bucket{kith_service="slow",port="80",le="+Inf"} 3`,
			`kith_port_call_duration_seconds_sum{kith_service="slow",port="80"} 1.25`,
			`kith_port_call_duration_seconds_count{kith_service="slow",port="80"} 3`,
			`kith_script_restarts_total{reason="memory"} 0`,
		} {
			if !strings.Contains(text, line+"\n") {
				t.Errorf("the metrics do not have the line %s", line)
			}
		}
		if strings.Contains(text, string(cluster.ProblemNoListener)) {
			t.Error("a missing listener has a series, for which alert rules would fire")
		}
		if t.Failed() {
			t.Log(text)
		}
	})
}

// sleepy sleeps as long as the request says, or fails.
func sleepy(_ context.Context, m *port.Message) ([]byte, error) {
	d, err := time.ParseDuration(string(m.Data))
	if err != nil {
		return nil, errors.New("no duration")
	}
	time.Sleep(d)
	return nil, nil
}

// call sends requests, of which those with the text "fail" have to fail.
func call(t *testing.T, from, to *cluster.Node, number uint16, requests ...string) {
	t.Helper()
	c, err := from.Connect(t.Context(), to.ID(), number)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, data := range requests {
		if _, err := c.Request(t.Context(), []byte(data)); (err != nil) != (data == "fail") {
			t.Errorf("Request(%q) = %v", data, err)
		}
	}
}

func scrape(t *testing.T, n *cluster.Node) string {
	t.Helper()
	answer := httptest.NewRecorder()
	metrics.Handler(n).ServeHTTP(answer, httptest.NewRequest("GET", "/metrics", nil))
	if answer.Code != 200 {
		t.Errorf("GET /metrics = %d %s", answer.Code, answer.Body)
	}
	return answer.Body.String()
}

// A pedantic registry checks every metric against its description.
func TestCollector_BeforeStartAndAfterClose(t *testing.T) {
	n := new(cluster.Node)
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(metrics.NewCollector(n))
	for range 2 {
		if _, err := registry.Gather(); err != nil {
			t.Errorf("Gather() = %v", err)
		}
		n.Close()
	}
}

// live returns the metrics of a node that has certificates, a port, a topic, and a call from another member.
func live(t *testing.T) string { return scrape(t, liveNode(t)) }

func liveNode(t *testing.T) *cluster.Node {
	t.Helper()
	dir := cert.Dir{Path: t.TempDir()}
	if _, err := dir.CreateCA(cert.CAOptions{}); err != nil {
		t.Fatal(err)
	}
	var nodes []*cluster.Node
	for _, name := range []string{"a", "b"} {
		if _, err := dir.Issue(cert.NodeOptions{Name: name}); err != nil {
			t.Fatal(err)
		}
		n := &cluster.Node{
			CA: dir.CAPath(), Cert: dir.CertPath(name), Key: dir.KeyPath(name), ListenAddr: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
		}
		if len(nodes) > 0 {
			n.Seeds = []string{nodes[0].Addr().String()}
		}
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { n.Close() })
		nodes = append(nodes, n)
	}
	if err := nodes[0].Handle(80, "slow", port.Request, port.HandlerFunc(sleepy)); err != nil {
		t.Fatal(err)
	}
	if _, err := nodes[1].WaitMembers(t.Context(), 2); err != nil {
		t.Fatal(err)
	}
	call(t, nodes[1], nodes[0], 80, "1ms", "fail")
	if _, err := nodes[0].Service("slow").Request(t.Context(), []byte("1ms")); err != nil {
		t.Fatal(err)
	}
	if err := nodes[0].Topics().Publish(t.Context(), "t", nil); err != nil {
		t.Fatal(err)
	}
	return nodes[0]
}

func promtool(t *testing.T, input string, args ...string) {
	t.Helper()
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("SKIP promtool: no tool")
	}
	tool := exec.Command("promtool", args...)
	tool.Stdin = strings.NewReader(input)
	if out, err := tool.CombinedOutput(); err != nil || strings.Contains(string(out), "FAILED") {
		t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

func TestMetrics_PromtoolAcceptsThem(t *testing.T) {
	tier.Integration(t)
	text := live(t)
	for _, line := range []string{
		`kith_certificate_expiry_timestamp_seconds{whose="first"} `,
		`kith_certificate_expiry_timestamp_seconds{whose="self"} `,
		`kith_crl_number 0`,
		`kith_revocation_problems 0`,
		`kith_peer_bytes_total{carrier="tcp",direction="in"} `,
	} {
		if !strings.Contains(text, "\n"+line) {
			t.Errorf("the metrics do not have the line %s", line)
		}
	}
	promtool(t, text, "check", "metrics")
	if t.Failed() {
		t.Log(text)
	}
}
