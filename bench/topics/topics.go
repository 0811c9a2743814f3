// Package topics measures how the messages of a topic spread in a cluster and in an open network: how
// many copies and bytes they need, and how long they take.
//
// The measurements are tests on virtual time, which a load.Simulation runs. The module in the
// directory libp2p has the same test for gossipsub.
package topics

// The names of the systems.
const (
	Cluster = "kith cluster"
	Open    = "kith open"
)

// Systems returns the names of all systems.
func Systems() []string { return []string{Cluster, Open} }
