package cluster_test

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"kith/internal/tier"
	"kith/metrics"
)

const scrapeInterval = 30 * time.Second

// A recording has what Prometheus would have scraped from all members, and the alerts to expect, for promtool.
type recording struct {
	w       *joinWorld
	began   time.Time
	scrapes int
	series  map[string]map[int]float64
	checks  []map[string]any
}

func (r *recording) add(instance int, name string, value float64) {
	name, labels, _ := strings.Cut(strings.TrimSuffix(name, "}"), "{")
	if strings.HasSuffix(name, "_timestamp_seconds") { // promtool begins in 1970
		value -= float64(r.began.Unix())
	}
	key := fmt.Sprintf(`%s{job="kith",instance="%d",%s}`, name, instance, labels)
	if r.series[key] == nil {
		r.series[key] = make(map[int]float64)
	}
	r.series[key][r.scrapes] = value
}

func (r *recording) scrape(instance int, h *joinHost) {
	if h.Err() != nil {
		r.add(instance, "up", 0)
		return
	}
	r.add(instance, "up", 1)
	answer := httptest.NewRecorder()
	metrics.Handler(h.Node).ServeHTTP(answer, httptest.NewRequest("GET", "/metrics", nil))
	for line := range strings.Lines(answer.Body.String()) {
		if i := strings.LastIndexByte(line, ' '); strings.HasPrefix(line, "kith_") {
			value, err := strconv.ParseFloat(strings.TrimSpace(line[i:]), 64)
			if err != nil {
				r.w.t.Fatal(err)
			}
			r.add(instance, line[:i], value)
		}
	}
}

// expect records for a time, in which the given alerts must fire. Without any, none may.
func (r *recording) expect(d time.Duration, alerts ...string) {
	for range d / scrapeInterval {
		r.scrapes++
		time.Sleep(time.Until(r.began.Add(time.Duration(r.scrapes) * scrapeInterval)))
		for i, h := range r.w.hosts {
			r.scrape(i, h)
		}
	}
	samples, pattern := []map[string]any{}, ".*"
	for _, name := range alerts {
		samples = append(samples, map[string]any{"labels": fmt.Sprintf("{alertname=%q}", name), "value": 1})
		pattern = strings.Join(alerts, "|")
	}
	r.checks = append(r.checks, map[string]any{
		"expr":        fmt.Sprintf(`max by (alertname) (max_over_time(ALERTS{alertstate="firing",alertname=~%q}[%v]))`, pattern, d-time.Second),
		"eval_time":   (time.Duration(r.scrapes) * scrapeInterval).String(),
		"exp_samples": samples,
	})
}

func (r *recording) input() (all []map[string]string) {
	for key, values := range r.series {
		var texts []string
		for i := range r.scrapes + 1 {
			text := "stale"
			if v, ok := values[i]; ok {
				text = strconv.FormatFloat(v, 'f', -1, 64)
			}
			texts = append(texts, text)
		}
		all = append(all, map[string]string{"series": key, "values": strings.Join(texts, " ")})
	}
	return all
}

func TestAlerts_WithTheMetricsOfAFleet(t *testing.T) {
	tier.Integration(t)
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("SKIP promtool: no tool")
	}
	var r *recording
	withSigner(t, func(t *testing.T, w *joinWorld) {
		r = &recording{w: w, began: time.Now(), series: make(map[string]map[int]float64)}
		token := w.ephemeralToken(15 * time.Minute)
		db := w.member("db", 0).start()
		a, b := w.provider(token), w.provider(token)
		r.expect(time.Minute)
		a.kill()
		r.expect(16 * time.Minute) // with a renewal
		b.kill()
		r.expect(4*time.Minute, "KithMemberMissing")
		c := w.provider(token)
		r.expect(time.Minute)
		w.pub.stop()
		r.expect(13*time.Minute+30*time.Second, "KithEnrolmentAtRisk", "KithCertificateExpiresSoon", "KithCertificateExpires")
		c.kill()
		db.kill()
		r.expect(3*time.Minute, "KithClusterDown")
	})
	rules, err := filepath.Abs("../deploy/prometheus/kith.rules.yml")
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(map[string]any{
		"rule_files": []string{rules}, "evaluation_interval": scrapeInterval.String(),
		"tests": []any{map[string]any{"interval": scrapeInterval.String(), "input_series": r.input(), "promql_expr_test": r.checks}},
	})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "test.yml")
	putFile(t, file, text)
	if out, err := exec.Command("promtool", "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
}
