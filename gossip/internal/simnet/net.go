// Package simnet simulates a network of gossip machines in one goroutine on virtual time, with
// latency, loss, partitions, pauses, crashes and restarts. The same seed gives the same run.
//
// Create a [Net], set its fields and call Boot or BootAll, then let time pass with Run or Until.
// The simulation uses only the [Machine] interface, so the machine's own tests and package sim can
// share it. Every message is encoded by its sender and parsed by its receiver.
package simnet

import (
	"crypto"
	"crypto/ed25519"
	"encoding/binary"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"time"

	"kith/gossip/internal/event"
	"kith/gossip/internal/wire"
	"kith/node"
)

// Machine is the part of machine.Machine that the network calls.
type Machine interface {
	Next() time.Duration
	Tick(now time.Duration)
	Receive(now time.Duration, from node.Ref, kind wire.Kind, payload []byte) error
	Take() ([]wire.Send, []event.Event)
	Meet(now time.Duration, all []*wire.Record, chains []*wire.Chain)
	Lookup(id [32]byte) *wire.Record
	Answered(host string, id node.ID)
	Closed(now time.Duration, ref node.Ref)
	Partners(now time.Duration) []*wire.Record
}

// A Net is a cluster and the network between its nodes. The first node is the seed of all others.
type Net[M Machine] struct {
	// Make creates the machine of a node that starts. The caller must set the fields of self that
	// depend on the cluster's configuration.
	Make func(x *Node[M], self wire.Record, seeds []string, rng *rand.Rand) (M, error)
	// Fail receives errors that no machine may cause: a message that is too large or cannot be parsed.
	Fail func(err error)
	// OnEvent is called for each event of a machine. It may be nil.
	OnEvent func(x *Node[M], e *event.Event)
	// OnReceive is called before each message is delivered. It may be nil.
	OnReceive func(x *Node[M], kind wire.Kind, payload []byte)

	Rand      *rand.Rand
	Now       time.Duration
	Nodes     []*Node[M]
	ByID      map[node.ID]*Node[M]
	Hash      Hash
	Delivered int // number of delivered messages

	Min, Max time.Duration            // one-way latency
	Loss     float64                  // share of lost messages
	Cut      func(a, b *Node[M]) bool // whether no message gets from a to b; nil for none
	Drop     func(a, b *Node[M]) bool // whether this message is lost, besides Loss; nil for none
	Mute     func(a *Node[M]) bool    // whether a forwards no news; nil for none

	// Relays is how many nodes, the first ones, are public and relay for the others, which are behind
	// routers. Zero means that all are public. Direct reports whether two nodes behind routers can
	// connect without a relay; nil means none. See route.
	Relays int
	Direct func(a, b *Node[M]) bool

	queue   queue
	hosts   map[string]*Node[M]
	records records
	chains  map[string]*wire.Chain
	closed  map[[2]int32]int32 // {to, from}: the generation whose session is known to be closed

	circuits map[[2]int32]*circuit[M] // by the indices of both nodes, the lower one first
}

// A Node is a node of the cluster, running or not.
type Node[M Machine] struct {
	Index       int
	ID          node.ID
	Generation  uint64 // of its latest generation
	Machine     M
	Notary      *Notary
	Up          bool
	DownAt      time.Duration // when it last stopped
	PausedUntil time.Duration
	Bytes       int // sent, including 60 for each packet
	// ClockAhead is how far its monotonic clock is ahead of others.
	ClockAhead time.Duration

	upSince time.Duration
	silent  bool            // it crashed without closing its sessions
	wakeAt  time.Duration   // when its next timer is due
	ends    []time.Duration // when each of its generations stopped
}

const never = time.Duration(math.MaxInt64)

// Ref identifies the latest generation of x.
func (x *Node[M]) Ref() node.Ref { return node.Ref{ID: x.ID, Generation: x.Generation} }

// Time returns the current time on the clock of x.
func (s *Net[M]) Time(x *Node[M]) time.Duration { return s.Now + x.ClockAhead }

// Key returns the public key of x, which its id encodes.
func (x *Node[M]) Key() crypto.PublicKey { return ed25519.PublicKey(x.ID[:]) }

// New returns a network of n nodes that are not running. The one-way latency is 1 to 100 ms.
func New[M Machine](seed uint64, n int) *Net[M] {
	s := &Net[M]{
		Rand: rand.New(rand.NewPCG(seed, 1)), ByID: map[node.ID]*Node[M]{}, Min: time.Millisecond, Max: 100 * time.Millisecond,
		hosts: map[string]*Node[M]{}, records: records{}, chains: map[string]*wire.Chain{}, closed: map[[2]int32]int32{}, circuits: map[[2]int32]*circuit[M]{},
	}
	for i := range n {
		x := &Node[M]{Index: i, Generation: 1000, wakeAt: never}
		for k := 0; k < 32; k += 8 {
			binary.BigEndian.PutUint64(x.ID[k:], s.Rand.Uint64())
		}
		x.Notary = &Notary{ID: x.ID, records: s.records, chains: s.chains}
		s.Nodes = append(s.Nodes, x)
		s.ByID[x.ID], s.hosts[Host(i)] = x, x
	}
	return s
}

// Host returns the address of node i.
func Host(i int) string { return fmt.Sprintf("10.%d.%d.%d:38080", i>>16, i>>8&255, i&255) }

