package report

import (
	"fmt"
	"slices"

	"kith/bench/load"
	"kith/bench/members"
	"kith/bench/topics"
	"kith/bench/weight"
)

// A Target is a bound for a value of Kith, or for its ratio to another value.
type Target struct {
	Of Term `json:"of"`
	// Per is the divisor of Of. Zero means that the target is for Of itself.
	Per Term `json:"per,omitzero"`
	// Most and Least are the bounds. Zero means none.
	Most  float64 `json:"most,omitempty"`
	Least float64 `json:"least,omitempty"`
	// Limit explains what keeps Kith from reaching the target. bench/README.md shows it if the target
	// is missed.
	Limit string `json:"-"`
}

// String returns one line, such as "echo/64B/64 kith cpu_us / grpc <= 0.1".
func (t Target) String() string {
	s := fmt.Sprintf("%s %s %s", t.Of.Case, t.Of.System, t.Of.Metric)
	if t.Per != (Term{}) {
		s += " / " + t.Per.System
		if t.Per.Case != t.Of.Case {
			s += " " + t.Per.Case
		}
		if t.Per.Metric != t.Of.Metric {
			s += " " + string(t.Per.Metric)
		}
	}
	if t.Most != 0 {
		return fmt.Sprintf("%s <= %v", s, t.Most)
	}
	return fmt.Sprintf("%s >= %v", s, t.Least)
}

// A Finding is a target with the measured value.
type Finding struct {
	Target
	Value float64 `json:"value"`
	// State is "ok", "missed" or "not measured".
	State string `json:"state"`
}

func (f Finding) measured() string {
	if f.State == NotMeasured {
		return "-"
	}
	if f.Value >= Never {
		return "never"
	}
	return number(f.Value, 3)
}

// The states of a Finding.
const (
	OK          = "ok"
	Missed      = "missed"
	NotMeasured = "not measured"
)

// Check compares the report with the targets.
func (r *Report) Check(targets []Target) []Finding {
	var all []Finding
	for _, t := range targets {
		f := Finding{Target: t, State: OK}
		var measured bool
		if v, ok := r.Ratios[t.String()]; ok {
			f.Value, measured = v, true
		} else if t.Per == (Term{}) {
			f.Value, measured = r.Median(t.Of)
		} else {
			f.Value, measured = r.Ratio(t.Of, t.Per)
		}
		switch {
		case !measured:
			f.State = NotMeasured
		case t.Most != 0 && f.Value > t.Most, t.Least != 0 && f.Value < t.Least:
			f.State = Missed
		}
		all = append(all, f)
	}
	return all
}

// Measured returns the findings that have a value.
func Measured(findings []Finding) []Finding {
	return slices.DeleteFunc(slices.Clone(findings), func(f Finding) bool { return f.State == NotMeasured })
}

// Verdict returns an error if a measurement has failed, or if check is set and a finding is not OK.
func (r *Report) Verdict(findings []Finding, check bool) error {
	if wrong := r.Errors(); len(wrong) > 0 {
		return fmt.Errorf("%d runs failed; the first: %s", len(wrong), wrong[0])
	}
	missed := 0
	for _, f := range findings {
		if f.State != OK {
			missed++
		}
	}
	if check && missed > 0 {
		return fmt.Errorf("%d of %d targets missed or not measured", missed, len(findings))
	}
	return nil
}

const (
	kith       = "kith"
	kithQUIC   = "kith quic"
	kithReuse  = "kith reuse"
	grpc       = "grpc"
	arpc       = "arpc"
	nats       = "nats"
	quic       = "quic"
	kithRLPx   = "kith rlpx"
	geth       = "geth"
	tcp        = "tcp"
	tls        = "tls"
	kithGo     = "kith go"
	kithJS     = "kith js"
	kithGossip = "kith gossip"
	memberlist = "memberlist"
	libp2p     = "libp2p"
	gossipsub  = "gossipsub"
)

