package programs

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"kith/internal/oneway"
	"kith/node"
	"kith/port"
)

// A program handles one message of each client at a time in the mode send, and queues the others. This file keeps a
// client with one program, and keeps a client whose handler is stuck from using the room of the others.

const (
	// sendWindow is the weight that a program may have unanswered. A client gets as much as it leaves free, so half of it.
	sendWindow = 128 << 20
	// minWeight lets one sum limit both the bytes and the number of messages.
	minWeight = sendWindow / 2 / maxUnanswered
	// maxBusyClients limits the messages of a program beyond sendWindow, where each client still gets one.
	maxBusyClients = 4096
	// minSweep is how many clients a port remembers before it forgets idle ones.
	minSweep = 4096
)

// A clientID identifies a port.Client.
type clientID struct {
	sender node.ID
	number uint64
}

// A load counts unanswered messages.
type load struct{ messages, weight int }

// A sendingClient sends to a port of the mode send.
type sendingClient struct {
	group    *portGroup
	sender   node.ID
	number   uint32        // by which programs know it; never 0
	answered chan struct{} // wakes send; has room for one

	// These are protected by sendingClients.mu.
	program   *programPort // has its unanswered messages; may be nil if there are none
	load      load
	since     time.Time // when the program could begin with the oldest of them
	suspended bool      // a handler has yielded since load was last empty
	recent    bool      // it has sent since the last sweep
}

// sendingClients are those of one port. The zero value is ready to use.
type sendingClients struct {
	unanswered atomic.Int64 // messages, also at programs that have left the port

	mu         sync.Mutex // protects the fields below and programPort.load; taken before programPort.mu and backlog.mu
	byID       map[clientID]*sendingClient
	lastNumber uint32
	sweepAt    int
}

// send waits until the program of a message's client has room for it.
func (g *portGroup) send(ctx context.Context, m *port.Message) error {
	id := clientID{m.From.ID, oneway.ClientOf(ctx)}
	for len(g.list()) > 0 {
		d := g.admit(id, max(len(m.Data), minWeight))
		if d.port != nil {
			_, err := d.port.post(ctx, d, m)
			if err == nil {
				return nil
			}
			d.client.uncount(d)
			if !errors.Is(err, port.ErrBusy) && !errors.Is(err, port.ErrDraining) {
				return err
			}
		}
		select {
		case <-d.client.answered:
		case <-time.After(roomPatience): // for other clients' answers, and for changes of the programs
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return port.ErrDraining // the last program has left
}

// admit counts a message at the program of its client. The delivery has no port if the message has to wait.
func (g *portGroup) admit(id clientID, weight int) delivery {
	g.clients.mu.Lock()
	defer g.clients.mu.Unlock()
	c := g.clientLocked(id)
	p := g.programLocked(c)
	if p == nil || !c.fitsLocked(p) {
		return delivery{client: c}
	}
	if c.load.messages == 0 {
		c.since = time.Now()
	}
	c.program = p
	c.countLocked(p, load{1, weight})
	return delivery{client: c, port: p, group: g, weight: weight}
}

func (g *portGroup) clientLocked(id clientID) *sendingClient {
	all := &g.clients
	c := all.byID[id]
	if c == nil {
		if len(all.byID) >= all.sweepAt {
			all.sweepLocked()
		}
		all.lastNumber = max(all.lastNumber+1, 1)
		c = &sendingClient{group: g, sender: id.sender, number: all.lastNumber, answered: make(chan struct{}, 1)}
		all.byID[id] = c
	}
	c.recent = true
	return c
}

// sweepLocked forgets the clients that have been idle since the last sweep, because a handler does not learn of their end.
func (all *sendingClients) sweepLocked() {
	kept := make(map[clientID]*sendingClient)
	for id, c := range all.byID {
		if c.recent || c.load.messages > 0 {
			c.recent = false
			kept[id] = c
		}
	}
	all.byID, all.sweepAt = kept, len(kept)+minSweep
}

// forget removes the idle clients of a program that has left, which would keep its connection in memory.
func (all *sendingClients) forget(p *programPort) {
	all.mu.Lock()
	defer all.mu.Unlock()
	maps.DeleteFunc(all.byID, func(_ clientID, c *sendingClient) bool { return c.program == p && c.load.messages == 0 })
}

// programLocked returns the program for the next message of a client, or nil if that has to wait.
func (g *portGroup) programLocked(c *sendingClient) *programPort {
	if c.program != nil && c.program.isActive() {
		return c.program
	}
	programs := slices.Collect(g.inTurn())
	if slices.ContainsFunc(programs, (*programPort).isActive) { // otherwise those that drain get the last messages
		programs = slices.DeleteFunc(programs, func(p *programPort) bool { return !p.isActive() })
	}
	switch {
	case slices.Contains(programs, c.program):
		return c.program
	case c.load.messages > 0:
		return nil // another program would overtake these
	}
	if i := slices.IndexFunc(programs, c.fitsLocked); i >= 0 {
		return programs[i]
	}
	return nil
}

func (c *sendingClient) fitsLocked(p *programPort) bool {
	switch {
	case p.conn.out.IsFull():
		return false
	case c.load.messages == 0:
		return p.load.messages < maxBusyClients
	}
	return c.load.weight < sendWindow-p.load.weight
}

func (c *sendingClient) countLocked(p *programPort, change load) {
	for _, l := range []*load{&c.load, &p.load} {
		l.messages += change.messages
		l.weight += change.weight
	}
	c.group.clients.unanswered.Add(int64(change.messages))
}

// uncount undoes admit.
func (c *sendingClient) uncount(d delivery) {
	c.group.clients.mu.Lock()
	defer c.group.clients.mu.Unlock()
	c.uncountLocked(d)
}

func (c *sendingClient) uncountLocked(d delivery) {
	c.countLocked(d.port, load{-1, -d.weight})
	if c.suspended && c.load.messages == 0 {
		c.suspended = false
		c.group.undelivered.resume(c.sender)
	}
}

// release records the answer to a message, and returns its time without the wait behind the client's earlier ones.
func (c *sendingClient) release(d delivery) (took time.Duration) {
	c.group.clients.mu.Lock()
	defer c.group.clients.mu.Unlock()
	took = time.Since(c.since)
	c.since = c.since.Add(took)
	c.uncountLocked(d)
	select {
	case c.answered <- struct{}{}:
	default:
	}
	return took
}

// suspend records that a handler waits, perhaps for a reply of the client's member.
func (c *sendingClient) suspend() {
	c.group.clients.mu.Lock()
	defer c.group.clients.mu.Unlock()
	if !c.suspended && c.load.messages > 0 {
		c.suspended = true
		c.group.undelivered.suspend(c.sender)
	}
}
