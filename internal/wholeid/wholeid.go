// Package wholeid reads the entries of the lists that admit nodes of an open network.
package wholeid

import "kith/node"

// Forms describes what Parse accepts.
const Forms = "a whole id, enode://… or enr:…"

// Parse returns the ID in a text that determines one node: a whole ID, or what the other lists of nodes accept. It ignores
// addresses and a generation. A name, a pattern or a short ID is not enough, because any node can choose a name, or try
// keys until its ID matches.
func Parse(text string) (id node.ID, ok bool) {
	if ref, err := node.ParseRef(text); err == nil {
		return ref.ID, true
	}
	n, err := node.Parse(text)
	if err != nil || n.Scheme != node.V4 {
		return node.ID{}, false
	}
	return n.ID, true
}
