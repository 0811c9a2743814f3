package traversal

import (
	"context"
	"errors"
	"slices"
	"time"

	"kith/gossip"
	"kith/internal/congestion"
	"kith/internal/dialrace"
	"kith/internal/optional"
	"kith/internal/stall"
	"kith/internal/wiring"
	"kith/node"
	"kith/p2p"
)

// A relayed session of a cluster moves when there is a better relay: any other if its own is stopping, or else a clearly
// nearer one. The side that has dialled does that, so that two new sessions do not cross. It opens the new session beside
// the old one, which then finishes its calls. So an attempt that fails changes nothing.

// settledAge is how long a session stays before distance can move it. By then, hole punching has had its chance.
const settledAge = 30 * time.Second

// isClearlyShorter compares round-trip times, of which 0 is unknown. Each move saves a third, so none is ever reversed
// while the routes stay the same.
func isClearlyShorter(trip, than time.Duration) bool { return trip > 0 && trip*3/2+nearby < than }

// shortestTrip ignores queues, because otherwise a busy session would always prefer the idle relay. p may be nil.
func shortestTrip(p *p2p.Peer) time.Duration {
	if s, ok := p.Session().(optional.TripMeter); ok {
		return s.ShortestTrip()
	}
	return 0
}

// moveSessions runs every reachInterval.
func (a *Agent) moveSessions(now time.Time) {
	if a.Open != nil {
		return
	}
	for _, p := range a.Server.Peers() {
		if p.Replaced() == nil || p.Inbound() || a.remote(p.ID()).moving {
			continue
		}
		switch m := a.member(p.ID()); {
		case !isLiving(m):
		case a.member(p.Relay()).State == gossip.Left:
			a.leaveRelay(p, m)
		default:
			if near, ok := a.nearerRelay(p, m); ok && a.mayMoveNearer(p, now) {
				a.startMove(p, func(ctx context.Context) error { return a.moveNearer(ctx, p, near) })
			}
		}
	}
}

// leaveRelay moves a session away from a relay that is stopping, while that still relays.
func (a *Agent) leaveRelay(p *p2p.Peer, m *gossip.Member) {
	wiring.Of(p).RelayStops()
	if (m.Light || a.Light) && len(m.Reach.Relays) > 0 {
		// The handshakes of a fleet can outlast its old host, so new calls wait for the new session.
		if m.State == gossip.Alive && !slices.Contains(m.Reach.Relays, p.Relay()) {
			p.Retire()
			a.loops.Go(func() { a.redial(m.ID) }) // the other side uses the old session until then
		}
		return
	}
	relays := slices.DeleteFunc(a.likelyRelays(m.ID), func(r node.ID) bool { return !isLiving(a.member(r)) })
	if len(relays) > 0 {
		a.startMove(p, func(ctx context.Context) error { return a.moveTo(ctx, p, relays) })
	}
}

// nearerRelay returns a relay of the member that is clearly nearer to this node than the relay of the session.
func (a *Agent) nearerRelay(p *p2p.Peer, m *gossip.Member) (node.ID, bool) {
	current := shortestTrip(a.Server.Peer(p.Relay()))
	for _, r := range m.Reach.Relays {
		if isClearlyShorter(shortestTrip(a.Server.Peer(r)), current) && a.hasDirect(r) && a.member(r).State == gossip.Alive {
			return r, true
		}
	}
	return node.ID{}, false
}

// mayMoveNearer reports whether a session may move now, and no program would notice that.
func (a *Agent) mayMoveNearer(p *p2p.Peer, now time.Time) bool {
	runs := func(custom p2p.Protocol) bool { return p.Runs(custom.Name) }
	switch {
	case now.Sub(p.Since()) < settledAge:
		return false // it may still become direct
	case a.remote(p.ID()).notNearer.holds(now):
		return false // a recent attempt has not moved it
	case a.Congestion.Congested():
		return false // the session works, and the full link needs no further handshake
	case slices.ContainsFunc(a.Custom, runs):
		return false // a custom protocol would see a second Run
	}
	return !wiring.Of(p).HasPredecessor() // p2p closes the oldest of too many replaced sessions, with its connections
}

// startMove runs one move of a session at a time.
func (a *Agent) startMove(p *p2p.Peer, move func(context.Context) error) {
	a.note(p.ID(), func(e *remote) { e.moving = true })
	a.loops.Go(func() {
		defer a.note(p.ID(), func(e *remote) { e.moving = false })
		ctx, cancel := context.WithTimeout(a.ctx, a.DialTimeout)
		defer cancel()
		if err := move(ctx); err != nil {
			stall.Logger(p.Log()).Debug("the session stays on its relay", "err", err)
		}
	})
}

var errNotNearer = errors.New("the path through the other relay is not clearly shorter")

// moveNearer first measures the whole path, because the relay may be as much farther from the member.
func (a *Agent) moveNearer(ctx context.Context, p *p2p.Peer, near node.ID) error {
	began := time.Now()
	a.note(p.ID(), func(e *remote) { e.notNearer.record(began) })
	if err := a.probeCircuit(near, p.ID()); err != nil {
		return err
	}
	if !isClearlyShorter(time.Since(began), shortestTrip(p)) {
		return errNotNearer
	}
	return a.moveTo(ctx, p, []node.ID{near})
}

// moveTo replaces a session by one through the first of the relays that works. It waits for its turn like any dial.
func (a *Agent) moveTo(ctx context.Context, p *p2p.Peer, relays []node.ID) (err error) {
	id, t := p.ID(), &relayTransport{a}
	ctx, attempt, err := a.Congestion.Begin(ctx, a.ctx, congestion.Path{Peer: string(id[:])})
	if err != nil {
		return err
	}
	defer func() { attempt.End(err) }()
	dial := func(ctx context.Context, through node.ID) (p2p.Session, error) {
		return t.dialThrough(ctx, through, id)
	}
	s, err := dialrace.Dial(ctx, relays, dial, func(s p2p.Session) { s.Close(p2p.DiscRequested) })
	if err != nil {
		return err
	}
	return wiring.Of(p).Replace(ctx, s)
}
