package simnet

import (
	"slices"
	"time"

	"kith/gossip/internal/wire"
	"kith/node"
)

// A circuit is the connection of two nodes behind routers through a relay.
type circuit[M Machine] struct {
	relay *Node[M]
	run   int32 // of the relay
	open  time.Duration
}

const (
	// reconnect is how long it takes at most until there is a session again after a relay has failed or
	// returned.
	reconnect = 3 * time.Second
	// hang is how long a session lasts after its relay has crashed silently.
	hang = 7 * time.Second
)

func (s *Net[M]) isPublic(x *Node[M]) bool { return s.Relays == 0 || x.Index < s.Relays }

// describeReach adds to the record of x what package cluster would publish.
func (s *Net[M]) describeReach(x *Node[M], self *wire.Record) {
	switch {
	case s.Relays == 0:
	case s.isPublic(x):
		self.Reach = wire.ReachRelay
	default:
		for k := range min(s.Relays, wire.MaxRelays) {
			self.Relays = append(self.Relays, wire.Short(s.Nodes[(x.Index+k)%s.Relays].ID))
		}
	}
}

// relaysOf returns the relays that x has published.
func (s *Net[M]) relaysOf(x *Node[M]) (list []*Node[M]) {
	for _, short := range x.Machine.Lookup(x.ID).Relays {
		i := slices.IndexFunc(s.Nodes[:s.Relays], func(r *Node[M]) bool { return wire.Short(r.ID) == short })
		list = append(list, s.Nodes[i])
	}
	return list
}

// route returns how long a message from x to y waits for a session, and how much longer it takes
// through a relay. open is false if there is no way. Nodes behind routers dial the public ones, which
// cannot dial them.
func (s *Net[M]) route(x, y *Node[M]) (wait, transit time.Duration, open bool) {
	switch {
	case s.isPublic(y), !s.isPublic(x) && s.Direct != nil && s.Direct(x, y):
		return 0, 0, true
	case s.isPublic(x):
		return 0, 0, s.hasDialled(y, x)
	}
	key := circuitKey(x, y)
	c := s.circuits[key]
	if c == nil || !c.relay.Up || c.relay.run() != c.run {
		if c != nil && !c.relay.Up && c.relay.silent && s.Now < c.relay.DownAt+hang {
			return 0, 0, false
		}
		opens := s.Now
		if c != nil {
			opens += time.Duration(s.Rand.Int64N(int64(reconnect - time.Second))) // the next heartbeat comes within a second
		}
		if c = s.openCircuit(y, opens); c == nil {
			return 0, 0, false
		}
		s.circuits[key] = c
	}
	return max(c.open-s.Now, 0), s.latency(), true
}

// Peers returns the nodes with which x has a session.
func (s *Net[M]) Peers(x *Node[M]) (list []node.ID) {
	for _, y := range s.Nodes {
		open := (s.isPublic(x) && s.hasDialled(y, x)) || s.isPublic(y) || (s.Direct != nil && s.Direct(x, y))
		if !open {
			c := s.circuits[circuitKey(x, y)]
			open = c == nil || (c.relay.Up && c.relay.run() == c.run && s.Now >= c.open)
		}
		if open && x != y && y.Up {
			list = append(list, y.ID)
		}
	}
	return list
}

func circuitKey[M Machine](x, y *Node[M]) [2]int32 {
	return [2]int32{int32(min(x.Index, y.Index)), int32(max(x.Index, y.Index))}
}

func (s *Net[M]) openCircuit(y *Node[M], opens time.Duration) *circuit[M] {
	for _, r := range s.relaysOf(y) {
		if r.Up && s.hasDialled(y, r) {
			return &circuit[M]{r, r.run(), opens}
		}
	}
	return nil
}

// hasDialled reports whether x has a session with the current generation of a public node.
func (s *Net[M]) hasDialled(x, public *Node[M]) bool {
	after := time.Duration(uint64(x.Index*7919+public.Index*104729)%1000) * reconnect / 1000
	return public.run() == 0 || s.Now >= public.upSince+after
}

// connected returns the nodes that notice when the process of x exits.
func (s *Net[M]) connected(x *Node[M]) (list []*Node[M]) {
	for _, rec := range x.Machine.Partners(s.Time(x)) {
		if y := s.ByID[rec.ID]; y != nil && (s.isPublic(x) || s.isPublic(y)) {
			list = append(list, y)
		}
	}
	if !s.isPublic(x) {
		for _, r := range s.relaysOf(x) {
			if !slices.Contains(list, r) {
				list = append(list, r)
			}
		}
	}
	return list
}
