// Package udpflow has what the layers of a UDP tunnel share: how its connection is requested, and its counters.
package udpflow

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// Mode is the port.Mode in the frame that accepts a connection with datagrams. No port is announced with it.
const Mode = 5

type requestKey struct{}

// Request returns a context in which a dial of a port opens a connection with datagrams, or fails with port.ErrWrongMode.
func Request(ctx context.Context) context.Context { return context.WithValue(ctx, requestKey{}, true) }

// Requested reports whether ctx is from Request.
func Requested(ctx context.Context) bool { return ctx.Value(requestKey{}) != nil }

// A Cause is why a datagram was dropped.
type Cause int

// The causes.
const (
	NoConnection Cause = iota // the connection could not be opened, or has failed
	Congestion                // it has waited too long, or its queue was full
	OtherUser                 // its client belongs to a user who is not admitted
	UnknownUser               // the system could not name the user of its sender
	NoClient                  // it is a reply, and its client has closed its socket or has been forgotten
	SocketError               // a socket could not be opened, or has not taken it
	causes
)

var causeNames = [causes]string{"no_connection", "congestion", "other_user", "unknown_user", "no_client", "socket_error"}

// String returns the name of the cause in the status and the metrics.
func (c Cause) String() string { return causeNames[c] }

// A Counter belongs to a forward or an exposed port.
type Counter struct {
	Flows     atomic.Int64
	Delivered atomic.Uint64 // datagrams that have been sent to a client or to the service
	Dropped   [causes]atomic.Uint64
}

// Drop counts n datagrams.
func (c *Counter) Drop(why Cause, n int) { c.Dropped[why].Add(uint64(n)) }

// Stats is a snapshot of a Counter.
type Stats struct {
	Port      uint16            `json:"port,omitempty"` // of an exposed service; 0 for a forward
	Address   string            `json:"address"`        // of the service, or at which the forward listens
	Flows     int               `json:"flows"`
	Delivered uint64            `json:"delivered"`
	Dropped   map[string]uint64 `json:"dropped"` // has every cause
}

// A Table has the counters of a node. The zero value is ready to use.
type Table struct {
	mu   sync.Mutex
	ends map[*Counter]end
}

type end struct {
	address string
	port    uint16
}

// Add lists a counter until remove is called. The port is 0 for a forward.
func (t *Table) Add(c *Counter, port uint16, address string) (remove func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ends == nil {
		t.ends = make(map[*Counter]end)
	}
	t.ends[c] = end{address, port}
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.ends, c)
	}
}

// Stats returns the forwards by address, and then the ports by number. It adds up the forwards of containers that have the
// same address, because a metric cannot have the same labels twice.
func (t *Table) Stats() []Stats {
	t.mu.Lock()
	defer t.mu.Unlock()
	sums := make(map[end]Stats)
	for c, e := range t.ends {
		s, ok := sums[e]
		if !ok {
			s = Stats{Port: e.port, Address: e.address, Dropped: make(map[string]uint64)}
		}
		s.Flows += int(c.Flows.Load())
		s.Delivered += c.Delivered.Load()
		for why := range causes {
			s.Dropped[why.String()] += c.Dropped[why].Load()
		}
		sums[e] = s
	}
	return slices.SortedFunc(maps.Values(sums), func(a, b Stats) int {
		return cmp.Or(cmp.Compare(a.Port, b.Port), cmp.Compare(a.Address, b.Address))
	})
}
