package programs

import (
	"context"
	"encoding/binary"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/control/internal/frames"
	"kith/internal/balance"
	"kith/internal/inband"
	"kith/internal/optional"
	"kith/node"
	"kith/port"
)

// Members send records and then a reply that says "done". A program keeps that order among the frames that it has
// received, but a port passes on only maxUnanswered messages of a client. This file holds replies back until the earlier
// messages of their member are in the program too, unless a handler of those has suspended. Requests are held only briefly:
// they use up their handler's time, and the workers that other members need.

const (
	// stallAfter is how long a port may pass on no message before nothing waits for it, as in a thread that loops.
	stallAfter = 6 * time.Second
	stallPoll  = 250 * time.Millisecond
	// requestPatience is the age of a backlog from which requests overtake it. It covers a burst of posts, which a
	// program that keeps up handles in far less time.
	requestPatience = time.Second
)

// undelivered has the one-way messages that a port has not passed on to its programs. The zero value is ready to use.
type undelivered struct {
	passed atomic.Uint64 // messages

	mu        sync.Mutex // protects the fields below and those of the senders
	senders   map[node.ID]*queuedSender
	suspended map[node.ID]int // the clients of each member whose handler has suspended
	stalledAt uint64          // the value of passed at the last stall, or 0
}

// A queuedSender is a member whose messages have been waiting without a break.
type queuedSender struct {
	since   time.Time
	batches []chan struct{} // each is closed when its messages are passed on
	// overtake cancels the context ordered when a handler suspends or stalls. That lasts until no message waits,
	// because the next handlers would do the same.
	ordered  context.Context
	overtake func()
}

var _ optional.BatchWatcher[node.ID] = (*portGroup)(nil)

// BeginBatch records undelivered messages.
func (g *portGroup) BeginBatch(from node.ID) (done func()) {
	b, batch := &g.undelivered, make(chan struct{})
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.senders[from]
	if s == nil {
		s = &queuedSender{since: time.Now()}
		s.ordered, s.overtake = context.WithCancel(context.Background())
		if b.suspended[from] > 0 {
			s.overtake()
		}
		if b.senders == nil {
			b.senders = make(map[node.ID]*queuedSender)
		}
		b.senders[from] = s
	}
	s.batches = append(s.batches, batch)
	return func() { b.remove(from, batch) }
}

func (b *undelivered) remove(from node.ID, batch chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	close(batch)
	s := b.senders[from]
	s.batches = slices.DeleteFunc(s.batches, func(other chan struct{}) bool { return other == batch })
	if len(s.batches) == 0 {
		delete(b.senders, from)
	}
}

// suspend lets everything overtake the messages of a member. The caller must call resume later.
func (b *undelivered) suspend(from node.ID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.suspended == nil {
		b.suspended = make(map[node.ID]int)
	}
	b.suspended[from]++
	if s := b.senders[from]; s != nil {
		s.overtake()
	}
}

func (b *undelivered) resume(from node.ID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.suspended[from]--
	if b.suspended[from] == 0 {
		delete(b.suspended, from)
	}
}

// A place is behind the messages of a member that waited at a port at one moment.
type place struct {
	undelivered *undelivered
	sender      *queuedSender
	batches     []chan struct{}
}

// placeBehind returns false if there is nothing to wait for.
func (b *undelivered) placeBehind(from node.ID) (place, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.senders[from]
	switch {
	case s == nil, s.ordered.Err() != nil:
		return place{}, false
	case b.stalledAt != 0 && b.stalledAt == b.passed.Load():
		return place{}, false // otherwise each event would wait for stallAfter again
	}
	return place{b, s, slices.Clone(s.batches)}, true
}

// await waits until the messages are passed on or may be overtaken, or ctx is cancelled.
func (p place) await(ctx context.Context) {
	poll := time.NewTicker(stallPoll)
	defer poll.Stop()
	passed, quiet := p.undelivered.passed.Load(), time.Duration(0)
	for quiet < stallAfter {
		if len(p.batches) == 0 {
			return
		}
		select {
		case <-p.batches[0]:
			p.batches = p.batches[1:]
		case <-p.sender.ordered.Done():
			return
		case <-ctx.Done():
			return
		case <-poll.C:
			quiet += stallPoll
			if now := p.undelivered.passed.Load(); now != passed {
				passed, quiet = now, 0
			}
		}
	}
	p.sender.overtake()
	p.undelivered.mu.Lock()
	defer p.undelivered.mu.Unlock()
	p.undelivered.stalledAt = passed
}

