package load

import (
	"maps"
	"time"
)

// A Metric is the name of a measured value.
type Metric string

// An operation is a request with its reply, or a delivered message.
const (
	Rate    Metric = "per_s"     // operations per second
	CPU     Metric = "cpu_us"    // CPU microseconds of both ends per operation
	Allocs  Metric = "allocs"    // allocations of both ends per operation
	P50     Metric = "p50_us"    // median latency in microseconds
	P99     Metric = "p99_us"    // 99th percentile of the latency
	IdleP50 Metric = "idle_p50"  // Mixed: P50 before the bulk data
	IdleP99 Metric = "idle_p99"  // Mixed: P99 before the bulk data
	Bulk    Metric = "bulk_mb_s" // Mixed: bulk data in megabytes (10^6) per second
	Loss    Metric = "loss"      // Datagram: share of the messages that were lost
	Memory  Metric = "bytes"     // NewVM: memory of the process per VM
	Engine  Metric = "engine"    // NewVM: memory of the engine per VM in bytes
	Cores   Metric = "cores"     // CPU time divided by elapsed time
)

// Values contains the results of a run. Metrics that do not apply are missing.
type Values map[Metric]float64

func micros(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1e3 }

func cost(ops int64, wall time.Duration, used Usage) Values {
	n := float64(max(1, ops))
	return Values{
		Rate:   float64(ops) / wall.Seconds(),
		CPU:    micros(used.CPU) / n,
		Allocs: float64(used.Allocs) / n,
		Cores:  used.CPU.Seconds() / wall.Seconds(),
	}
}

func (v Values) with(more Values) Values {
	maps.Copy(v, more)
	return v
}