// Targets returns all targets, in the order of bench/README.md. Each bounds something that a user
// would notice: time, traffic, memory or the size of a program.
func Targets() []Target {
	return slices.Concat(ServiceTargets(), LocalTargets(), linkTargets(), IdleTargets(10, 50, 100), startTargets(), MeshTargets())
}

// LocalTargets returns the targets of the cases that cmd/bench measures.
func LocalTargets() []Target {
	return slices.Concat(
		requestTargets(), mixedTargets(), connTargets(), oneWayTargets(), datagramTargets(),
		openTargets(), memberTargets(), fanoutTargets(), spreadTargets(), scriptTargets(), sizeTargets(),
	)
}

func value(system, name string, m load.Metric) Target {
	return Target{Of: Term{system, name, m}}
}

func ratio(name string, m load.Metric, system, other string) Target {
	return Target{Of: Term{system, name, m}, Per: Term{other, name, m}}
}

func (t Target) most(x float64) Target {
	t.Most = x
	return t
}

func (t Target) least(x float64) Target {
	t.Least = x
	return t
}

func (t Target) limit(reason string) Target {
	t.Limit = reason
	return t
}

// The factors that limit several targets.
const (
	tlsAndTCP = "TLS and TCP, and the copies that sharing a session needs"
	newMemory = "the new memory that each message needs unless the handler reuses it"
	inFlight  = "the bulk data in flight, behind which small messages wait"
	keccak    = "Keccak, which RLPx uses for its MACs"
	engine    = "the JavaScript engine, which interprets the calls of a VM on one core"
)

// MeshTargets returns the targets of the cases that cmd/mesh measures.
func MeshTargets() []Target {
	return []Target{
		ratio(MeshRequest+tcp, load.CPU, kith, libp2p).most(0.5),
		ratio(MeshRequest+quic, load.CPU, kith, libp2p).most(0.5),
		ratio(MeshBulk+tcp, BulkCPU, kith, libp2p).most(1.25),
		ratio(MeshBulk+quic, BulkCPU, kith, libp2p).most(1.25),
		ratio(MeshFirst+"near", FirstReply, kith, libp2p).most(1),
		ratio(MeshFirst+"far", FirstReply, kith, libp2p).most(1).limit("the round trips of the handshakes with the relay and the server"),
		ratio(MeshSize, weight.MB, kith, libp2p).most(0.6),
	}
}

// ServiceTargets returns the targets of the cases that cmd/services measures.
func ServiceTargets() []Target {
	all := []Target{
		ratio(ServiceBurst, load.P50, kith, arpc).most(1.15),
		ratio(ServiceSlow, load.Rate, kith, grpc).least(0.95),
		ratio(ServiceEcho, load.CPU, kith, arpc).most(0.55),
		ratio(ServiceRate, load.CPU, kith, arpc).most(1.05),
		ratio(ServiceNodes, load.CPU, kith, arpc).most(1.05).limit("calls cannot share writes, and the time includes the gossip of 33 members"),
		ratio(FarOneWay, load.Bulk, kith, grpc).least(0.85),
		ratio(FarTopic, load.Bulk, kith, nats).least(0.85),
		ratio(FarConn, load.Bulk, kith, tls).least(0.85),
	}
	for _, o := range Overloads() {
		all = append(all, value(kith, o.Case(), Goodput).least(80), value(kith, o.Case(), Noticed).most(10))
	}
	return append(all, stubTargets()...)
}

