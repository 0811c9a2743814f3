package metrics_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"kith/internal/proctest"
	"kith/internal/tier"
	"kith/metrics"
)

func TestPrometheus_ScrapesServices(t *testing.T) {
	tier.Integration(t)
	if _, err := exec.LookPath("prometheus"); err != nil {
		t.Skip("SKIP prometheus: no tool")
	}
	n := liveNode(t)
	target := httptest.NewServer(metrics.Handler(n))
	defer target.Close()
	address, exited := startPrometheus(t, target.Listener.Addr().String())
	for _, query := range []string{
		`kith_port_calls_total{kith_service="slow", port="80"} == 3`,
		`kith_service_calls_total{kith_service="slow", result="ok"} == 1`,
		`histogram_quantile(0.5, kith_service_call_duration_seconds_bucket{kith_service="slow"}) > 0.0005`,
		`rate(kith_service_calls_total{kith_service="gö \"ne\"", result="no_provider"}[1m]) > 0`,
		`ALERTS{alertname="KithNoProvider", kith_service="gö \"ne\""}`,
	} {
		for limit := time.After(2 * time.Minute); !hasResult(address, query); {
			n.Service(`gö "ne"`).Request(t.Context(), nil)
			select {
			case <-exited:
				t.Fatal("prometheus has exited")
			case <-limit:
				t.Fatalf("Prometheus has no result for %s", query)
			case <-time.After(200 * time.Millisecond):
			}
		}
	}
}

// startPrometheus scrapes a target, and evaluates the supplied rules.
func startPrometheus(t *testing.T, target string) (address string, exited <-chan struct{}) {
	rules, err := filepath.Abs(rulesFile)
	if err != nil {
		t.Fatal(err)
	}
	dir, address := t.TempDir(), proctest.Address(t)
	config := fmt.Sprintf("global: {scrape_interval: 1s, evaluation_interval: 1s}\nrule_files: [%q]\n"+
		"scrape_configs: [{job_name: kith, static_configs: [{targets: [%q]}]}]\n", rules, target)
	if err := os.WriteFile(filepath.Join(dir, "prometheus.yml"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data",
		"--web.listen-address="+address, "--log.level=warn")
	cmd.Dir, cmd.Stderr = dir, t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = cmd.Wait() // the end of the test kills it
	}()
	t.Cleanup(func() { <-done })
	return address, done
}

// hasResult is also false while Prometheus starts.
func hasResult(address, query string) bool {
	answer, err := http.PostForm("http://"+address+"/api/v1/query", url.Values{"query": {query}})
	if err != nil {
		return false
	}
	defer answer.Body.Close()
	var doc struct{ Data struct{ Result []any } }
	return json.NewDecoder(answer.Body).Decode(&doc) == nil && len(doc.Data.Result) > 0
}
