// Package overlay keeps a node connected to the network of discv4 or discv5.
//
// An [Overlay] contains what both have in common: it fills the routing table, checks the nodes in
// it, and performs lookups. A [Protocol], such as v4.Machine or v5.Machine, handles the received
// packets, sends the requests of the Overlay, and reports with [Overlay.OnPong] which nodes have
// answered.
//
// Everything runs on a [Loop], which has no clock, socket or goroutine, and runs all callbacks one
// after the other. This allows tests with a thousand nodes, in which an hour takes a second.
package overlay

import (
	"errors"
	"math/rand/v2"
	"net/netip"
	"time"

	"kith/discover/internal/table"
	"kith/node"
)

// A Protocol exchanges packets with other nodes. Each request calls done exactly once, with the
// response or an error, and never before the method returns.
type Protocol interface {
	// Receive handles a packet, which it must not keep. It does nothing and returns false if the
	// packet belongs to another protocol.
	Receive(now time.Time, from netip.AddrPort, packet []byte) bool
	// Ping checks that a node answers.
	Ping(now time.Time, c table.Contact, done func(now time.Time, err error))
	// Find requests the nodes that a node knows near the target, and returns those that
	// Loop.Plausible accepts.
	Find(now time.Time, c table.Contact, t *Target, done func(now time.Time, found []table.Contact, err error))
	// Record requests the record of a node. The result has a valid signature and belongs to the
	// node.
	Record(now time.Time, c table.Contact, done func(now time.Time, r *node.Record, err error))
}

// ErrNoAnswer is wrapped by the error of a request that timed out.
var ErrNoAnswer = errors.New("no answer")

const (
	// refresh is the average interval between the lookups that fill the table. It varies by half,
	// so that nodes that started together do not stay synchronized.
	refresh = 20 * time.Minute
	// While few nodes are known, the lookups are repeated after firstRetry, which doubles up to
	// lastRetry, or up to settledRetry while the same number of nodes answers: the network is small.
	firstRetry   = time.Second
	lastRetry    = 30 * time.Second
	settledRetry = 5 * time.Minute
	// Once the interval has reached inboundRetry, nodes that only contacted us are queried too,
	// although others should know more.
	inboundRetry = 4 * time.Second
	// fewNodes is how many live nodes that we have found are enough. With fewer, the lookups are
	// repeated soon and include the boot nodes. Nodes that contacted us do not count, because they
	// may all belong to one attacker.
	fewNodes = 8
	// maxDistant is how many lookups fill the distant buckets.
	maxDistant = 3
	maxChecks  = 32
)

// An Overlay keeps a node connected to a network.
type Overlay struct {
	Loop  *Loop
	Table *table.Table
	Rand  *rand.Rand
	// Protocol must be set before any other use.
	Protocol Protocol

	boot      []table.Contact
	checks    int
	found     int // Table.CountFound at the last refresh
	refreshAt time.Time
	retry     time.Duration                                     // 0 if enough nodes are known
	fetching  map[node.ID][]func(now time.Time, r *node.Record) // callbacks that wait for a node's record
}

// New returns an Overlay that runs on l, with r for random choices.
func New(l *Loop, r *rand.Rand) *Overlay {
	o := &Overlay{Loop: l, Table: table.New(l.Self.ID, r), Rand: r, fetching: make(map[node.ID][]func(time.Time, *node.Record))}
	l.all = append(l.all, o)
	return o
}

// Bootstrap sets the nodes to query first, and whenever too few others are known.
func (o *Overlay) Bootstrap(now time.Time, boot []table.Contact) {
	o.boot, o.refreshAt, o.retry = boot, now, 0
}

func (o *Overlay) next(now time.Time) time.Time {
	next := o.refreshAt
	if o.checks < maxChecks && o.Table.Next(now).Before(next) {
		next = o.Table.Next(now)
	}
	return next
}

func (o *Overlay) tick(now time.Time) {
	for o.checks < maxChecks {
		c, ok := o.Table.Due(now)
		if !ok {
			break
		}
		o.check(now, c)
	}
	if !o.refreshAt.After(now) {
		o.refresh(now)
	}
}

func (o *Overlay) check(now time.Time, c table.Contact) {
	o.checks++
	o.Protocol.Ping(now, c, func(now time.Time, err error) {
		o.checks--
		if err != nil { // otherwise the Protocol has called OnPong
			o.Table.MarkFailed(now, c.ID)
		}
		if o.retry > lastRetry && o.Table.CountFound() < o.found { // a small network has lost a node
			o.retry, o.refreshAt = lastRetry, now
		}
	})
}

// refresh looks up our own ID, to find our neighbours, and then distant nodes. While few nodes are
// known it is repeated soon: others may have joined later, or responses may have been lost.
func (o *Overlay) refresh(now time.Time) {
	found, limit := o.Table.CountFound(), lastRetry
	if found > 0 && found == o.found {
		limit = settledRetry
	}
	o.found = found
	switch {
	case found < fewNodes:
		o.retry = min(max(2*o.retry, firstRetry), limit)
		o.refreshAt = now.Add(o.retry)
	case o.retry != 0:
		o.retry = 0
		o.refreshAt = now.Add(lastRetry) // once more after they have added us to their tables
	default:
		o.refreshAt = now.Add(refresh/2 + time.Duration(o.Rand.Int64N(int64(refresh))))
	}
	o.Lookup(now, TargetOf(o.Loop.Self.Key), nil, func(now time.Time, found []table.Contact) {
		if len(found) > 0 {
			o.fillDistant(now, maxDistant)
		}
	})
}

// fillDistant performs up to times lookups at the distance where the fewest nodes are known.
func (o *Overlay) fillDistant(now time.Time, times int) {
	distance, enough := o.Table.Sparsest()
	if times == 0 || (enough && times < maxDistant) {
		return
	}
	t := RandomTarget(o.Rand)
	for table.Distance(t.ID, o.Loop.Self.ID) != distance {
		t = RandomTarget(o.Rand)
	}
	o.Lookup(now, t, nil, func(now time.Time, _ []table.Contact) { o.fillDistant(now, times-1) })
}

// OnRequest is called by the Protocol for a request from a proved address. seq is the number of the
// node's record.
func (o *Overlay) OnRequest(now time.Time, c table.Contact, seq uint64) {
	o.Table.AddInbound(now, c)
	o.update(now, c, seq)
}

// OnPong is called by the Protocol when a node has answered a ping from c.Addr. seq is the number
// of its record, or 0.
func (o *Overlay) OnPong(now time.Time, c table.Contact, seq uint64) {
	o.Table.MarkLive(now, c)
	o.update(now, c, seq)
}

func (o *Overlay) update(now time.Time, c table.Contact, seq uint64) {
	known, ok := o.Table.Get(c.ID)
	if ok && known.Addr == c.Addr && seq > 0 && (known.Record == nil || known.Record.Seq() < seq) {
		o.record(now, c, func(time.Time, *node.Record) {})
	}
}

// record passes a node's record to then, or nil if the request fails. It combines simultaneous
// requests.
func (o *Overlay) record(now time.Time, c table.Contact, then func(now time.Time, r *node.Record)) {
	waiting, asked := o.fetching[c.ID]
	o.fetching[c.ID] = append(waiting, then)
	if asked {
		return
	}
	o.Protocol.Record(now, c, func(now time.Time, r *node.Record, err error) {
		if err == nil {
			o.Table.Learn(c.ID, r)
		}
		waiting := o.fetching[c.ID]
		delete(o.fetching, c.ID)
		for _, then := range waiting {
			then(now, r)
		}
	})
}
