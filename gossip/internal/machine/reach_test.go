package machine

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"kith/gossip/internal/event"
	"kith/gossip/internal/simnet"
	"kith/gossip/internal/wire"
	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/node"
)

// newRouted returns a cluster that has run for ten rounds. The first nodes are relays, all others are
// behind routers.
func newRouted(t *testing.T, n, relays int) *sim {
	s := newSim(t, 3, n, fastConfig())
	s.Relays = relays
	s.BootAll()
	s.Run(10 * time.Second)
	return s
}

func (s *sim) setPeers(at int, peers ...int) {
	s.Nodes[at].Machine.cfg.Peers = func() (list []node.ID) {
		for _, i := range peers {
			list = append(list, s.Nodes[i].ID)
		}
		return list
	}
}

func receivers(s *sim, sent []wire.Send) (list []int) {
	for _, m := range sent {
		list = append(list, s.ByID[m.To].Index)
	}
	return list
}

func TestRequestDial_Receivers(t *testing.T) {
	s := newRouted(t, 15, 3)
	const target = 7
	a, b := target%3, (target+1)%3 // its relays
	other := 3 - a - b
	for _, c := range []struct {
		name        string
		peers, want []int
	}{
		{"a session, which may be relayed", []int{a, target}, []int{target}},
		{"both relays, and one other", []int{12, 13, b, a}, []int{a, b, 12}},
		{"one relay", []int{b}, []int{b}},
		{"no relay: one gets a session", []int{other}, []int{a, other}},
		{"no peers", nil, []int{a}},
	} {
		s.setPeers(5, c.peers...)
		s.Nodes[5].Machine.Take()
		s.Nodes[5].Machine.RequestDial(s.Now, s.Nodes[target].ID)
		got := receivers(s, s.sent(5, wire.KindDial))
		if len(got) == 3 { // which of the others is used depends on the observers of the target
			got[2] = c.want[2]
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the request goes to %v, want %v", c.name, got, c.want)
		}
	}
	s.Crash(target, false)
	s.Run(30 * time.Second)
	for name, id := range map[string]node.ID{"dead": s.Nodes[target].ID, "unknown": {1}, "this": s.Nodes[5].ID} {
		s.Nodes[5].Machine.RequestDial(s.Now, id)
		if got := s.sent(5, wire.KindDial); len(got) > 0 {
			t.Errorf("%s node: %d requests, want none", name, len(got))
		}
	}
}

func TestOnDial_Target(t *testing.T) {
	s := newRouted(t, 15, 2)
	var dialled []int
	s.Nodes[7].Machine.cfg.DialBack = func(rec *wire.Record) { dialled = append(dialled, s.ByID[rec.ID].Index) }
	request := func(origin node.ID) {
		q := wire.Probe{Target: wire.Short(s.Nodes[7].ID), Origin: wire.Short(origin)}
		s.deliver(7, 1, wire.KindDial, q.Append(nil))
	}
	request(s.Nodes[5].ID)
	request(s.Nodes[5].ID) // too early
	request(s.Nodes[6].ID)
	request(s.Nodes[7].ID)
	request(node.ID{1})
	s.Run(dialBackEvery)
	request(s.Nodes[5].ID)
	if want := []int{5, 6, 5}; !slices.Equal(dialled, want) {
		t.Errorf("dialled %v, want %v", dialled, want)
	}
}

// A request is passed on only for its sender and over an existing session, and only so often.
func TestOnDial_PassedOn(t *testing.T) {
	s := newRouted(t, 15, 2)
	s.setPeers(0, 7)
	request := func(origin, target int) int {
		q := wire.Probe{Target: wire.Short(s.Nodes[target].ID), Origin: wire.Short(s.Nodes[origin].ID)}
		s.deliver(0, 5, wire.KindDial, q.Append(nil))
		return len(s.sent(0, wire.KindDial))
	}
	if got := []int{request(5, 7), request(6, 7), request(5, 8)}; !slices.Equal(got, []int{1, 0, 0}) {
		t.Errorf("passed on %v, want only the request of the sender to a peer", got)
	}
	s.Run(repeatAfter * 9 / 10)
	passed := 0
	for range maxRequested {
		passed += request(5, 7)
	}
	if passed != 1 {
		t.Errorf("%d equal requests were passed on, want 1", passed)
	}
	s.Run(repeatAfter)
	if request(5, 7) != 0 {
		t.Error("passed on beyond the quota of the sender")
	}
	s.Run(dialBackEvery)
	if request(5, 7) != 1 {
		t.Error("not passed on after a while")
	}
}

