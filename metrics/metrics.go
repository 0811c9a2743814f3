// Package metrics exports the measurements of a node of a private cluster to Prometheus:
//
//	http.Handle("/metrics", metrics.Handler(n))
//	return http.ListenAndServe("127.0.0.1:9090", nil)
//
// docs/reference/OPERATIONS.md has a table of the metrics; deploy/ has a dashboard and alert rules that use them.
//
// A program that serves HTTP mounts [Handler], and one that has a registry of its own registers
// [NewCollector]. Collecting reads counters that the node keeps in any case, and does not delay its calls.
//
// The metrics have no names or ids of members as labels, so that their number does not depend on the size
// of the cluster.
package metrics

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"kith/cluster"
	"kith/internal/buildinfo"
)

// Handler returns the metrics of a node in the text format of Prometheus, or in that of OpenMetrics if the
// request prefers it. It may be used before the node has started and after it was closed.
func Handler(n *cluster.Node) http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(NewCollector(n))
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{EnableOpenMetrics: true})
}

// NewCollector returns a collector for the registry of a program. If the program has several nodes, register
// each with a label of its own: see prometheus.WrapRegistererWith.
func NewCollector(n *cluster.Node) prometheus.Collector { return collector{n} }

type collector struct{ node *cluster.Node }

// Describe implements prometheus.Collector.
func (collector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range descs {
		out <- d
	}
}

// Collect implements prometheus.Collector.
func (c collector) Collect(out chan<- prometheus.Metric) {
	s, now := sink(out), c.node.Status()
	s.gauge(buildInfo, 1, buildinfo.Version())
	s.members(&now)
	s.fleet(&now.Fleet)
	s.problems(&now)
	s.gossip(&now)
	s.certificates(&now)
	s.sessions(&now)
	s.capacities(&now)
	s.ports(&now)
	s.udp(&now)
	s.services(&now)
	s.topics(&now)
	s.scripts(&now)
}

// descs has the description of every metric.
var descs []*prometheus.Desc

// describe is called with names without the prefix.
func describe(name, help string, labels ...string) *prometheus.Desc {
	d := prometheus.NewDesc("kith_"+name, help, labels, nil)
	descs = append(descs, d)
	return d
}

// A sink receives the metrics of one collection.
type sink chan<- prometheus.Metric

func (s sink) gauge(d *prometheus.Desc, value float64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
}

func (s sink) counter(d *prometheus.Desc, value uint64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(value), labels...)
}

func flag(is bool) float64 {
	if is {
		return 1
	}
	return 0
}

var buildInfo = describe("build_info", "Always 1, with the version of the Kith module in the program.", "version")
