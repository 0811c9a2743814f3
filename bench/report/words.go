package report

import (
	"cmp"
	"regexp"
	"strings"

	"kith/bench/load"
	"kith/bench/members"
	"kith/bench/weight"
)

// This file translates the names of cases, systems and metrics into the words of the pages.

// subjects has the subject of a case, by the first part of its name.
var subjects = map[string]string{
	"echo": "Requests", "2p": "Requests", "mixed": "Requests", "conn": "Connections",
	"oneway": "One-way messages", "datagram": "Datagrams", "topic": "Topics",
	"rlpx": "Open networks", "rlp": "Open networks", "discv4": "Open networks", "discv5": "Open networks",
	"members": "Members", "idle": "Idle cost", "settled": "Idle cost", "start": "Overload", "link": "Emulated links",
	"service": "Services", "far": "Services", "overload": "Services", "stubs": "gRPC stubs", "used": "Used nodes",
	"script": "Scripts", "node": "JavaScript", weight.Case: "Program sizes", "mesh": "Dialling by ID",
	"fleet": "Light members", "deliveries": "Topics", "header": "Headers",
}

func subject(name string) string {
	first, _, _ := strings.Cut(name, "/")
	return cmp.Or(subjects[first], first)
}

// caseWords describes cases within their subject. The first pattern that matches applies.
var caseWords = [][2]string{
	{NodeJS, "requests, 64 at a time"},
	{NodeBatches, "send, 1,000 at a time"},
	{NodeAwaited, "send, each awaited"},
	{`node/service/64B/1000`, "send to a service, 1,000 at a time"},
	{`node/service/64B/1`, "send to a service, each awaited"},
	{`node/publish/64B/1000`, "publish, 1,000 at a time"},
	{`node/publish/64B/1`, "publish, each awaited"},
	{`node/echo/64B/1`, "requests, one at a time"},
	{NodeSendBursts, "send, in bursts"},
	{NodeUnreliableBursts, "unreliable, in bursts"},
	{NodePublishBursts, "publish, in bursts"},
	{`node/send/64B/single`, "send, one every 2 ms"},
	{`node/unreliable/64B/single`, "unreliable, one every 2 ms"},
	{NodePublishSingle, "publish, one every 2 ms"},
	{`cp/touched/(\w+)`, "$1 of 25 touched files"},
	{`cp/extended/(\w+)`, "$1 of a file that has grown by 1 MB"},
	{`(?:script/|rlpx/)?echo/(\w+)/1`, "$1, one caller"},
	{`(?:script/)?echo/(\w+)/(\d+)`, "$1, $2 callers"},
	{`2p/echo/(\w+)/1`, "$1, one caller, two processes"},
	{`2p/echo/(\w+)/(\d+)`, "$1, $2 callers, two processes"},
	{`(?:conn/)?mixed/(\w+)`, "$1 beside bulk data"},
	{HeaderCase, "64B, 64 callers, with a traceparent"},
	{ServiceBurst, "8 simultaneous calls, handler of 1 ms"},
	{ServiceSlow, "1,000 callers, handler of 200 ms"},
	{ServiceEcho, "64 callers, echo"},
	{ServiceRate, "1,000 calls per second, echo"},
	{ServiceNodes, "32 calling nodes, echo"},
	{FarOneWay, "one-way messages, 50 ms round trip"},
	{FarTopic, "a topic, 50 ms round trip"},
	{FarConn, "a connection, 50 ms round trip"},
	{FarReply, "replies of 10MiB, 100 ms round trip"},
	{`stubs/unary/(\w+)/1`, "$1, one caller"},
	{`stubs/unary/(\w+)/(\d+)`, "$1, $2 callers"},
	{`stubs/traced/(\w+)/1`, "$1, one caller, with otelgrpc"},
	{`stubs/traced/(\w+)/(\d+)`, "$1, $2 callers, with otelgrpc"},
	{`stubs/burst/(\d+)`, "$1 simultaneous calls, handler of 5 ms"},
	{`stubs/slow`, "1,000 callers, handler of 100 ms"},
	{`stubs/pingpong/(\w+)`, "stream, ping-pong with $1"},
	{`stubs/download/(\w+)`, "stream, download in messages of $1"},
	{`overload/pool/(.+)`, "$1 times the capacity of a pool"},
	{`overload/cpu/(.+)`, "$1 times the capacity of the CPU"},
	{`conn/bulk/1`, "bulk data on one connection"},
	{`conn/bulk/(\d+)`, "bulk data on $1 connections"},
	{`conn/echo/(\w+)`, "echo of $1"},
	{`(?:conn|rlpx)/idle`, "idle connection"},
	{`(?:rlpx/)?oneway/(\w+)`, "messages of $1"},
	{`rlpx/decoded/(\w+)`, "messages of $1, encoded and decoded as RLP"},
	{`datagram/(\w+)/blast`, "$1, sent as fast as possible"},
	{`datagram/(\w+)/flight(\d+)`, "$1, at most $2 in flight"},
	{`rlpx/handshake`, "RLPx handshake"},
	{`rlp/header/(\w+)`, "RLP: $1 a header"},
	{`rlp/neighbours/(\w+)`, "RLP: $1 a list of nodes"},
	{`(discv\d)/(\w+)/(encode|decode)`, "$1: $3 a $2 packet"},
	{`discv5/handshake`, "discv5: handshake"},
	{`discv5/table/get`, "routing table: look up a node"},
	{`discv5/table/hear`, "routing table: update a node"},
	{`(?:members|idle)/(\d+)`, "$1 members"},
	{`members/(\d+)/loss(\d+)`, "$1 members, $2 % loss"},
	{Settled, "20 nodes of an open network, after two minutes"},
	{StartAtOnce, "100 members start at once"},
	{StartInTurn, "100 members start " + StartGap + " s apart"},
	{`topic/(\w+)x1/1`, "single messages of $1, one subscriber"},
	{`topic/(\w+)x1/(\d+)`, "single messages of $1, $2 subscribers"},
	{`topic/(\w+)x(\d+)/1`, "bursts of $2 × $1, one subscriber"},
	{`topic/(\w+)x(\d+)/(\d+)`, "bursts of $2 × $1, $3 subscribers"},
	{`topic/spread/loss0`, "no loss"},
	{`topic/spread/loss(\d+)`, "$1 % loss"},
	{`topic/spread/crash`, "a tenth of the nodes crash"},
	{`topic/spread/partition`, "a tenth are isolated for 15 s"},
	{`topic/spread/all`, "all nodes publish in turn"},
	{`script/vm`, "start of a VM"},
	{`link/home`, "home link"},
	{`link/loss`, "home link, 2 % loss"},
	{`link/homes`, "between two homes, after two interruptions"},
	{`link/far/([\d.]+)/1`, "100 ms, $1 % loss"},
	{`link/far/([\d.]+)/(\d+)`, "100 ms, $1 % loss, $2 connections"},
	{`link/proxy/(\d+)`, "a connection among $1 members"},
	{Deliveries + `(\d+)`, "a delivery among $1 subscriptions"},
	{`link/share/home`, "home link, beside Cubic"},
	{`link/share/bloat`, "long queue, beside Cubic"},
	{`link/long`, "long distance"},
	{`link/bloat`, "long queue"},
	{`link/lossy`, "long queue, 1 % loss"},
	{`link/drop`, "falling bandwidth"},
	{`link/slow`, "slow link"},
	{`link/(\d+\w+)`, "request of $1"},
	{`link/outage`, "outage of 15 s"},
	{`link/move`, "change of address"},
	{`link/download/new`, "new session"},
	{`link/download/interrupted`, "after two interruptions"},
	{`link/pool/(\d+)`, "download beside 20 idle connections, $1 ms round trip"},
	{`link/wrk/close`, "wrk, 1KiB, a connection for each request"},
	{`link/wrk/(\w+)`, "wrk, $1, keep-alive"},
	{`link/redis/1`, "redis-benchmark, one client"},
	{`link/redis/(\d+)`, "redis-benchmark, $1 clients"},
	{`link/cable`, "no emulation"},
	{MeshRequest + "tcp", "request of 64B over TCP"},
	{MeshRequest + "quic", "request of 64B over QUIC"},
	{MeshBulk + "tcp", "bulk data over TCP"},
	{MeshBulk + "quic", "bulk data over QUIC"},
	{MeshFirst + "near", "two homes, no delay"},
	{MeshFirst + "far", "two homes, 40 ms round trip"},
	{MeshSize, "stripped application"},
	{FleetIdle + `(\d+)`, "$1 idle devices"},
	{FleetRestart + `(\d+)`, "restart with $1 devices"},
	{weight.Case, "stripped binary"},
}