func TestOnDial_OneMemberCannotUseUpTheQuotaOfARelay(t *testing.T) {
	const members, relay, greedy, other, target = 45, 0, 1, 2, 3
	for _, inventsOrigins := range []bool{false, true} {
		s := newRouted(t, members, 1)
		s.setPeers(relay, target)
		var dialled []int
		s.Nodes[target].Machine.cfg.DialBack = func(rec *wire.Record) { dialled = append(dialled, s.ByID[rec.ID].Index) }
		request := func(from, origin int) {
			q := wire.Probe{Target: wire.Short(s.Nodes[target].ID), Origin: wire.Short(s.Nodes[origin].ID)}
			if origin != from {
				q.Nonce = routed
			}
			s.deliver(relay, from, wire.KindDial, q.Append(nil))
			for range s.sent(relay, wire.KindDial) {
				s.deliver(target, relay, wire.KindDial, q.Append(nil))
			}
		}
		for range 4 {
			s.Run(repeatAfter)
			for origin := target + 1; origin < members; origin++ {
				if inventsOrigins {
					request(greedy, origin)
				} else {
					request(greedy, greedy)
				}
			}
		}
		dialled = nil
		request(other, other)
		own := wire.Probe{Target: wire.Short(s.Nodes[target].ID), Origin: wire.Short(s.Nodes[relay].ID)}
		s.deliver(target, relay, wire.KindDial, own.Append(nil))
		if want := []int{other, relay}; !slices.Equal(dialled, want) {
			t.Errorf("invented origins %v: the target has dialled %v, want %v", inventsOrigins, dialled, want)
		}
	}
}

// Only the relays that a member has chosen can report that its session has broken, and no member can
// have it declared dead by that.
func TestOnLost(t *testing.T) {
	s := newRouted(t, 15, 3)
	x := s.Nodes[7]
	isReporter := func(i int) bool { return i < 3 || i == 12 }
	o := slices.DeleteFunc(indices(s, x.Machine.observers), isReporter)[0]
	l := wire.Lost{Subject: wire.Short(x.ID), Generation: x.Generation}
	for from, want := range map[int]bool{7 % 3: true, 8 % 3: true, 9 % 3: false, 12: false} {
		s.row(o, 7).subject.closed = false
		s.deliver(o, from, wire.KindLost, l.Append(nil))
		if got := s.row(o, 7).subject.closed; got != want {
			t.Errorf("a report of n%d counts: %v, want %v", from, got, want)
		}
	}
	for range 100 {
		for _, r := range x.Machine.observers {
			s.deliver(s.ByID[r.rec.ID].Index, 7%3, wire.KindLost, l.Append(nil))
			s.Settle(s.ByID[r.rec.ID])
		}
		s.Run(100 * time.Millisecond)
	}
	s.checkNoWrongDeaths(t)
}

// One public member, which does not relay, is all that connects 39 behind routers. Random members can
// rarely ping for others, so each node asks its peers.
func TestProbe_OnlyOnePublicMember(t *testing.T) {
	tier.Slow(t)
	s := newSim(t, 1, 40, fastConfig())
	begin := s.Make
	s.Make = func(x *simNode, self wire.Record, seeds []string, rng *rand.Rand) (*Machine, error) {
		m, err := begin(x, self, seeds, rng)
		if err == nil && x.Index > 0 {
			m.cfg.Peers = func() []node.ID { return []node.ID{s.Nodes[0].ID} }
		}
		return m, err
	}
	s.Drop = func(a, b *simnet.Node[*Machine]) bool { return a.Index > 0 && b.Index > 0 }
	suspected := 0
	onEvent := s.OnEvent
	s.OnEvent = func(x *simNode, e *event.Event) {
		if onEvent(x, e); e.Kind == event.Suspected && s.Now > time.Minute {
			suspected++
		}
	}
	s.BootAll()
	s.Run(20 * time.Minute)
	s.checkNoWrongDeaths(t)
	if suspected > 0 {
		t.Errorf("%d suspicions after the first minute, want none", suspected)
	}
}

// The session of a member with its only relay breaks, and it needs 1.5 s for a new one. Until then no
// other member can reach it.
func TestClosed_MemberBehindRouterReconnects(t *testing.T) {
	s := newRouted(t, 15, 1)
	for i := 1; i < 15; i++ {
		s.Drop = func(a, b *simNode) bool { return a.Index == i || b.Index == i }
		relay := s.Nodes[0]
		relay.Machine.Closed(s.Now, s.Nodes[i].Ref())
		s.Settle(relay)
		s.Run(1500 * time.Millisecond)
		s.Drop = nil
		s.Run(10 * time.Second)
	}
	s.checkNoWrongDeaths(t)
}

