// Package sim simulates a network for tests of discovery: thousands of nodes in one goroutine, on
// virtual time, with delay, packet loss and failed nodes.
//
// Call Add with the Loop of each node, and then Run. All packets are really encoded and decoded.
// Runs with the same seed are identical.
package sim

import (
	"container/heap"
	"math/rand/v2"
	"net/netip"
	"time"

	"kith/crypto"
	"kith/discover/internal/overlay"
	"kith/node"
)

// A Network carries packets between nodes.
type Network struct {
	Now  time.Time
	Rand *rand.Rand
	// Delay is the minimum delay, and Jitter the maximum additional one.
	Delay, Jitter time.Duration
	// Loss is the share of lost packets, from 0 to 1.
	Loss float64
	// Watch, if it is set, sees every packet, and drops it by returning false.
	Watch func(from, to netip.AddrPort, packet []byte) bool
	// Packets and Bytes count what was sent.
	Packets, Bytes int

	nodes  map[netip.AddrPort]*Node
	events events
	count  uint64
	old    overlay.Out
}

// New returns a network for a seed.
func New(seed uint64) *Network {
	return &Network{
		Now: time.Unix(1766000000, 0), Rand: rand.New(rand.NewPCG(seed, 0)),
		Delay: 20 * time.Millisecond, Jitter: 60 * time.Millisecond, nodes: make(map[netip.AddrPort]*Node),
	}
}

// A Node is a node in the network.
type Node struct {
	Addr netip.AddrPort
	Loop *overlay.Loop // nil for a node that has only Receive
	// Receive, if it is set, replaces the Loop.
	Receive func(from netip.AddrPort, packet []byte)
	net     *Network
	wake    time.Time // when the Loop will be called
	removed bool
}

// Add adds a node, or replaces the one with the same address.
func (n *Network) Add(at netip.AddrPort, l *overlay.Loop) *Node {
	nd := &Node{Addr: at, Loop: l, net: n}
	if old := n.nodes[at]; old != nil {
		old.removed = true
	}
	n.nodes[at] = nd
	if l != nil {
		nd.Do(l.Run)
	}
	return nd
}

// Remove makes the node fail.
func (nd *Node) Remove() {
	nd.removed = true
	if nd.net.nodes[nd.Addr] == nd {
		delete(nd.net.nodes, nd.Addr)
	}
}

// Do calls f and sends the resulting packets.
func (nd *Node) Do(f func(now time.Time)) {
	n := nd.net
	f(n.Now)
	n.old = nd.Loop.Take(n.old)
	for _, p := range n.old.Packets {
		nd.Send(p.To, p.Bytes)
	}
	if next := nd.Loop.Next(n.Now); nd.wake.IsZero() || next.Before(nd.wake) {
		nd.wake = next
		n.at(next, func() {
			if !nd.removed && !nd.wake.After(n.Now) {
				nd.wake = time.Time{}
				nd.Do(nd.Loop.Run)
			}
		})
	}
}

// Send sends a copy of packet.
func (nd *Node) Send(to netip.AddrPort, packet []byte) { nd.net.Send(nd.Addr, to, packet) }

// Send sends a packet, possibly with a forged source address.
func (n *Network) Send(from, to netip.AddrPort, packet []byte) {
	n.Packets++
	n.Bytes += len(packet)
	if (n.Watch != nil && !n.Watch(from, to, packet)) || n.Rand.Float64() < n.Loss {
		return
	}
	b := append([]byte(nil), packet...)
	n.at(n.Now.Add(n.Delay+time.Duration(n.Rand.Int64N(int64(n.Jitter)+1))), func() {
		nd := n.nodes[to]
		switch {
		case nd == nil:
		case nd.Receive != nil:
			nd.Receive(from, b)
		default:
			nd.Do(func(now time.Time) { nd.Loop.Receive(now, from, b) })
		}
	})
}

// Run lets time pass.
func (n *Network) Run(d time.Duration) {
	end := n.Now.Add(d)
	for len(n.events) > 0 && !n.events[0].at.After(end) {
		e := heap.Pop(&n.events).(event)
		n.Now = e.at
		e.f()
	}
	n.Now = end
}

// at calls f at time t. Calls for the same time run in the order in which they were added.
func (n *Network) at(t time.Time, f func()) {
	n.count++
	heap.Push(&n.events, event{t, n.count, f})
}

type event struct {
	at    time.Time
	order uint64
	f     func()
}

type events []event

func (e events) Len() int { return len(e) }

func (e events) Less(i, j int) bool {
	if c := e[i].at.Compare(e[j].at); c != 0 {
		return c < 0
	}
	return e[i].order < e[j].order
}

func (e events) Swap(i, j int) { e[i], e[j] = e[j], e[i] }

func (e *events) Push(x any) { *e = append(*e, x.(event)) }

func (e *events) Pop() any {
	last := len(*e) - 1
	x := (*e)[last]
	(*e)[last] = event{}
	*e = (*e)[:last]
	return x
}

// Keys replaces elliptic-curve operations, which would take most of the time: a signature is the
// public key, and each record is verified only once.
type Keys struct {
	public  map[[64]byte]*crypto.PublicKey
	records map[string]*node.Record
}

// NewKeys returns the Keys of a network.
func NewKeys() *Keys {
	return &Keys{make(map[[64]byte]*crypto.PublicKey), make(map[string]*node.Record)}
}

// A Key signs for one node.
type Key struct{ public [64]byte }

// Sign returns the public key as the signature.
func (k Key) Sign([32]byte) (sig [65]byte) {
	copy(sig[:], k.public[:])
	return sig
}

// Of returns the replacement for the private key of k.
func (s *Keys) Of(k *crypto.PublicKey) Key {
	s.public[k.Bytes()] = k
	return Key{k.Bytes()}
}

// Recover replaces crypto.Recover.
func (s *Keys) Recover(_ [32]byte, sig [65]byte) (*crypto.PublicKey, error) {
	if k := s.public[[64]byte(sig[:64])]; k != nil {
		return k, nil
	}
	return nil, crypto.ErrBadSignature
}

// Decode replaces node.DecodeRecord.
func (s *Keys) Decode(raw []byte) (*node.Record, error) {
	if r := s.records[string(raw)]; r != nil {
		return r, nil
	}
	r, err := node.DecodeRecord(raw)
	if err == nil {
		s.records[string(raw)] = r
	}
	return r, err
}
