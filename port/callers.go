package port

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"kith/internal/accesslog"
	"kith/node"
)

// A Caller is a node that calls a port.
type Caller struct {
	// Node is the latest generation of the node that has opened the port.
	Node node.Ref
	// Name is the name that this generation has proved, as in Message.Caller.
	Name string
	// Calls is the number of requests, messages and connections from all generations of the node, also of those
	// that had to be rejected because too many were waiting.
	Calls uint64
}

// Callers returns the nodes that call a port or have called it since it was added, those with the most
// calls first. Of the nodes that do not have the port open any longer, it remembers the 64 with the
// most calls.
func (m *Mux) Callers(number uint16) []Caller {
	m.setUp()
	s := m.service(number)
	if s == nil {
		return nil
	}
	all := s.callers.list()
	slices.SortStableFunc(all, func(a, b Caller) int { return cmp.Or(cmp.Compare(b.Calls, a.Calls), cmp.Compare(a.Name, b.Name)) })
	return all
}

// maxCallers limits the callers without an open stream that a port remembers.
const maxCallers = 64

// callers has the callers of a port.
type callers struct {
	mu   sync.Mutex // protects the fields below
	byID map[node.ID]*caller
	idle int // callers without open streams
}

// A caller is counted by the readers of its sessions and by workers.
type caller struct {
	calls      atomic.Uint64
	unrecorded accesslog.Counter

	// Protected by callers.mu.
	ref     node.Ref
	name    string
	streams int
}

// enter is called when a node opens the port, and leave when it leaves.
func (t *callers) enter(l *link) *caller {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.byID[l.peer.ID]
	switch {
	case c == nil:
		if t.byID == nil {
			t.byID = make(map[node.ID]*caller)
		}
		c = new(caller)
		t.byID[l.peer.ID] = c
	case c.streams == 0:
		t.idle--
	}
	c.ref, c.name = l.peer, l.callerName()
	c.streams++
	return c
}

func (t *callers) leave(c *caller) {
	t.mu.Lock()
	defer t.mu.Unlock()
	c.streams--
	if c.streams > 0 {
		return
	}
	t.idle++
	if t.idle <= maxCallers {
		return
	}
	least := c
	for _, other := range t.byID {
		if other.streams == 0 && other.calls.Load() < least.calls.Load() {
			least = other
		}
	}
	delete(t.byID, least.ref.ID)
	t.idle--
}

// count counts a connection.
func (t *callers) count(l *link) {
	c := t.enter(l)
	c.calls.Add(1)
	t.leave(c)
}

func (t *callers) list() []Caller {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := make([]Caller, 0, len(t.byID))
	for _, c := range t.byID {
		if n := c.calls.Load(); n > 0 {
			all = append(all, Caller{c.ref, c.name, n})
		}
	}
	return all
}