var (
	casePatterns = compileCaseWords()
	byteSize     = regexp.MustCompile(`(\d)(B|KiB|MiB)\b`)
)

func compileCaseWords() (all []*regexp.Regexp) {
	for _, w := range caseWords {
		all = append(all, regexp.MustCompile("^(?:"+Used+")?"+w[0]+"$"))
	}
	return all
}

// describeCase returns the name itself if caseWords lacks the case.
func describeCase(name string) string {
	if rest, ok := strings.CutPrefix(name, Link+BBR); ok {
		return describeCase(Link+rest) + ", BBR"
	}
	for i, p := range casePatterns {
		if p.MatchString(name) {
			return byteSize.ReplaceAllString(p.ReplaceAllString(name, caseWords[i][1]), "$1 $2")
		}
	}
	return name
}

// systemWords has the systems whose names need a translation.
var systemWords = map[string]string{
	"kith": "Kith", "kith gossip": "Kith", "kith rlpx": "Kith (open network)", "kith open": "Kith (open network)",
	"kith cluster": "Kith (cluster)", "kith reuse": "Kith reusing memory", "kith resume": "Kith with resumption",
	"kith tcp": "Kith over TCP", "kith bbr": "Kith with the key bbr", "kith quic": "Kith over QUIC", "kith relay": "Kith through a relay",
	"kith used": "Kith after use", "kithgrpc used": "kithgrpc after use",
	"kith-run": "kith run",
	"kith go":  "Go handler", "kith js": "async JavaScript handler", "kith js plain": "plain JavaScript handler",
	"binding": "JavaScript engine alone", "host": "engine with the global objects",
	"grpc": "gRPC", "nats": "NATS", "quic": "quic-go", "quic mux": "quic-go, one stream", Libp2pReuse: "libp2p, one stream",
	"tls": "bare TLS", "tls mux": "frames on TLS", "tcp": "plain TCP", "ssh": "ssh -L", "nebula": "Nebula",
	"kith to geth": "Kith to geth",
	"geth cgo":     "geth with cgo", "kith/cluster nosecp256k1": "kith/cluster without secp256k1", "cmd/kith": "the kith command",
}

