//go:build linux

package main

import (
	"cmp"
	"slices"
	"time"

	"kith/bench/report"
)

const (
	ms = time.Millisecond

	requestSize = 64
	messageSize = 64 << 10
	replySize   = 10 << 20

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
	fetched // a small request with a reply of replySize
)

// A benchCase sets one of callers, burst, rate and overload.
type benchCase struct {
	name    string
	kind    kind
	handler handler
	nodes   int // in the client process, each with its own connection; 0 means 1

	roundTrip        time.Duration // of the long link
	earlierRoundTrip time.Duration // during the history of a used system; 0 means the same

	size    int  // of a request and its reply; 0 means requestSize
	replies int  // to each request on a stream of gRPC stubs; 0 means a unary call
	traced  bool // with otelgrpc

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

var groups = slices.Concat(comparisons, []group{
	usedGroup("kith", compared(report.ServiceEcho), compared(report.ServiceBurst), compared(report.ServiceSlow)),
	usedGroup("kithgrpc", compared(report.Stubs+"unary/64B/64")),
	usedGroup("kith", compared(report.FarOneWay), compared(report.FarTopic), compared(report.FarConn)),
	usedGroup("kith", benchCase{
		name: report.FarReply, kind: fetched, earlierRoundTrip: 2 * ms, roundTrip: 100 * ms,
		callers: 1, warm: 1500 * ms, time: 6000 * ms,
	}),
})

// comparisons are the groups with other systems.
var comparisons = []group{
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
	stubGroup([]string{"kithgrpc", "grpc-go", "kith"}, benchCase{name: "unary/64B/64", callers: 64}),
	stubGroup([]string{"kithgrpc", "grpc-go"},
		benchCase{name: "traced/64B/64", callers: 64, traced: true},
		benchCase{name: "unary/64B/1", callers: 1},
		benchCase{name: "traced/64B/1", callers: 1, traced: true},
		benchCase{name: "unary/1KiB/64", callers: 64, size: 1 << 10},
		benchCase{name: "unary/1KiB/1", callers: 1, size: 1 << 10},
		benchCase{name: "unary/64KiB/64", callers: 64, size: 64 << 10},
		benchCase{name: "unary/64KiB/1", callers: 1, size: 64 << 10},
		benchCase{name: "burst/8", burst: 8, handler: handler{sleep: 5 * ms}},
		benchCase{name: "slow", callers: 1000, handler: handler{sleep: 100 * ms}},
	),
	stubGroup([]string{"kithgrpc", "grpc-go"},
		benchCase{name: "pingpong/64B", callers: 1, replies: 1},
		benchCase{name: "download/64B", callers: 1, replies: 2000},
		benchCase{name: "download/1KiB", callers: 1, replies: 1000, size: 1 << 10},
		benchCase{name: "download/64KiB", callers: 1, replies: 50, size: 64 << 10},
	),
}

// usedGroup compares fresh nodes with nodes that have a history.
func usedGroup(system string, cases ...benchCase) group {
	for i := range cases {
		cases[i].name = report.Used + cases[i].name
	}
	return group{3, []string{system, system + report.UsedSystem}, cases}
}

func stubGroup(systems []string, cases ...benchCase) group {
	for i := range cases {
		c := &cases[i]
		c.name = report.Stubs + c.name
		c.warm, c.time = 250*ms, 600*ms
	}
	return group{5, systems, cases}
}

func farGroup(name string, k kind, other string) group {
	return group{3, []string{"kith", other}, []benchCase{{name: name, kind: k, roundTrip: 50 * ms, callers: 1, warm: 1500 * ms, time: 1500 * ms}}}
}

// overloadCases measure the steady state, after 20 deadlines as in package loadsim. At 1.2 times the capacity, the wait
// in an unbounded queue needs five or six to reach the deadline, and Kith then needs up to two to infer its limit.
func overloadCases() (all []benchCase) {
	handlers := map[string]handler{
		"pool": {pool: make(chan struct{}, 20), sleep: 20 * ms},
		"cpu":  {steps: 2_500_000},
	}
	for _, o := range report.Overloads() {
		all = append(all, benchCase{name: o.Case(), overload: o.Factor, handler: handlers[o.Bottleneck], warm: 20 * overloadDeadline, time: 3000 * ms})
	}
	return all
}

func caseNamed(name string) benchCase { return findCase(groups, name) }

func compared(name string) benchCase { return findCase(comparisons, name) }

func findCase(groups []group, name string) benchCase {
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

// sendsBulk reports whether the client sends data that gets no reply.
func (c benchCase) sendsBulk() bool { return c.kind != requests && c.kind != fetched }

func (c benchCase) clients() int { return max(1, c.nodes) }

func (c *benchCase) request() []byte {
	size := cmp.Or(c.size, requestSize)
	return payload[:size:size]
}
