package cluster

import "sync/atomic"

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

func (s *scriptRestarts) counts() map[ScriptRestart]uint64 {
	return map[ScriptRestart]uint64{OutOfMemory: s[OutOfMemory].Load(), Stuck: s[Stuck].Load()}
}

// CountScriptRestart is called by package script for each node of the program when it replaces a VM.
func (n *Node) CountScriptRestart(reason ScriptRestart) {
	if int(reason) < len(n.restarts) {
		n.restarts[reason].Add(1)
	}
}