func stubTargets() []Target {
	const (
		adapter, plain = "kithgrpc", "grpc-go"
		shared         = "protobuf, deadlines and garbage collection, which both systems need"
		tracing        = "OpenTelemetry, which costs the same in both systems"
		twoLayers      = "HTTP/2 inside a connection, which frames and copies the data again"
	)
	all := []Target{ratio(Stubs+"unary/64B/64", load.Rate, kith, plain).least(7.3)}
	for _, row := range []struct {
		name      string
		rate, cpu float64 // a CPU time of 0 means no target
		limit     string
	}{
		{"unary/64B/64", 3.8, 0.25, shared},
		{"traced/64B/64", 2.3, 0.42, tracing},
		{"unary/64B/1", 2.4, 0.40, tlsAndTCP},
		{"traced/64B/1", 1.7, 0.55, tracing},
		{"unary/1KiB/64", 2.7, 0.33, shared},
		{"unary/1KiB/1", 1.6, 0.60, tlsAndTCP},
		{"unary/64KiB/64", 2.0, 0.45, tlsAndTCP},
		{"unary/64KiB/1", 1.3, 0.70, tlsAndTCP},
		{"burst/8", 0.95, 0, ""},
		{"burst/32", 0.95, 0, ""},
		{"slow", 0.95, 0, ""},
		{"pingpong/64B", 0.75, 0, twoLayers},
		{"download/64B", 0.75, 0, twoLayers},
		{"download/1KiB", 0.75, 0, twoLayers},
		{"download/64KiB", 0.60, 0, twoLayers},
	} {
		all = append(all, ratio(Stubs+row.name, load.Rate, adapter, plain).least(row.rate).limit(row.limit))
		if row.cpu > 0 {
			all = append(all, ratio(Stubs+row.name, load.CPU, adapter, plain).most(row.cpu).limit(row.limit))
		}
	}
	return all
}

func requestTargets() []Target {
	var all []Target
	for _, row := range []struct {
		system, name string
		cpu, rate    float64 // ratios to gRPC; a rate of 0 means no target
		limit        string
	}{
		{kith, "echo/64B/1", 0.40, 2.3, tlsAndTCP},
		{kith, "echo/64B/64", 0.10, 8, ""},
		{kith, "echo/64B/512", 0.07, 0, "waking the goroutine of each caller"},
		{kith, "echo/1KiB/1", 0.42, 0, tlsAndTCP},
		{kith, "echo/1KiB/64", 0.15, 0, newMemory},
		{kith, "echo/1KiB/512", 0.15, 6, ""},
		{kith, "2p/echo/64B/1", 0.50, 0, tlsAndTCP},
		{kithQUIC, "echo/64B/1", 0.75, 0, "the cost of QUIC itself"},
		{kithQUIC, "echo/64B/64", 0.15, 0, ""},
		{kithQUIC, "echo/1KiB/64", 0.35, 0, "the packets of quic-go, which take 70 % of the CPU time"},
	} {
		all = append(all, ratio(row.name, load.CPU, row.system, grpc).most(row.cpu).limit(row.limit))
		if row.rate != 0 {
			all = append(all, ratio(row.name, load.Rate, row.system, grpc).least(row.rate).limit(row.limit))
		}
	}
	return append(all,
		ratio("echo/64B/64", load.Rate, kith, nats).least(4),
		ratio("echo/64B/1", load.P50, kith, grpc).most(0.45),
		Target{Of: Term{kithReuse, "echo/64KiB/64", load.CPU}, Per: Term{tls, "conn/bulk/1", load.CPU}, Most: 1.1, Limit: tlsAndTCP},
	)
}

func mixedTargets() []Target {
	const name = "mixed/64B"
	return []Target{
		{Of: Term{kith, name, load.P50}, Per: Term{kith, name, load.IdleP50}, Most: 6, Limit: inFlight},
		ratio(name, load.P99, kith, grpc).most(0.15).limit(inFlight),
		ratio(name, load.Bulk, kithReuse, grpc).least(1).
			limit("small windows, which keep the small requests fast"),
	}
}

