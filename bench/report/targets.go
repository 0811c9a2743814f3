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
		if t.Per == (Term{}) {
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
	grpc       = "grpc"
	grpcGo     = "grpc-go"
	kithGRPC   = "kithgrpc"
	arpc       = "arpc"
	nats       = "nats"
	quic       = "quic"
	kithRLPx   = "kith rlpx"
	geth       = "geth"
	tcp        = "tcp"
	tls        = "tls"
	kithGossip = "kith gossip"
	memberlist = "memberlist"
	libp2p     = "libp2p"
	gossipsub  = "gossipsub"
)

// Targets returns all targets, in the order of bench/README.md. Each bounds something that a user
// would notice: time, traffic, memory or the size of a program.
func Targets() []Target {
	return slices.Concat(ServiceTargets(), LocalTargets(), HeaderTargets(), DeliveryTargets(), linkTargets(), IdleTargets(100), MeshTargets(), FleetTargets(FleetSize))
}

// LocalTargets returns the targets of the cases that cmd/bench measures.
func LocalTargets() []Target {
	const interpreter = "the JavaScript interpreter, which alone takes about as long as nats.js and its broker"
	return []Target{
		ratio("mixed/64B", load.P99, kith, grpc).most(0.15).limit("the bulk data in flight, behind which small messages wait"),
		ratio("conn/bulk/1", load.Bulk, kith, tls).least(0.95).limit("TLS and TCP, and the copies that sharing a session needs"),
		ratio("oneway/64B", load.Rate, kith, nats).least(2).limit("the new memory that each message needs unless the handler reuses it"),
		ratio("rlpx/oneway/256B", load.CPU, kithRLPx, geth).most(0.25),
		ratio("rlpx/oneway/1KiB", load.CPU, kithRLPx, geth).most(0.25),
		ratio("rlpx/oneway/16KiB", load.CPU, kithRLPx, geth).most(0.25),
		ratio("members/200", members.Death, kithGossip, memberlist).most(0.7),
		ratio("topic/64Bx1/32", load.CPU, kith, nats).most(1).limit("one write and one wake-up for each delivery, which NATS needs too"),
		ratio("topic/64KiBx8/32", load.CPU, kith, nats).most(1.2).
			limit("allocation and the garbage collector, which take 30 % of the CPU time with 33 whole nodes in one process"),
		ratio("topic/spread/loss5", load.Delay99, topics.Open, gossipsub).most(3),
		ratio(NodeBatches, load.CPU, kith, nats).most(2),
		ratio(NodeAwaited, load.CPU, "kith-run", nats).most(1.6),
		ratio(NodeSendBursts, load.CPU, "kith-run", nats).most(2.2).limit(interpreter),
		ratio(NodeUnreliableBursts, load.CPU, "kith-run", nats).most(2.4).limit(interpreter),
		ratio(NodePublishBursts, load.CPU, "kith-run", nats).most(2).limit(interpreter),
		ratio(NodePublishSingle, load.CPU, "kith-p2pnat", nats).most(1.6),
		value("kith/p2p", weight.Case, weight.MB).most(6), // crypto/tls alone has 4.7 MB
	}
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

// MeshTargets returns the targets of the cases that cmd/mesh measures.
func MeshTargets() []Target {
	return []Target{
		ratio(MeshRequest+quic, load.CPU, kith, libp2p).most(0.5),
		ratio(MeshBulk+quic, BulkCPU, kith, libp2p).most(1.25),
		ratio(MeshFirst+"far", FirstReply, kith, libp2p).most(1).limit("the round trips of the handshakes with the relay and the server"),
		ratio(MeshSize, weight.MB, kith, libp2p).most(0.6),
	}
}

// FleetTargets returns the targets of the cases that cmd/fleet measures.
func FleetTargets(devices int) []Target {
	idle, restart := fmt.Sprint(FleetIdle, devices), fmt.Sprint(FleetRestart, devices)
	return []Target{
		ratio(idle, MonthlyMB, kith, nats).most(1.5),
		ratio(idle, ServerMemory, kith, nats).most(3),
		ratio(restart, AllBack, kith, nats).most(2).limit("the two cores, on which the server and all devices run their handshakes"),
	}
}

// ServiceTargets returns the targets of the cases that cmd/services measures.
func ServiceTargets() []Target {
	const secondThread = "waking a second thread on each side, so that a blocked handler delays no other call"
	const cubic = "the congestion window of the kernel's TCP, which the outage has cut, and which grows only during a transfer"
	return []Target{
		ratio(ServiceBurst, load.P50, kith, arpc).most(1.15),
		ratio(ServiceEcho, load.CPU, kith, arpc).most(0.55),
		ratio(ServiceRate, load.CPU, kith, arpc).most(1).limit(secondThread),
		ratio(ServiceNodes, load.CPU, kith, arpc).most(1).limit(secondThread),
		ratio(FarOneWay, load.Bulk, kith, grpc).least(0.85),
		ratio(FarTopic, load.Bulk, kith, nats).least(0.85),
		ratio(FarConn, load.Bulk, kith, tls).least(0.85),
		value(kith, Overload{"pool", 1.2}.Case(), Goodput).least(80),
		value(kith, Overload{"cpu", 10}.Case(), Goodput).least(80),
		ratio(Stubs+"unary/64B/64", load.CPU, kithGRPC, grpcGo).most(0.25).limit("protobuf, deadlines and garbage collection, which both systems need"),
		ratio(Stubs+"download/1KiB", load.Rate, kithGRPC, grpcGo).least(0.75).limit("HTTP/2 inside a connection, which frames and copies the data again"),
		afterUse(ServiceEcho, load.Rate, kith),
		afterUse(ServiceBurst, load.Rate, kith),
		afterUse(ServiceSlow, load.Rate, kith),
		afterUse(Stubs+"unary/64B/64", load.Rate, kithGRPC),
		afterUse(FarOneWay, load.Bulk, kith).limit(cubic),
		afterUse(FarTopic, load.Bulk, kith).limit(cubic),
		afterUse(FarConn, load.Bulk, kith).limit(cubic),
		afterUse(FarReply, load.Bulk, kith).limit(cubic),
	}
}

func afterUse(name string, m load.Metric, system string) Target {
	return ratio(Used+name, m, system+UsedSystem, system).least(0.8)
}

func linkTargets() []Target {
	const forward, ssh = "kith tcp", "ssh"
	return []Target{
		ratio(Link+"cable", TunnelCPU, forward, ssh).most(1),
		ratio(Link+"pool/50", load.Bulk, forward, ssh).least(0.8),
		ratio(Link+"pool/100", load.Bulk, forward, ssh).least(0.8),
		ratio(Link+"homes", Download, "kith quic", "nebula").most(1.4).limit("the six round trips in which a session notices and replaces its degraded connection"),
		ratio(Link+"far/1/6", Upload, "kith bbr", "nebula").least(2),
		{Of: Term{"kith proxy", Link + "proxy/1000", load.CPU}, Per: Term{"kith proxy", Link + "proxy/10", load.CPU}, Most: 1.3},
		ratio(Link+"wrk/close", load.CPU, forward, ssh).most(1.3),
		ratio(Link+"redis/1", load.CPU, forward, ssh).most(1.5).limit("system calls and the wake-ups of goroutines, which one client cannot share"),
	}
}

// DeliveryTargets returns the targets of cmd/deliveries.
func DeliveryTargets() []Target {
	return []Target{{Of: Term{kith, Deliveries + "10000", load.CPU}, Per: Term{kith, Deliveries + "10", load.CPU}, Most: 2.5}}
}

// IdleTargets returns the targets for idle clusters of these sizes, and for an idle open network.
func IdleTargets(sizes ...int) (all []Target) {
	for _, size := range sizes {
		name := IdleCase(size)
		all = append(all, ratio(name, Traffic, kith, memberlist).most(3), value(kith, name, WakeUps).most(80))
	}
	return append(all, value(kithRLPx, Settled, Datagrams).most(5))
}
