package traversal

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"kith/internal/dialrace"
	"kith/internal/optional"
	"kith/internal/traversal/internal/selfaddr"
	"kith/node"
	"kith/p2p"
)

// A session shows the outside address of this node in only one IP family, and a peer may have only the other. So the
// node asks its relays over the other family too, on a connection that ends with the answer. A session there would
// count towards the limits that all nodes behind one IPv4 address share.

type families uint8

const (
	ipv4 families = 1 << iota
	ipv6
)

func familyOf(ip netip.Addr) families {
	if ip.Is4() {
		return ipv4
	}
	return ipv6
}

// probeEvery is the shortest interval between the probes of one relay. Routers forget an unused port after about so long.
const probeEvery = 30 * time.Second

// A probeState belongs to the session with a relay.
type probeState struct {
	last       time.Time
	unanswered atomic.Int32 // probes in a row
}

// probeFamilies probes each new relay of this node. Nothing keeps the result up to date, so it probes again when a
// later session finds no direct path. A node without relays then asks the relay of that session.
func (s *relaySelector) probeFamilies(now time.Time) {
	a := s.agent
	if a.MTLS.NoQUIC || len(a.Advertise) > 0 {
		return
	}
	maps.DeleteFunc(s.probes, func(relay *p2p.Peer, _ *probeState) bool { return relay.Err() != nil })
	var latest time.Time
	for _, p := range a.Server.Peers() {
		if !isStuck(p, now) {
			continue
		}
		if p.Since().After(latest) {
			latest = p.Since()
		}
		if len(s.relays) == 0 {
			s.probeIfOutdated(a.Server.Peer(p.Relay()), p.Since(), now)
		}
	}
	for _, l := range s.relays {
		s.probeIfOutdated(l.lease.Peer(), latest, now)
	}
}

// probeIfOutdated starts a probe unless there was a recent one at the time when the address was needed. What counts as
// recent doubles while there is no answer.
func (s *relaySelector) probeIfOutdated(relay *p2p.Peer, needed, now time.Time) {
	state := s.probes[relay]
	switch {
	case relay == nil:
		return
	case state == nil:
		state = new(probeState)
		s.probes[relay] = state
	case needed.Sub(state.last) < min(probeEvery<<min(state.unanswered.Load(), 7), maxAskPause):
		return
	}
	state.last = now
	state.unanswered.Add(1)
	s.agent.loops.Go(func() {
		if s.agent.probeOtherFamily(relay) {
			state.unanswered.Store(0)
		}
	})
}

// probeOtherFamily reports whether the relay has answered.
func (a *Agent) probeOtherFamily(relay *p2p.Peer) bool {
	prober, ok := relay.Session().(optional.Prober)
	if !ok {
		return false
	}
	ctx, cancel := context.WithTimeout(a.ctx, a.DialTimeout)
	defer cancel()
	at, source := a.inOtherFamily(ctx, relay)
	if !at.IsValid() {
		return false
	}
	seen, err := prober.ProbeOutside(ctx, at)
	if err != nil {
		a.Log.Debug("cannot learn the outside address", "addr", at.String(), "err", err)
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.observed.AddProbe(&selfaddr.Observation{By: relay.ID(), UDP: seen, Local: source, Remote: at.Addr()})
	a.advertiseObservedLocked()
	return true
}

// inOtherFamily returns a public address of the relay in the family that its session does not use, and the local address
// of the route to it. Both are zero if there is none. A seed's name may have an address that its record lacks.
func (a *Agent) inOtherFamily(ctx context.Context, relay *p2p.Peer) (at netip.AddrPort, source netip.Addr) {
	used := familyOf(selfaddr.Plain(relay.RemoteAddr().Addr()))
	seeds := slices.DeleteFunc(slices.Clone(a.Seeds), func(h string) bool { return a.expectedAt(&node.Node{Hosts: []string{h}}) != relay.ID() })
	for _, host := range slices.Concat(a.member(relay.ID()).Addresses, seeds, relay.Node().Hosts) {
		addrs, _ := dialrace.LookUp(ctx, host) // a URL has none, and dials report a name that fails
		for _, at := range addrs {
			if familyOf(at.Addr()) == used || !node.Public(at.Addr()) {
				continue
			}
			if source := a.source(at.Addr()); source.IsValid() && familyOf(source) != used {
				return at, source
			}
		}
	}
	return at, source
}