func connTargets() []Target {
	return []Target{
		ratio("conn/bulk/1", load.Bulk, kith, tls).least(0.95).limit(tlsAndTCP),
		ratio("conn/bulk/1", load.CPU, kith, tls).most(1.2).limit(tlsAndTCP),
		ratio("conn/echo/1B", load.P50, kith, tls).most(1.25).limit(tlsAndTCP),
		ratio("conn/echo/1KiB", load.P50, kith, tls).most(1.25).limit(tlsAndTCP),
		ratio("conn/mixed/64B", load.P99, kith, "yamux").most(1).limit(inFlight),
		value(kith, "conn/idle", load.Memory).most(2000),
		ratio("conn/bulk/1", load.Bulk, "kith resume", tls).least(0.85).limit(tlsAndTCP),
		value("kith resume", "conn/idle", load.Memory).most(2000),
	}
}

func oneWayTargets() []Target {
	return []Target{
		ratio("oneway/64B", load.Rate, kith, grpc).least(6).limit(newMemory),
		ratio("oneway/64B", load.Rate, kith, nats).least(4).limit(newMemory),
		ratio("oneway/1KiB", load.Rate, kith, grpc).least(3.5).limit(newMemory),
	}
}

// datagramTargets compares Kith's best rate at a loss of up to 1 % with quic-go's at any loss.
func datagramTargets() []Target {
	target := func(size string, least float64) Target {
		return Target{
			Of:    Term{kith, "datagram/" + size + "/kept", load.Rate},
			Per:   Term{quic, "datagram/" + size + "/best", load.Rate},
			Least: least,
			Limit: "QUIC, and the memory and handler call of each datagram",
		}
	}
	return []Target{target("64B", 2), target("1KiB", 1)}
}

func openTargets() []Target {
	return []Target{
		ratio("rlpx/oneway/256B", load.CPU, kithRLPx, geth).most(0.35),
		ratio("rlpx/oneway/1KiB", load.CPU, kithRLPx, geth).most(0.50),
		ratio("rlpx/oneway/16KiB", load.CPU, kithRLPx, geth).most(0.90),
		ratio("rlpx/oneway/1MiB", load.CPU, kithRLPx, geth).most(0.85).limit(keccak),
		ratio("rlpx/oneway/256B", load.Rate, kithRLPx, geth).least(3),
		ratio("rlpx/echo/64B/1", load.P50, kithRLPx, tcp).most(1.6).limit(keccak),
		value(kithRLPx, "rlpx/idle", load.Heap).most(8192),
		value(kithRLPx, "rlpx/idle", load.Stack).most(8192),
		ratio(load.Handshake, load.CPU, kithRLPx, geth).most(0.70),
	}
}

func memberTargets() []Target {
	return []Target{
		value(kithGossip, "members/50", members.JoinAll).most(0.1),
		value(kithGossip, "members/50", members.Death).most(7),
		value(kithGossip, "members/50", members.Idle).most(500),
		value(kithGossip, "members/200", members.JoinAll).most(0.1),
		value(kithGossip, "members/200", members.Death).most(7),
		value(kithGossip, "members/200", members.Idle).most(500),
		value(kithGossip, "members/200", members.Line).most(3),
		value(kithGossip, "members/50/loss20", members.JoinAll).most(2),
		value(kithGossip, "members/50/loss20", members.Death).most(9),
		value(kithGossip, "members/50/loss20", members.Idle).most(550),
		ratio("members/200", members.JoinAll, kithGossip, memberlist).most(0.5),
		ratio("members/200", members.Death, kithGossip, memberlist).most(0.7),
	}
}