func describeSystem(name string) string { return cmp.Or(systemWords[name], name) }

// metricWords has the heading of each metric that a page shows.
var metricWords = map[load.Metric]string{
	load.Rate:       "rate per second",
	load.CPU:        "CPU time (µs)",
	load.Allocs:     "allocations",
	load.P50:        "median latency (µs)",
	load.P99:        "99th percentile of latency (µs)",
	load.IdleP50:    "median latency without bulk data (µs)",
	load.IdleP99:    "99th percentile without bulk data (µs)",
	load.Bulk:       "throughput (MB/s)",
	load.Loss:       "lost (%)",
	load.Memory:     "memory (bytes)",
	load.Engine:     "memory of the engine (bytes)",
	load.Heap:       "heap (bytes)",
	load.Stack:      "stacks (bytes)",
	load.Goroutines: "goroutines",
	load.Delivered:  "delivered (%)",
	load.Disorder:   "out of order (%)",
	load.Copies:     "copies per delivery",
	load.Sent:       "bytes per delivery",
	load.Delay50:    "median latency (ms)",
	load.Delay99:    "99th percentile of latency (ms)",

	members.JoinHalf: "half know of a join (s)",
	members.JoinAll:  "all know of a join (s)",
	members.Death:    "all know of a crash (s)",
	members.Line:     "all know of 200 joins in turn (s)",
	members.Idle:     "idle gossip per member (bytes/s)",

	weight.MB:       "size (MB)",
	weight.Packages: "packages",
	weight.Others:   "packages of other modules",
	weight.Modules:  "modules",

	Upload:     "upload (Mbit/s)",
	CubicShare: "share of the other upload (% of the link)",
	Key50:      "median echo of a keystroke (ms)",
	Key95:      "95th percentile of the echo (ms)",
	RoundTrips: "round trips",
	Recovery:   "time until the connection continues (s)",
	Download:   "time for 10 MB (s)",
	TunnelCPU:  "CPU time of the tunnel (s per GB)",

	Traffic:      "bytes sent per second",
	Packets:      "packets sent per second",
	WakeUps:      "wake-ups per second",
	Datagrams:    "datagrams per second",
	IdleCPU:      "CPU time (ms per second)",
	Sessions:     "sessions",
	SeedSessions: "sessions of the seed",

	Capacity:  "capacity (calls per second)",
	Goodput:   "goodput (% of the capacity)",
	Rejected:  "rejected as busy (% of calls)",
	Failed:    "timed out or failed (% of calls)",
	Rejection: "median time of a rejection (ms)",
	Noticed:   "time until the status has a problem (s)",

	CopyMB:     "traffic (MB)",
	BulkCPU:    "CPU time (s per GB)",
	FirstReply: "time until the first reply (ms)",

	MonthlyMB:    "traffic per device (MB a month)",
	ServerMemory: "server's memory per device (kB)",
	ServerCPU:    "server's CPU time per device (µs per second)",
	DeviceCPU:    "device's CPU time (µs per second)",
	AllBack:      "time until all are back (s)",
	JoinCPU:      "server's CPU time per device (ms)",
	OtherCalls:   "calls between other members",

	Complete:    "all know each other (s)",
	StartCPU:    "CPU time per member (ms)",
	Dials:       "dials per member",
	FalseDeaths: "false reports of a failure",
}

// describeValue formats a value in the unit that metricWords names.
func describeValue(m load.Metric, v float64) string {
	switch {
	case v >= Never:
		return "never"
	case m == load.Loss:
		v *= 100
	}
	return number(v, 3)
}

var unit = regexp.MustCompile(` \([^)]*\)$`)

// describeTarget returns what a target bounds, without its case.
func describeTarget(t Target) string {
	if t.Per == (Term{}) {
		return describeSystem(t.Of.System) + ": " + metricWords[t.Of.Metric]
	}
	quantity := func(m load.Metric) string { return unit.ReplaceAllString(metricWords[m], "") }
	var divisor []string
	if t.Per.System != t.Of.System {
		divisor = append(divisor, describeSystem(t.Per.System))
	}
	if t.Per.Metric != t.Of.Metric {
		divisor = append(divisor, quantity(t.Per.Metric))
	}
	if t.Per.Case != t.Of.Case {
		divisor = append(divisor, "the case “"+describeCase(t.Per.Case)+"”")
	}
	return describeSystem(t.Of.System) + ": " + quantity(t.Of.Metric) + ", relative to " + strings.Join(divisor, " in ")
}
