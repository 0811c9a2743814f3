// Package members compares how fast the members of a cluster and of HashiCorp's memberlist learn of
// joins and failures. Both run on a simulated network in virtual time, so the results do not depend
// on the machine.
//
// The measurements are tests, which a [load.Simulation] runs.
package members

import "kith/bench/load"

// Times are virtual and in seconds.
const (
	JoinHalf load.Metric = "join_half_s" // until half of the others know a new member
	JoinAll  load.Metric = "join_all_s"  // until all know it
	Death    load.Metric = "death_s"     // from a crash until all know of it
	Idle     load.Metric = "idle_b_s"    // bytes per second and node without any changes
	Line     load.Metric = "line_s"      // until all nodes know all 200, which join one after another
)

// Many is the size of the cluster for which Line is measured.
const Many = 200

// Systems returns the names of the systems.
func Systems() []string { return []string{"kith gossip", "memberlist"} }
