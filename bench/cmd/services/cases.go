//go:build linux

package main

import (
	"time"

	"kith/bench/report"
)

const (
	ms = time.Millisecond

	requestSize = 64
	messageSize = 64 << 10
	roundTrip   = 50 * ms

	patience         = 20 * time.Second // the deadline of everything that should succeed
	overloadDeadline = 500 * ms
	problemWait      = 12 * time.Second // a little more than the target
)

// A kind is a way to send data. Requests use loopback, and the other kinds the long link.
type kind int

const (
	requests kind = iota
	oneWay
	published
	streamed
)

// A benchCase sets one of callers, burst, rate and overload.
type benchCase struct {
	name    string
	kind    kind
	handler handler
	nodes   int // in the client process, each with its own connection; 0 means 1

	callers  int     // each makes one call after the other
	burst    int     // calls that begin together
	rate     float64 // random arrivals per second
	overload float64 // the same, as a multiple of the handler's capacity

	warm, time time.Duration
}

// A group has cases that share their rounds. Those whose results vary most have most rounds.
type group struct {
	rounds  int
	systems []string
	cases   []benchCase
}

var groups = []group{
	{5, []string{"kith", "arpc", "grpc"}, []benchCase{
		{name: report.ServiceBurst, burst: 8, handler: handler{sleep: ms}, warm: 100 * ms, time: 400 * ms},
		{name: report.ServiceSlow, callers: 1000, handler: handler{sleep: 200 * ms}, warm: 400 * ms, time: 800 * ms},
		{name: report.ServiceEcho, callers: 64, warm: 200 * ms, time: 700 * ms},
		{name: report.ServiceRate, rate: 1000, warm: 300 * ms, time: 1200 * ms},
	}},
	{3, []string{"kith", "arpc", "grpc"}, []benchCase{
		// In its first ten seconds, a member is still finding out how the others can reach it.
		{name: report.ServiceNodes, callers: 32, nodes: 32, warm: 11 * time.Second, time: 2000 * ms},
	}},
	farGroup(report.FarOneWay, oneWay, "grpc"),
	farGroup(report.FarTopic, published, "nats"),
	farGroup(report.FarConn, streamed, "tls"),
	{1, []string{"kith", "grpc"}, overloadCases()},
}

func farGroup(name string, k kind, other string) group {
	return group{3, []string{"kith", other}, []benchCase{{name: name, kind: k, callers: 1, warm: 1500 * ms, time: 1500 * ms}}}
}

// overloadCases warm up for six deadlines, because at 1.2 times the capacity, the wait in an unbounded queue
// needs five to reach the deadline.
func overloadCases() (all []benchCase) {
	handlers := map[string]handler{
		"pool": {pool: make(chan struct{}, 20), sleep: 20 * ms},
		"cpu":  {steps: 2_500_000},
	}
	for _, o := range report.Overloads() {
		all = append(all, benchCase{name: o.Case(), overload: o.Factor, handler: handlers[o.Bottleneck], warm: 6 * overloadDeadline, time: 2000 * ms})
	}
	return all
}

func caseNamed(name string) benchCase {
	for _, g := range groups {
		for _, c := range g.cases {
			if c.name == name {
				return c
			}
		}
	}
	panic("unknown case " + name)
}

func (c benchCase) far() bool { return c.kind != requests }

func (c benchCase) clients() int { return max(1, c.nodes) }
