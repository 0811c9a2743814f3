//go:build linux

package main

import (
	"slices"
	"strings"
	"time"

	"kith/bench/load"
	"kith/bench/report"
	"kith/internal/netlab"
)

// A benchCase is a link, and what is measured on it.
type benchCase struct {
	name  string
	link  netlab.Conditions // zero means a plain cable
	alone bool              // it needs the CPUs, so the systems run one after the other
	only  []string          // the systems; nil means all but kithProxy and kithBBR
	run   func(*lab)
}

func (c benchCase) measures(system string) bool {
	if c.only == nil {
		return system != kithProxy && system != kithBBR
	}
	return slices.Contains(c.only, system)
}

func (c benchCase) congestion() string {
	if strings.HasPrefix(c.name, report.BBR) {
		return "bbr"
	}
	return "cubic"
}

// withBBR adds a copy of each named case in which BBR is the default of all machines. That does not affect QUIC.
func withBBR(all []benchCase, names ...string) []benchCase {
	for _, c := range all {
		if slices.Contains(names, c.name) {
			c.name = report.BBR + c.name
			c.only = append(slices.Clone(overTCP), "kith relay")
			all = append(all, c)
		}
	}
	return all
}

// The figures, which are also the titles of their tables.
const (
	figRate    = "Mbit/s of the uploads"
	figKey     = "Echo of a key beside the uploads: median in ms"
	figSlowKey = "Echo of a key beside the uploads: 95th percentile in ms"
	figTrips   = "Round trips for a request on a new connection"
	figOpen    = "Seconds until an open connection continues"
	figCPU     = "CPU seconds of the tunnel for each GB"

	figCubicShare = "Percent of the link that an upload with Cubic keeps"
	figDownload   = "MB/s of the download"
	figFetch      = "Seconds for the download"
	figRequests   = "Requests per second"
	figRequestCPU = "CPU microseconds of the tunnel for each request"
)

var figures = []string{figRate, figCubicShare, figKey, figSlowKey, figTrips, figOpen, figCPU, figDownload, figFetch, figRequests, figRequestCPU}

// metrics has the names of the figures in a report.
var metrics = map[string]load.Metric{
	figRate: report.Upload, figKey: report.Key50, figSlowKey: report.Key95,
	figTrips: report.RoundTrips, figOpen: report.Recovery, figCPU: report.TunnelCPU,
	figCubicShare: report.CubicShare,
	figDownload:   load.Bulk, figFetch: report.Download, figRequests: load.Rate, figRequestCPU: load.CPU,
}

const ms = time.Millisecond

func link(mbit float64, roundTrip, queue time.Duration, loss float64) netlab.Conditions {
	return netlab.Conditions{Mbit: mbit, Delay: roundTrip / 2, Queue: queue, Loss: loss}
}

func farLossy(percent float64) netlab.Conditions { return link(100, 100*ms, 100*ms, percent) }

var (
	home  = link(20, 40*ms, 50*ms, 0)
	bloat = link(20, 40*ms, 300*ms, 0)
	fast  = link(100, 50*ms, 100*ms, 0)
	far   = link(100, 100*ms, 100*ms, 0)

	bothAlgorithms = []string{"kith tcp", kithBBR}
	forwards       = []string{"ssh", "kith tcp"}
	withRelay      = []string{"ssh", "kith tcp", "kith relay"}
	carriers       = []string{"tcp", "ssh", "kith tcp", "kith quic", "kith relay"}
	withVPN        = []string{"nebula", "kith tcp", kithBBR, "kith quic"}
	overTCP        = []string{"tcp", "ssh", "nebula", "kith tcp"}
	withProxy      = []string{"ssh", "kith tcp", kithProxy}
)

// report/benchmarks.md.tmpl and report/words.go describe the cases.
var cases = withBBR([]benchCase{
	{name: "home", link: home, run: uploads(1, 8*time.Second)},
	{name: "loss", link: link(20, 40*ms, 50*ms, 2), run: uploads(1, 12*time.Second)},
	{name: "long", link: link(200, 100*ms, 100*ms, 0), alone: true, run: uploads(1, 3*time.Second)},
	{name: "bloat", link: bloat, run: typing(1, 10*time.Second)},
	{name: "lossy", link: link(20, 40*ms, 300*ms, 1), run: typing(1, 10*time.Second)},
	{name: "drop", link: link(30, 40*ms, 100*ms, 0), run: func(l *lab) {
		time.AfterFunc(warmUp, func() { l.link.Set(link(2, 40*ms, 100*ms, 0)) })
		typing(1, 10*time.Second)(l)
	}},
	{name: "slow", link: link(1, 40*ms, 2000*ms, 0), run: typing(4, 20*time.Second)},
	{name: "share/home", link: home, only: bothAlgorithms, run: besideCubic(home, 20*time.Second)},
	{name: "share/bloat", link: bloat, only: bothAlgorithms, run: besideCubic(bloat, 20*time.Second)},
	{name: "64B", link: far, run: requests(64, 2*far.Delay)},
	{name: "1MiB", link: far, run: requests(1<<20, 2*far.Delay)},
	{name: "outage", link: home, run: survive(func(l *lab) {
		l.link.Set(netlab.Conditions{Loss: 100})
		time.Sleep(15 * time.Second)
		l.link.Set(home)
	})},
	{name: "move", link: home, run: survive((*lab).move)},
	{name: "cable", alone: true, run: cost},
	{name: "download/new", link: fast, alone: true, only: carriers, run: afterInterruptions(0, fast)},
	{name: "download/interrupted", link: fast, alone: true, only: carriers, run: afterInterruptions(2, fast)},
	{name: "homes", link: fast, only: []string{"nebula", "kith quic"}, run: afterInterruptions(2, fast)},
	{name: "far/0.1/1", link: farLossy(0.1), only: withVPN, run: uploads(1, 12*time.Second)},
	{name: "far/1/1", link: farLossy(1), only: withVPN, run: uploads(1, 12*time.Second)},
	{name: "far/1/6", link: farLossy(1), only: withVPN, run: uploads(6, 12*time.Second)},
	{name: report.BBR + "far/1/1", link: farLossy(1), alone: true, only: overTCP, run: uploads(1, 6*time.Second)},
	{name: report.BBR + "far/1/6", link: farLossy(1), alone: true, only: overTCP, run: uploads(6, 6*time.Second)},
	{name: "proxy/10", alone: true, only: []string{kithProxy}, run: amongMembers(10)},
	{name: "proxy/1000", alone: true, only: []string{kithProxy}, run: amongMembers(1000)},
	{name: "pool/50", link: link(200, 50*ms, 100*ms, 0), alone: true, only: withRelay, run: besidePool},
	{name: "pool/100", link: link(200, 100*ms, 100*ms, 0), alone: true, only: withRelay, run: besidePool},
	{name: "wrk/1KiB", alone: true, only: withProxy, run: wrk(1<<10, "")},
	{name: "wrk/100KiB", alone: true, only: withProxy, run: wrk(100<<10, "")},
	{name: "wrk/close", alone: true, only: withProxy, run: wrk(1<<10, "-H 'Connection: close'")},
	{name: "redis/1", alone: true, only: forwards, run: redis(1, 8000)},
	{name: "redis/50", alone: true, only: forwards, run: redis(50, 30000)},
}, "loss", "bloat", "lossy", "drop", "slow", "download/new", "download/interrupted")
