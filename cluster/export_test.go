package cluster

import "time"

// CheckSleep tells a node how far its two clocks have advanced. In virtual time they cannot differ.
func CheckSleep(n *Node, wall, monotonic time.Duration) {
	n.latest().traversal.CheckSleep(wall, monotonic)
}