// An order keeps the calls of one program behind one-way messages. The zero value keeps none.
type order struct {
	wanted bool                         // by the program
	ports  atomic.Pointer[[]*portGroup] // of mode send; replaced under portGroups.mu, never modified
}

func (o *order) list() []*portGroup {
	if ports := o.ports.Load(); ports != nil {
		return *ports
	}
	return nil
}

func (o *order) add(g *portGroup) {
	if o.wanted && g.terms.mode == port.Send {
		o.ports.Store(new(append(slices.Clone(o.list()), g)))
	}
}

func (o *order) remove(g *portGroup) {
	o.ports.Store(new(slices.DeleteFunc(slices.Clone(o.list()), func(other *portGroup) bool { return other == g })))
}

func (o *order) hasUnanswered() bool {
	return slices.ContainsFunc(o.list(), func(g *portGroup) bool { return g.UnconfirmedMessages() > 0 })
}

func (o *order) places(from node.ID) (all []place) {
	for _, g := range o.list() {
		if p, ok := g.undelivered.placeBehind(from); ok {
			all = append(all, p)
		}
	}
	return all
}

// holdCall delays the reply of a member, at most until its backlog has lasted for half of the timeout.
func (o *order) holdCall(ctx context.Context, from node.ID, timeout time.Duration) {
	for _, p := range o.places(from) {
		limited, cancel := context.WithDeadline(ctx, p.sender.since.Add(timeout/2))
		p.await(limited)
		cancel()
	}
}

// holdRequest delays the request of a member, which may commit its messages. Each port has goroutines of its own, so
// the request would otherwise overtake the messages that have arrived with it.
func (o *order) holdRequest(ctx context.Context, from node.ID) {
	if len(o.list()) == 0 {
		return
	}
	timeout := 2 * requestPatience
	if until, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(until))
	}
	o.holdCall(ctx, from, timeout)
}

// holdReply delays the answer of an operation. If the program then has messages to handle, it learns whose reply
// follows, so that it can continue the wait.
func (c *programConn) holdReply(ctx context.Context, id uint32, from node.ID, timeout time.Duration) {
	c.order.holdCall(ctx, from, timeout)
	if c.order.hasUnanswered() {
		ms := binary.BigEndian.AppendUint32(nil, uint32(timeout.Milliseconds()))
		c.out.Add(frames.Source, id, ms, []byte(from.String()))
	}
}

// isReply reports whether a handler has finished. Other errors say nothing about the member's messages.
func isReply(err error) bool { return err == nil || admin.Describe(err).Code == "EHANDLER" }

// A Tracer is the context for one call of a cluster.Service, and records the provider that it has called last.
type Tracer struct {
	context.Context
	Provider node.ID
}

var _ inband.Caller = (*Tracer)(nil)

// Attempted implements inband.Caller.
func (t *Tracer) Attempted(provider net.Addr, _ []byte) balance.Outcome {
	t.Provider = provider.(port.Addr).Node.ID
	return balance.Answered
}

// Sources implements inband.Caller.
func (t *Tracer) Sources() (_, _ <-chan struct{}) { return t.Done(), nil }

type passedArgs struct {
	Peer string `json:"peer"`
}

// passed answers when the program has received the one-way messages that have arrived from a member.
func (c *programConn) passed(id uint32, r *passedArgs) error {
	from, err := node.ParseRef(r.Peer)
	if err != nil {
		return c.refuse(id, exit.Errorf(exit.Usage, "", "passed: peer %q: %w", r.Peer, err))
	}
	return c.start(c.ctx, id, func(ctx context.Context, _ *operation) (any, error) {
		for _, p := range c.order.places(from.ID) {
			p.await(ctx)
		}
		return struct{}{}, ctx.Err()
	})
}
