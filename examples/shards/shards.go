// Package shards is an example to copy: counters, such as those of a rate limiter, that are spread over the
// members of a cluster. Each key is counted by its owner, so every member can count any key with one call.
//
// The counts are only in memory. If a member fails, its keys begin at 0 at their next owners, and during a network
// partition each side counts for itself. A rate limiter can tolerate that, but an account balance cannot. A real
// limiter would also expire its counters.
package shards

import (
	"context"
	"errors"
	"strconv"
	"sync"

	"kith/cluster"
	"kith/port"
)

// Counters are the part of one member, and its access to all others. They are safe for concurrent use.
type Counters struct {
	node *cluster.Node

	mu     sync.Mutex // protects counts
	counts map[string]int
}

// New lets a node take its share of the keys. It uses the ports 7000 and 7001.
func New(n *cluster.Node) (*Counters, error) {
	c := &Counters{node: n, counts: make(map[string]int)}
	return c, errors.Join(
		n.Handle(7000, "count", port.Request, port.HandlerFunc(c.count)),
		n.Handle(7001, "keys", port.Request, port.HandlerFunc(c.keys)),
	)
}

// Add adds one to the counter of a key and returns the result. If port.NotRun reports false for the error, the
// owner may have counted it.
func (c *Counters) Add(ctx context.Context, key string) (int, error) {
	reply, err := c.node.Service("count").RequestKey(ctx, key, []byte(key)) // the handler needs the key too
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(string(reply))
}

// count does not check that this member is the owner: callers may know before it does that the owner has failed.
func (c *Counters) count(_ context.Context, m *port.Message) ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.counts[string(m.Data)]++
	return []byte(strconv.Itoa(c.counts[string(m.Data)])), nil
}

// Keys returns how many keys each member has. If some do not answer, it returns the others and an error.
func (c *Counters) Keys(ctx context.Context) (map[string]int, error) {
	keys := make(map[string]int)
	var failures []error
	for r := range c.node.Service("keys").RequestAll(ctx, nil) {
		if r.Err == nil {
			keys[r.Name], r.Err = strconv.Atoi(string(r.Data))
		}
		failures = append(failures, r.Err)
	}
	return keys, errors.Join(failures...)
}

func (c *Counters) keys(context.Context, *port.Message) ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return []byte(strconv.Itoa(len(c.counts))), nil
}