// fanoutTargets compares a cluster with NATS, and an open network with gossipsub. With one
// subscriber, both open systems spend most of their time on one signature.
func fanoutTargets() []Target {
	var all []Target
	for _, row := range []struct {
		messages      string
		cluster, open float64
		limit         string // of the cluster
		openLimit     string
	}{
		{"64Bx1", 1, 0.5, "one write and one wake-up for each delivery, which NATS needs too", "the check of one secp256k1 signature for each delivery, which takes two thirds of the CPU time"},
		{"64Bx256", 0.25, 0.01, "", ""},
		{"64KiBx8", 1.2, 0.5, "allocation and the garbage collector, which take 30 % of the CPU time with 33 whole nodes in one process", "the Keccak of RLPx and, on a processor without SHA instructions, the digest of each batch: 39 and 21 % of the CPU time"},
	} {
		for _, subscribers := range []int{1, 8, 32} {
			name := fmt.Sprintf("topic/%s/%d", row.messages, subscribers)
			all = append(all, ratio(name, load.CPU, kith, nats).most(row.cluster).limit(row.limit))
			if subscribers > 1 {
				all = append(all, ratio(name, load.CPU, kithRLPx, libp2p).most(row.open).limit(row.openLimit))
			}
		}
	}
	return all
}

func spreadTargets() []Target {
	const prefix = "topic/spread/"
	beside := func(name string, m load.Metric) Target { return ratio(prefix+name, m, topics.Open, gossipsub) }
	all := []Target{
		value(topics.Open, prefix+"loss0", load.Copies).most(1.05),
		value(topics.Open, prefix+"loss20", load.Copies).most(2.3),
		beside("loss0", load.Sent).most(0.15),
		beside("loss5", load.Sent).most(0.3),
		beside("loss20", load.Sent).most(0.3),
		beside(load.AllPublish, load.Sent).most(0.3),
		beside("loss0", load.Delay50).most(1.25).limit("the tree that the nodes have chosen at random, which changes the ratio by a fifth between runs"),
		beside("loss5", load.Delay99).most(3),
		beside("loss20", load.Delay99).most(3),
	}
	for _, system := range topics.Systems() {
		all = append(all, value(system, prefix+load.Partition, load.Delivered).least(100))
	}
	return all
}

// scriptTargets is about JavaScript. Two VMs are only as much faster than one as
// two threads are on the machine's cores, which may be one physical core.
func scriptTargets() []Target {
	return []Target{
		value(kith, NodeJS, load.Rate).least(20e3),
		ratio("script/echo/64B/64", load.Rate, kithJS, kithGo).least(0.35).limit(engine),
		ratio("script/echo/64B/64", load.Rate, "kith js plain", kithGo).least(0.35).limit(engine),
		{Of: Term{kithJS, "script/vms/2", load.Rate}, Per: Term{kithJS, "script/vms/1", load.Rate}, Least: 1.3},
	}
}

func sizeTargets() []Target {
	return []Target{
		value("kith/p2p", weight.Case, weight.MB).most(5),
		value("kith/p2p", weight.Case, weight.Others).most(10).limit("the five packages that convert international host names (IDNA)"),
		value("cmd/kith", weight.Case, weight.Modules).most(18).limit("the Prometheus client and its dependencies"),
	}
}

func linkTargets() []Target {
	return []Target{ratio(Link+"cable", TunnelCPU, "kith tcp", "ssh").most(1)}
}

// IdleTargets returns the targets for idle clusters of these sizes, and for an idle open network. The packets
// of a member must not grow much beyond those in the first cluster.
func IdleTargets(sizes ...int) (all []Target) {
	for i, size := range sizes {
		name := IdleCase(size)
		all = append(all,
			ratio(name, Traffic, kith, memberlist).most(3),
			value(kith, name, Packets).most(12),
			value(kith, name, WakeUps).most(80),
			Target{Of: Term{kith, name, SeedSessions}, Per: Term{kith, name, Sessions}, Most: 2},
		)
		if i > 0 {
			all = append(all, Target{Of: Term{kith, name, Packets}, Per: Term{kith, IdleCase(sizes[0]), Packets}, Most: 1.5})
		}
	}
	return append(all, value(kithRLPx, Settled, Datagrams).most(5))
}

func startTargets() []Target {
	return []Target{{Of: Term{kith, StartAtOnce, StartCPU}, Per: Term{kith, StartInTurn, StartCPU}, Most: 3}}
}