// The sessions of the heartbeats suffice to reach every member.
func TestOnDial_Routed(t *testing.T) {
	const maxHops = 6
	for _, route := range dialRoutes(t) {
		if len(route) > maxHops {
			t.Errorf("a request takes the route %v, want at most %d hops", route, maxHops)
		}
	}
}

// Among 4,000 clusters, the mean is at most 2.54. One cluster in 400 has a route of more than six hops.
func TestOnDial_MeanRoute(t *testing.T) {
	seeded.Vary(t)
	const maxMeanHops = 2.6
	routes := dialRoutes(t)
	if mean := float64(len(slices.Concat(routes...))) / float64(len(routes)); mean > maxMeanHops {
		t.Errorf("a request takes %.1f hops on average, want at most %v", mean, maxMeanHops)
	}
}

// dialRoutes returns the routes of requests from one member to each other member. It fails the test unless each
// request arrives without a loop.
func dialRoutes(t *testing.T) (routes [][]int) {
	const members, origin = 60, 0
	s := newRouted(t, members, 2)
	for i, n := range s.Nodes {
		var partners []int
		for _, rec := range n.Machine.Partners(s.Now) {
			partners = append(partners, s.ByID[rec.ID].Index)
		}
		s.setPeers(i, partners...)
	}
	for target := 1; target < members; target++ {
		q := wire.Probe{Target: wire.Short(s.Nodes[target].ID), Origin: wire.Short(s.Nodes[origin].ID), Nonce: routed}
		first := s.Nodes[origin].Machine
		from, at := origin, s.ByID[first.nearestTo(first.rows[q.Target], nil).rec.ID].Index
		route := []int{at}
		for at != target {
			s.deliver(at, from, wire.KindDial, q.Append(nil))
			next := receivers(s, s.sent(at, wire.KindDial))
			if len(next) != 1 || slices.Contains(route, next[0]) {
				t.Fatalf("after the route %v towards %d, the request is passed to %v", route, target, next)
			}
			from, at = at, next[0]
			route = append(route, at)
		}
		routes = append(routes, route)
	}
	return routes
}

func TestOnLost_Ignored(t *testing.T) {
	const relay, j = 0, 7
	s := newRouted(t, 15, 1)
	x := s.Nodes[j]
	for at := 1; at < len(s.Nodes); at++ { // not all observe j
		l := wire.Lost{Subject: wire.Short(x.ID), Generation: x.Generation}
		subject := s.row(at, j).subject
		if subject != nil {
			l.Generation--
		}
		s.deliver(at, relay, wire.KindLost, l.Append(nil))
		if subject != nil && subject.closed {
			t.Errorf("n%d believes a report about the previous generation", at)
		}
	}
}

func TestRequestDial_AfterLeave(t *testing.T) {
	s := newRouted(t, 5, 1)
	m := s.Nodes[1].Machine
	m.Leave(s.Now)
	m.RequestDial(s.Now, s.Nodes[2].ID)
	if n := len(s.sent(1, wire.KindDial)); n > 0 {
		t.Errorf("%d requests, want none", n)
	}
}

func TestPeers_WithoutThisNode(t *testing.T) {
	s := newCluster(t, 3)
	m := s.Nodes[0].Machine
	s.setPeers(0, 0, 1)
	m.cfg.IsPeer = func(node.ID) bool { return true }
	if got := indices(s, m.peers()); !slices.Equal(got, []int{1}) || m.isPeer(m.self) {
		t.Errorf("peers = %v and isPeer(self) = %v, want only the other node", got, m.isPeer(m.self))
	}
}

func TestRelaysOf_OnlyFullMembers(t *testing.T) {
	const at, j, guest, unknown, full = 4, 5, 0, 1, 2
	s := newRouted(t, 6, 3)
	rec := *s.row(at, j).rec
	rec.Relays = []uint64{s.row(at, guest).short(), wire.Short(node.ID{unknown}), s.row(at, full).short()}
	chain := *s.row(at, guest).chain // all nodes share it
	chain.Guest = true
	s.row(at, guest).chain = &chain
	if got := indices(s, s.Nodes[at].Machine.relaysOf(&row{rec: &rec})); !slices.Equal(got, []int{full}) {
		t.Errorf("relaysOf = %v, want [%d]", got, full)
	}
}
