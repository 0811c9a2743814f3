package gossip

import (
	"time"

	"kith/internal/deadline"
)

// Live reports whether the loop that sends the heartbeats of this node has run within the last three
// of them, or five seconds more for a light member. If not, the process hangs, and restarting it helps. Other members do
// not matter. Live never waits, and returns false before Start and after Close.
func (g *Gossip) Live() bool {
	e, err := g.running()
	if err != nil || e.ctx.Err() != nil {
		return false
	}
	limit := 3 * e.heartbeat
	if e.light {
		limit += deadline.RestInterval
	}
	return e.now()-time.Duration(e.ran.Load()) <= limit
}
