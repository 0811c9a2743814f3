package cluster

import (
	"cmp"

	"kith/internal/safetext"
	"kith/node"
	"kith/port"
)

// A Caller is a member that calls a port of this node.
type Caller struct {
	// Ref is the latest generation of the member that has opened the port.
	Ref node.Ref
	// Name is the name in its certificate, on one line without control characters. If members have no
	// certificates, it is the name that the member says it has, or else the beginning of its id.
	Name string
	// Calls is the number of requests, messages and connections since the port was added.
	Calls uint64
}

// maxCallers limits the result of Callers.
const maxCallers = 20

// Callers returns the members that call a port of this node, those with the most calls first, at most 20.
// Members that have closed their connections to the port are included, but may be forgotten if more than 64
// of them have called it more often. Callers also works after Close.
func (n *Node) Callers(number uint16) []Caller {
	c := n.latest()
	if c == nil {
		return nil
	}
	var all []Caller
	for _, caller := range c.mux.Callers(number) {
		if len(all) == maxCallers {
			break
		}
		all = append(all, Caller{caller.Node, c.callerText(&caller), caller.Calls})
	}
	return all
}

func (c *core) callerText(caller *port.Caller) string {
	name := caller.Name
	if name == "" {
		m, _ := c.gossip.Member(caller.Node.ID)
		name = cmp.Or(m.Name, caller.Node.ID.Short())
	}
	return safetext.Line(name, maxCallerName)
}

// maxCallerName is the number of characters of a name that are shown.
const maxCallerName = 64
