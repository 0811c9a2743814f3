package report

import (
	"fmt"

	"kith/bench/load"
)

// This file names the cases and metrics of programs that cannot be imported.

// Some of the cases that cmd/bench takes from cmd/matrix.
const (
	NodeJS      = "node/echo/64B/64"
	NodeBatches = "node/send/64B/1000"
	NodeAwaited = "node/send/64B/1"

	NodeSendBursts       = "node/send/64B/burst"
	NodeUnreliableBursts = "node/unreliable/64B/burst"
	NodePublishBursts    = "node/publish/64B/burst"
	NodePublishSingle    = "node/publish/64B/single"
)

// CopyMB is the metric of cmd/cp. It counts the packets of both directions, with their headers.
const CopyMB load.Metric = "sent_mb"

// Deliveries is the prefix of the cases of cmd/deliveries. The number of subscriptions follows.
const Deliveries = "deliveries/"

// Link is the prefix of the cases of cmd/wan.
const Link = "link/"

// BBR follows Link in the cases in which all machines use BBR instead of Cubic, the default of Linux.
const BBR = "bbr/"

// The metrics of cmd/wan.
const (
	Upload     load.Metric = "upload_mbit"
	CubicShare load.Metric = "cubic_pct"
	Key50      load.Metric = "key_p50_ms"
	Key95      load.Metric = "key_p95_ms"
	RoundTrips load.Metric = "round_trips"
	Recovery   load.Metric = "recovery_s"
	Download   load.Metric = "download_s"
	TunnelCPU  load.Metric = "cpu_s_gb"
)

// Never is the time that cmd/wan records if a connection fails or does not answer, and
// cmd/services if a node does not report its overload.
const Never = 1e9

// IdleCase returns the case of cmd/idle for a cluster of that size.
func IdleCase(members int) string { return fmt.Sprint("idle/", members) }

// Settled is the case of cmd/idle for an open network.
const Settled = "settled/20"

// The metrics of cmd/idle, for one member.
const (
	Datagrams    load.Metric = "datagrams_s"
	Traffic      load.Metric = "bytes_s"
	Packets      load.Metric = "packets_s"
	WakeUps      load.Metric = "wake_ups_s"
	IdleCPU      load.Metric = "cpu_ms_s"
	Sessions     load.Metric = "sessions"
	SeedSessions load.Metric = "seed_sessions"
)

// The cases of cmd/start.
const (
	StartAtOnce = "start/once"
	StartInTurn = "start/turn"
)

// StartGap is the time between two members in the case StartInTurn, in seconds.
const StartGap = "0.3"

// The metrics of cmd/start.
const (
	Complete    load.Metric = "complete_s"
	StartCPU    load.Metric = "cpu_ms"
	Dials       load.Metric = "dials"
	FalseDeaths load.Metric = "false_deaths"
)

// The cases of cmd/mesh. The name of a network follows a slash at the end.
const (
	MeshRequest = "mesh/request/"
	MeshBulk    = "mesh/bulk/"
	MeshFirst   = "mesh/first/"
	MeshSize    = "mesh/size"
)

// Libp2pReuse is the system of cmd/mesh that sends all requests on one stream.
const Libp2pReuse = "libp2p reuse"

// The metrics of cmd/mesh.
const (
	BulkCPU    load.Metric = "bulk_cpu_s_gb"
	FirstReply load.Metric = "first_reply_ms"
)

// The cases of cmd/fleet. The number of devices follows, which is FleetSize on the pages.
const (
	FleetIdle    = "fleet/idle/"
	FleetRestart = "fleet/restart/"
	FleetSize    = 1000
)

// The metrics of cmd/fleet. All but AllBack and OtherCalls are for one device.
const (
	MonthlyMB    load.Metric = "mb_month"
	ServerMemory load.Metric = "server_kb"
	ServerCPU    load.Metric = "server_cpu_us_s"
	DeviceCPU    load.Metric = "device_cpu_us_s"
	AllBack      load.Metric = "all_back_s"
	JoinCPU      load.Metric = "join_cpu_ms"
	OtherCalls   load.Metric = "other_calls"
)

// The cases of cmd/services, besides the [Overloads].
const (
	ServiceBurst = "service/burst"
	ServiceSlow  = "service/slow"
	ServiceEcho  = "service/echo"
	ServiceRate  = "service/rate"
	ServiceNodes = "service/nodes"
	FarOneWay    = "far/oneway"
	FarTopic     = "far/topic"
	FarConn      = "far/conn"
	FarReply     = "far/reply"

	// Used precedes the name of a case that compares used nodes with fresh ones, and UsedSystem follows the name
	// of the used system.
	Used       = "used/"
	UsedSystem = " used"

	// Stubs begins the names of the cases with generated gRPC stubs.
	Stubs = "stubs/"
)

// An Overload is a case of cmd/services in which calls arrive at a multiple of the capacity.
type Overload struct {
	Bottleneck string // "pool" or "cpu"
	Factor     float64
}

// Overloads returns all of these cases.
func Overloads() []Overload {
	return []Overload{{"pool", 1.2}, {"pool", 2}, {"pool", 10}, {"cpu", 1.2}, {"cpu", 2}, {"cpu", 10}}
}

// Case returns a name such as "overload/pool/1.2".
func (o Overload) Case() string { return fmt.Sprintf("overload/%s/%v", o.Bottleneck, o.Factor) }

// The metrics of the [Overloads].
const (
	Capacity  load.Metric = "capacity_per_s"
	Goodput   load.Metric = "goodput_pct"
	Rejected  load.Metric = "rejected_pct"
	Failed    load.Metric = "failed_pct"
	Rejection load.Metric = "rejection_ms"
	Noticed   load.Metric = "problem_s"
)
