package cluster

import (
	"errors"
	"time"

	"kith/p2p"
)

// defaultWorkers need about 40 MB if the handlers have small stacks. A port.Mux has fewer by itself, because the
// peers of an open network are not trusted.
const defaultWorkers = 4096

// defaultCircuits has room for 1,000 members behind routers. They need 5,000 circuits for their heartbeats, and
// more while they join or call each other. They take 16 MiB while they are idle, and 1 GiB if no end reads.
const defaultCircuits = 16384

// Limits are the settings of a Node's parts that few programs need to change. Zero selects the default of that
// part; docs/LIMITS.md has the values. For those of sessions, set [Node.Transport] to a *mtls.Transport.
type Limits struct {
	// Queue and Budget are the fields of port.Mux: how many requests may wait at each port, and the bytes for
	// large messages.
	Queue  int
	Budget int64
	// TopicMaxMessage, TopicBuffer and TopicBudget are the fields of topic.Hub, in bytes. The first call of
	// [Node.Topics] reads them.
	TopicMaxMessage, TopicBuffer int
	TopicBudget                  int64
	// MaxPeers, MaxPendingPeers and HandshakeTimeout are the fields of p2p.Server.
	MaxPeers, MaxPendingPeers int
	HandshakeTimeout          time.Duration
	// MaxCircuits is the field of relay.Relay, but its default is 16,384.
	MaxCircuits int
	// MaxTable is the field of gossip.Gossip: the bytes for the table of members.
	MaxTable int
}

func (c *Config) limits() Limits {
	l := Limits{MaxPeers: c.MaxSessions, MaxCircuits: c.MaxCircuits}
	if c.MaxHandshakes != p2p.DefaultMaxPendingPeersOnDemand { // only 0 selects the lower default for dials
		l.MaxPendingPeers = c.MaxHandshakes
	}
	return l
}

func (n *Node) checkLimits() error {
	l := &n.Limits
	least := min(n.Workers, l.Queue, l.TopicMaxMessage, l.TopicBuffer, l.MaxPeers, l.MaxPendingPeers, l.MaxCircuits, l.MaxTable)
	if least < 0 || min(l.Budget, l.TopicBudget) < 0 || l.HandshakeTimeout < 0 {
		return errors.New("cluster: start: Workers or a field of Limits is negative")
	}
	return nil
}
