package cluster

import (
	"cmp"
	"math/big"
	"sync/atomic"
	"time"

	"kith/gossip"
)

// EventCounts returns how many events of each kind there have been since Start, also after Close.
func (n *Node) EventCounts() map[gossip.EventKind]uint64 {
	if r := n.latest(); r != nil {
		return r.gossip.EventCounts()
	}
	return nil
}

// FirstExpiry returns when the first certificate of a living member expires, including that of this node.
// It is zero before Start and if members have no certificates.
func (n *Node) FirstExpiry() time.Time {
	if r := n.latest(); r != nil {
		return r.gossip.FirstExpiry()
	}
	return time.Time{}
}

// ListNumber returns the number of the newest revocation list that this node uses, or 0 if there is none.
// With several authorities it is the highest.
func (n *Node) ListNumber() *big.Int {
	highest := new(big.Int)
	r := n.latest()
	if r == nil || r.certs == nil {
		return highest
	}
	for _, list := range r.certs.Current().Trust.Lists() {
		if number := cmp.Or(list.Number, new(big.Int)); number.Cmp(highest) > 0 {
			highest = number
		}
	}
	return highest
}

// A ScriptRestart is the reason why the VM of a script was replaced, which loses what its handlers kept in
// variables.
type ScriptRestart uint8

const (
	// OutOfMemory means that the script has reached its limit of memory.
	OutOfMemory ScriptRestart = iota
	// Stuck means that the script did not stop in time.
	Stuck

	restartReasons = iota
)

// String returns "memory" or "stuck".
func (r ScriptRestart) String() string {
	if r == Stuck {
		return "stuck"
	}
	return "memory"
}

// scriptRestarts counts the restarts by reason.
type scriptRestarts [restartReasons]atomic.Uint64

// CountScriptRestart is called by package script for each node of the program when it replaces a VM.
func (n *Node) CountScriptRestart(reason ScriptRestart) {
	if int(reason) < len(n.restarts) {
		n.restarts[reason].Add(1)
	}
}

// ScriptRestarts returns how often VMs of scripts were replaced while this node ran.
func (n *Node) ScriptRestarts() map[ScriptRestart]uint64 {
	counts := make(map[ScriptRestart]uint64, len(n.restarts))
	for i := range n.restarts {
		counts[ScriptRestart(i)] = n.restarts[i].Load()
	}
	return counts
}
