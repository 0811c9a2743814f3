package cluster

import (
	"math/big"
	"time"

	"kith/cert"
	"kith/gossip"
)

// Deprecated: Use the field EventCounts of [Node.Status].
func (n *Node) EventCounts() map[gossip.EventKind]uint64 { return n.Status().EventCounts }

// Deprecated: Use the field FirstExpiry of [Node.Status].
func (n *Node) FirstExpiry() time.Time { return n.Status().FirstExpiry }

// Deprecated: Use the field ListNumber of [Node.Status].
func (n *Node) ListNumber() *big.Int { return n.Status().ListNumber }

// Deprecated: Use the field ScriptRestarts of [Node.Status].
func (n *Node) ScriptRestarts() map[ScriptRestart]uint64 { return n.restarts.counts() }

// Deprecated: Use the field RenewalErr of [Node.Status].
func (n *Node) RenewalErr() error { return n.Status().RenewalErr }

// Deprecated: Use the field History of [Node.Status].
func (n *Node) History() History { return n.Status().History }

// Deprecated: Use the field ClockOffset of [Node.Status].
func (n *Node) ClockOffset() (ahead time.Duration, ok bool) {
	if offset := n.Status().ClockOffset; offset != nil {
		return *offset, true
	}
	return 0, false
}

// Deprecated: Use the field Expiring of [Node.Status], or for another time [cert.Snapshot.Expiring].
func (n *Node) Expiring(now time.Time) []cert.Expiring {
	if c := n.latest(); c != nil && c.certs != nil {
		return c.certs.Current().Expiring(now)
	}
	return nil
}

// Deprecated: Use [Node.Ready], or the field Draining of [Node.Status].
func (n *Node) Draining() bool {
	c := n.latest()
	return c != nil && c.draining.Load()
}