// Boot starts the next generation of node i, which knows only its seed.
func (s *Net[M]) Boot(i int) *Node[M] {
	x := s.Nodes[i]
	x.Generation++
	var seeds []string
	if i != 0 {
		seeds = []string{Host(0)}
	}
	self := wire.Record{ID: x.ID, Generation: x.Generation, Name: fmt.Sprintf("n%d", i), Addresses: []string{Host(i)}, Version: [3]uint16{0, 1, 0}}
	s.describeReach(x, &self)
	m, err := s.Make(x, self, seeds, rand.New(rand.NewPCG(s.Rand.Uint64(), 2)))
	if err != nil {
		s.Fail(err)
		return x
	}
	x.Machine, x.Up, x.PausedUntil, x.ClockAhead, x.wakeAt = m, true, 0, 0, never
	x.upSince, x.silent = s.Now, false
	x.ends = append(x.ends, never)
	s.Settle(x)
	return x
}

// BootAll starts all nodes with complete tables, like a cluster that has been running for some
// time.
func (s *Net[M]) BootAll() {
	for range s.BootEach() {
		continue
	}
}

// BootEach is BootAll as an iterator that can be stopped: 1,000 nodes take a second, 10,000 take
// minutes.
func (s *Net[M]) BootEach() iter.Seq[*Node[M]] {
	return func(yield func(*Node[M]) bool) {
		var records []*wire.Record
		var chains []*wire.Chain
		for i, x := range s.Nodes {
			s.Boot(i)
			chain, err := x.Notary.Certify(x.ID, x.Notary.Chain())
			if err != nil {
				s.Fail(err)
			}
			records, chains = append(records, x.Machine.Lookup(x.ID)), append(chains, chain)
		}
		for _, x := range s.Nodes {
			if x.Index != 0 {
				x.Machine.Answered(Host(0), s.Nodes[0].ID)
			}
			x.Machine.Meet(s.Time(x), records, chains)
			s.schedule(x)
			if !yield(x) {
				return
			}
		}
	}
}

// Settle sends the messages of x and reports its events. Callers need it only after direct calls of
// a machine.
func (s *Net[M]) Settle(x *Node[M]) {
	out, happened := x.Machine.Take()
	for i := range happened {
		s.Hash.add(uint64(x.Index)<<8 | uint64(happened[i].Kind))
		if s.OnEvent != nil {
			s.OnEvent(x, &happened[i])
		}
	}
	for i := range out {
		s.send(x, &out[i])
	}
	s.schedule(x)
}

// schedule sets the timer of x. An earlier timer becomes invalid, because only the one at wakeAt
// counts.
func (s *Net[M]) schedule(x *Node[M]) {
	if at := max(x.Machine.Next()-x.ClockAhead, s.Now); at < x.wakeAt {
		x.wakeAt = at
		s.queue.push(item{at: at, to: int32(x.Index), run: x.run(), what: timer})
	}
}

func (x *Node[M]) run() int32 { return int32(len(x.ends)) - 1 }

// Run lets time pass.
func (s *Net[M]) Run(d time.Duration) { s.Until(s.Now+d, func() bool { return false }) }

// Until lets time pass until end, or until done, called every 10 ms, returns true. It returns
// done's last result.
func (s *Net[M]) Until(end time.Duration, done func() bool) bool {
	next := s.Now
	for len(s.queue.heap) > 0 && s.queue.next() <= end {
		if at := s.queue.next(); at >= next {
			if done() {
				return true
			}
			next = at + 10*time.Millisecond
		}
		e := s.queue.pop()
		s.Now = e.at
		s.step(&e)
	}
	s.Now = end
	return done()
}

func (s *Net[M]) step(e *item) {
	if e.what == call {
		e.do()
		return
	}
	x := s.Nodes[e.to]
	switch {
	case !x.Up || (e.what == timer && (x.run() != e.run || x.wakeAt != e.at)):
	case x.PausedUntil > s.Now:
		e.at = x.PausedUntil
		if e.what == timer {
			x.wakeAt = e.at
		}
		s.queue.reinsert(*e)
	case e.what == timer:
		x.wakeAt = never
		if now := s.Time(x); x.Machine.Next() <= now {
			x.Machine.Tick(now)
		}
		s.Settle(x)
	case !s.undeliverable(e):
		from := s.Nodes[e.from]
		s.Delivered++
		s.Hash.add(uint64(e.at))
		s.Hash.add(uint64(e.to)<<40 | uint64(e.from)<<16 | uint64(e.kind))
		s.Hash.bytes(e.payload)
		if s.OnReceive != nil {
			s.OnReceive(x, e.kind, e.payload)
		}
		if err := x.Machine.Receive(s.Time(x), node.Ref{ID: from.ID, Generation: e.gen}, e.kind, e.payload); err != nil {
			s.Fail(fmt.Errorf("n%d: %v from n%d: %w", x.Index, e.kind, from.Index, err))
		}
		s.Settle(x)
	}
}

// undeliverable reports whether the sender had stopped before sending, or the receiver has seen the
// end of the session.
func (s *Net[M]) undeliverable(e *item) bool {
	if s.Nodes[e.from].ends[e.run] < e.sent {
		return true
	}
	run, ok := s.closed[[2]int32{e.to, e.from}]
	return ok && run == e.run
}

// A Hash identifies a run: it covers everything that has happened, in order. It is not
// cryptographic.
type Hash uint64

func (h *Hash) add(v uint64) {
	x := (uint64(*h) ^ v) * 0x9e3779b97f4a7c15
	*h = Hash(x ^ x>>32)
}

func (h *Hash) bytes(b []byte) {
	h.add(uint64(len(b)))
	for ; len(b) >= 8; b = b[8:] {
		h.add(binary.LittleEndian.Uint64(b))
	}
	for _, c := range b {
		h.add(uint64(c))
	}
}
