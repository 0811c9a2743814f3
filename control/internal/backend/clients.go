package backend

import (
	"errors"
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"kith/node"
	"kith/port"
)

const (
	// maxClients is how many clients are kept open. Beyond it, the one that has been idle for the
	// longest time is closed, or the new one is not kept if all are in use.
	maxClients = 64
	// idleTimeout is how long an unused client is kept. Closing it immediately could lose
	// unreliable messages.
	idleTimeout = time.Minute
)

type target struct {
	ref     node.Ref
	number  uint16
	follows string // as in location: a call by id must not get a client that follows a name
}

type entry struct {
	client    *port.Client
	users     int
	idleSince time.Time   // if there are no users
	expiry    *time.Timer // nil until the first user has finished
	stale     bool        // no longer in the map; the last user closes the client
}

// clients keeps other nodes' ports open between calls, because each command makes only one. The
// zero value is ready to use.
type clients struct {
	mu      sync.Mutex // protects the fields below
	entries map[target]*entry
	opening map[target]bool // a client with its order is connecting
	seed    maphash.Seed    // of the orders; set with opening, and then constant
	closed  bool
}

// use runs f with a client for t, which connect creates if there is none. If an existing client
// fails because the port has changed, use tries again with a new one. connect passes its argument to oneway.WithOrder.
func (c *clients) use(t target, connect func(order uint64) (*port.Client, error), f func(*port.Client) error) error {
	if e := c.existing(t); e != nil {
		err := f(e.client)
		c.release(t, e, isStale(err))
		if !errors.Is(err, port.ErrNoPort) && !errors.Is(err, port.ErrWrongMode) {
			return err
		}
	}
	e, err := c.open(t, connect)
	if err != nil {
		return err
	}
	err = f(e.client)
	c.release(t, e, isStale(err))
	return err
}

// open adds a client whose messages follow those of the last one for t. Of concurrent commands, which have no order, only
// the first does that, because the others would wait until its client is closed.
func (c *clients) open(t target, connect func(order uint64) (*port.Client, error)) (*entry, error) {
	var order uint64
	if c.beginOpening(t) {
		defer c.endOpening(t)
		order = maphash.Comparable(c.seed, t)
	}
	client, err := connect(order)
	if err != nil {
		return nil, err
	}
	return c.add(t, client), nil
}

// beginOpening returns false if another command has opened a client for t, or is doing so.
func (c *clients) beginOpening(t target) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.opening[t] || c.entries[t] != nil {
		return false
	}
	if c.opening == nil {
		c.opening, c.seed = make(map[target]bool), maphash.MakeSeed()
	}
	c.opening[t] = true
	return true
}

func (c *clients) endOpening(t target) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.opening, t)
}

// isStale reports whether to replace a client that failed with err.
func isStale(err error) bool {
	stale := []error{port.ErrNoPort, port.ErrWrongMode, port.ErrStale, port.ErrClosed, port.ErrDraining}
	return slices.ContainsFunc(stale, func(s error) bool { return errors.Is(err, s) })
}

func (c *clients) existing(t target) *entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[t]
	if e != nil {
		e.users++
	}
	return e
}

func (c *clients) add(t target, client *port.Client) *entry {
	c.mu.Lock()
	var evicted *port.Client
	if len(c.entries) >= maxClients {
		evicted = c.evictLocked()
	}
	e := &entry{client: client, users: 1}
	if c.entries[t] != nil || c.closed || len(c.entries) >= maxClients {
		e.stale = true
	} else {
		if c.entries == nil {
			c.entries = make(map[target]*entry)
		}
		c.entries[t] = e
	}
	c.mu.Unlock()
	if evicted != nil {
		evicted.Close()
	}
	return e
}

// evictLocked removes the client that has been idle for the longest time, or returns nil if all are
// in use.
func (c *clients) evictLocked() *port.Client {
	var oldest target
	var found *entry
	for t, e := range c.entries {
		if e.users == 0 && (found == nil || e.idleSince.Before(found.idleSince)) {
			oldest, found = t, e
		}
	}
	if found == nil {
		return nil
	}
	delete(c.entries, oldest)
	return found.client
}

func (c *clients) release(t target, e *entry, stale bool) {
	c.mu.Lock()
	e.users--
	e.idleSince = time.Now()
	if stale && !e.stale {
		e.stale = true
		delete(c.entries, t)
	}
	closeNow := e.stale && e.users == 0
	if !e.stale && e.users == 0 {
		c.expireLaterLocked(t, e)
	}
	c.mu.Unlock()
	if closeNow {
		e.client.Close()
	}
}

// expireLaterLocked restarts the entry's timer. A new one for each call would hold memory for a minute of calls.
func (c *clients) expireLaterLocked(t target, e *entry) {
	if e.expiry == nil {
		e.expiry = time.AfterFunc(idleTimeout, func() { c.expire(t, e) })
	} else {
		e.expiry.Reset(idleTimeout)
	}
}

func (c *clients) expire(t target, e *entry) {
	c.mu.Lock()
	expired := c.entries[t] == e && e.users == 0 && time.Since(e.idleSince) >= idleTimeout
	if expired {
		delete(c.entries, t)
	}
	c.mu.Unlock()
	if expired {
		e.client.Close()
	}
}

// close closes all clients. Their calls fail.
func (c *clients) close() {
	c.mu.Lock()
	c.closed = true
	entries := c.entries
	c.entries = nil
	c.mu.Unlock()
	for _, e := range entries {
		e.client.Close()
	}
}
