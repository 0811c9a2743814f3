package p2p

import (
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"kith/internal/seeded"
	"kith/node"
)

func TestPlan_StaticNodeIsDialledWhenDue(t *testing.T) {
	now := time.Unix(1e9, 0)
	n := numbered(1)
	x := targetOf(n)
	due := func(p *plan, after time.Duration, name string) {
		t.Helper()
		if do := p.next(now.Add(after-1), peerCounts{}); len(do.static) != 0 {
			t.Errorf("%s: dialled just before %v", name, after)
		} else if !do.again.Equal(now.Add(after)) {
			t.Errorf("%s: next wants to be called again after %v, want %v", name, do.again.Sub(now), after)
		}
		now = now.Add(after)
		if do := p.next(now, peerCounts{}); len(do.static) != 1 || !do.again.IsZero() {
			t.Errorf("%s: %d dials after %v, want 1", name, len(do.static), after)
		}
	}
	for policy, longest := range map[Policy]time.Duration{Fill: 30 * time.Second, OnDemand: 5 * time.Second} {
		p := plan{policy: policy}
		if !p.addStatic(n, now) || p.addStatic(n, now) || len(p.next(now, peerCounts{}).static) != 1 {
			t.Error("a new static node is not dialled exactly once")
		}
		for wait := firstBackOff; wait < 2*longest; wait *= 2 {
			p.staticEnded(x, now, time.Time{})
			due(&p, min(wait, longest), "the delay doubles")
		}
		p.staticEnded(x, now, now.Add(longest/2))
		p.retryNow(x, now)
		due(&p, 0, "retryNow")
		p.staticConnected(x)
		now = now.Add(time.Hour)
		if do := p.next(now, peerCounts{}); len(do.static) != 0 || !do.again.IsZero() {
			t.Error("a connected node is dialled")
		}
		p.staticEnded(x, now, time.Time{})
		due(&p, firstBackOff, "after a long session")
		p.staticEnded(x, now, now.Add(4*time.Second))
		due(&p, 4*time.Second, "backed off by another caller's dial")
		elsewhere := &node.Node{ID: n.ID, Hosts: []string{"elsewhere:1"}}
		if !p.addStatic(elsewhere, now) {
			t.Error("addStatic with other Hosts = false during a dial")
		}
		due(&p, 0, "other Hosts")
		p.staticConnected(x)
		if p.addStatic(n, now) || !p.static[x].node.Equal(n) {
			t.Error("addStatic with other Hosts redials a connected node, or does not store them")
		}
		p.removeStatic(x)
		p.staticEnded(x, now, time.Time{})
		if do := p.next(now.Add(time.Hour), peerCounts{}); len(do.static) != 0 {
			t.Error("a removed node is dialled")
		}
	}
}

func TestPlan_UselessSourceIsAskedLessOften(t *testing.T) {
	now := time.Unix(1e9, 0)
	p := plan{maxDials: 9, sources: []*sourceState{{}}, isPeer: func(node.ID) bool { return false }}
	v := peerCounts{slots: 1}
	for i := range 3 * maxSourceFailures {
		if do := p.next(now, v); !slices.Equal(do.ask, []int{0}) {
			t.Fatalf("the source is not asked after %d useless nodes", i)
		}
		p.found(0, nil, now)
		do := p.next(now, v)
		if wait, want := do.again.Sub(now), time.Duration(min(i+1, 100))*time.Millisecond; len(do.ask) != 0 || wait != want {
			t.Fatalf("after %d useless nodes the source is asked again in %v, want %v", i+1, wait, want)
		}
		now = do.again
	}
	p.next(now, v)
	p.found(0, numbered(1), now)
	if do := p.next(now, v); len(do.found) != 1 || len(do.ask) != 0 {
		t.Error("a found node is not dialled")
	}
	p.dialled(targetOf(numbered(1)), io.EOF, now)
	if do := p.next(now, v); len(do.ask) != 0 || do.again.Sub(now) != 100*time.Millisecond {
		t.Errorf("after a failed dial the source is asked again in %v, want 100ms", do.again.Sub(now))
	}
	now = now.Add(time.Second)
	p.next(now, v)
	p.found(0, numbered(2), now)
	p.next(now, v)
	p.dialled(targetOf(numbered(2)), nil, now)
	if do := p.next(now, v); len(do.ask) != 1 {
		t.Error("after a successful dial the source is not asked at once")
	}
	p.sourceEnded(0)
	p.found(0, nil, now)
	if do := p.next(now.Add(time.Hour), v); len(do.ask) != 0 {
		t.Error("a source that has ended is asked")
	}
}

func TestPlan_BackOffAfterASession(t *testing.T) {
	now, x := time.Unix(1e9, 0), target{id: node.ID{7}}
	remote := func(code DiscReason) error { return &DisconnectError{Reason: code, Remote: true} }
	for _, tt := range []struct {
		err    error
		stayed time.Duration
		want   time.Duration // at least, and at most half as long again
	}{
		{io.EOF, longSession, 0},
		{DiscReadTimeout, time.Hour, 0},
		{remote(DiscRequested), time.Hour, 40 * time.Second},
		{io.EOF, longSession - 1, 40 * time.Second},
		{remote(DiscQuitting), 0, 40 * time.Second},
		{remote(DiscTooManyPeers), 0, 2 * time.Minute},
		{remote(DiscTooManyPeers), time.Hour, 2 * time.Minute},
		{remote(DiscSubprotocolError), time.Second, 2 * time.Minute},
		{DiscUselessPeer, time.Hour, 80 * time.Minute},
	} {
		p := plan{sources: []*sourceState{{}}, isPeer: func(node.ID) bool { return false }}
		p.left(x, tt.err, tt.stayed, now)
		if tt.want > 0 && p.mayDial(x, now.Add(tt.want)) || !p.mayDial(x, now.Add(tt.want*3/2)) {
			t.Errorf("%v after %v: backed off for %v, want %v and up to half more", tt.err, tt.stayed, p.backOff.until(x).Sub(now), tt.want)
		}
	}
}

func TestPlan_WasChurned(t *testing.T) {
	now, x := time.Unix(1e9, 0), target{id: node.ID{7}}
	var p plan
	p.churned(x, now)
	for _, tt := range []struct {
		t     target
		after time.Duration
		want  bool
	}{{x, 0, true}, {target{id: node.ID{8}}, 0, false}, {x, bootInterval, false}} {
		if got := p.wasChurned(tt.t, now.Add(tt.after)); got != tt.want {
			t.Errorf("wasChurned(%v) after %v = %v, want %v", tt.t, tt.after, got, tt.want)
		}
	}
}

func TestPlan_LogsTheSearch(t *testing.T) {
	begin := time.Unix(1e9, 0)
	p := plan{maxDials: 9, searching: true, sources: []*sourceState{{}}, isPeer: func(node.ID) bool { return false }}
	p.addStatic(numbered(1), begin)
	var logged []int
	for s := range 100 { // few peers until 25, enough until 50, then few again
		now, v := begin.Add(time.Duration(s)*time.Second), peerCounts{peers: 2, slots: 1}
		if s >= 25 && s < 50 {
			v.peers = fewPeers
		}
		p.search.tried++
		do := p.next(now, v)
		if do.log == nil {
			continue
		}
		logged = append(logged, s)
		if want := (searchStats{peers: 2, tried: 10, static: 1}); *do.log != want {
			t.Errorf("log after %d s = %+v, want %+v", s, *do.log, want)
		}
	}
	if want := []int{10, 20, 60, 70, 80, 90}; !slices.Equal(logged, want) {
		t.Errorf("logged after %v s, want %v", logged, want)
	}
	if p.next(begin.Add(time.Hour), peerCounts{peers: 1}).log != nil {
		t.Error("logged without a free slot")
	}
	p.next(begin.Add(time.Hour), peerCounts{slots: 1})
	p.sourceEnded(0)
	if p.next(begin.Add(2*time.Hour), peerCounts{slots: 1}).log != nil {
		t.Error("logged though every source has ended")
	}
}

// No slot is used twice, back-offs are kept, no source starves, and static nodes are dialled in
// time.
func TestPlan_Invariants(t *testing.T) {
	seeded.Check(t, func(rt *rapid.T) {
		seed := rapid.Uint64().Draw(rt, "seed")
		w := &world{
			t: rt, rng: rand.New(rand.NewPCG(seed, 1)), now: time.Unix(1e9, 0), slots: rapid.IntRange(1, 20).Draw(rt, "slots"),
			peers: make(map[target]bool), mayDial: make(map[target]time.Time), active: make(map[target]bool), static: make(map[target]time.Time),
		}
		rng := rand.New(rand.NewPCG(seed, 2))
		w.p = plan{maxDials: rapid.IntRange(1, 20).Draw(rt, "maxDials"), rng: rng, backOff: backOff{rng: rng}, searching: rapid.Bool().Draw(rt, "searching")}
		w.p.isPeer = func(id node.ID) bool { return w.peers[target{id: id}] }
		for range rapid.IntRange(0, 4).Draw(rt, "sources") {
			w.sources = append(w.sources, &fakeSource{
				first: rapid.IntRange(0, 500).Draw(rt, "first"), nodes: rapid.IntRange(1, 500).Draw(rt, "nodes"),
				takes: time.Duration(rapid.IntRange(0, 2).Draw(rt, "takes")) * 7 * time.Second,
			})
			w.p.sources = append(w.p.sources, new(sourceState))
		}
		if n := rapid.IntRange(0, 4).Draw(rt, "boot nodes"); n > 0 {
			w.p.addBootNodes([]*node.Node{numbered(2001), numbered(2002), numbered(2003), numbered(2004)}[:n])
		}
		w.after(0, func() {})
		for i := range rapid.IntRange(0, 10).Draw(rt, "static") {
			n := numbered(50 * i) // a source may return the same node
			w.after(time.Duration(w.rng.IntN(600))*time.Second, func() {
				w.static[targetOf(n)] = w.now
				w.p.addStatic(n, w.now)
			})
			w.after(time.Duration(600+w.rng.IntN(600))*time.Second, func() {
				delete(w.static, targetOf(n))
				w.p.removeStatic(targetOf(n))
			})
		}
		end := w.now.Add(20 * time.Minute)
		w.run(end)
		for t, since := range w.static {
			if !since.IsZero() && w.now.Sub(since) > maxBackOff {
				rt.Fatalf("the static node %v has been waiting for %v", t, w.now.Sub(since))
			}
		}
	})
}

// A world simulates nodes that may answer, sources, and a time that jumps from event to event.
type world struct {
	t       *rapid.T
	rng     *rand.Rand
	p       plan
	now     time.Time
	events  []event
	slots   int // for found nodes
	peers   map[target]bool
	sources []*fakeSource
	mayDial map[target]time.Time // not before
	active  map[target]bool      // dials of found nodes
	static  map[target]time.Time // since when each waits for a dial; zero: not waiting
}

type event struct {
	at time.Time
	do func()
}

type fakeSource struct {
	first, nodes int           // the range of its nodes' numbers
	takes        time.Duration // to find one
	passed       int           // dials for other sources since it returned one
}

// The result of dial depends only on n.
func (w *world) dial(n int) (took, stays time.Duration, err error) {
	took = time.Duration(n%16) * time.Second
	switch n % 7 {
	case 0:
		return took, time.Duration(n%90) * time.Second, nil
	case 1:
		return took, time.Hour, nil
	case 2:
		return took, 0, DiscTooManyPeers
	case 3:
		return took, 0, DiscUselessPeer
	}
	return took, 0, io.EOF
}

func numbered(n int) *node.Node { return &node.Node{ID: node.ID{1, byte(n >> 8), byte(n)}} }

func number(n *node.Node) int { return int(n.ID[1])<<8 | int(n.ID[2]) }

func (w *world) after(d time.Duration, do func()) {
	w.events = append(w.events, event{w.now.Add(d), do})
}

func (w *world) run(until time.Time) {
	for {
		again := w.step()
		next := -1
		for i, e := range w.events {
			if next < 0 || e.at.Before(w.events[next].at) {
				next = i
			}
		}
		switch {
		case next >= 0 && (again.IsZero() || !w.events[next].at.After(again)):
			e := w.events[next]
			w.events = slices.Delete(w.events, next, next+1)
			w.now = e.at
			e.do()
		case again.IsZero() && len(w.sources) > 0:
			w.t.Fatal("the plan has nothing to do though there are sources and free slots")
		case again.IsZero():
			return
		default:
			w.now = again
		}
		if w.now.After(until) {
			return
		}
	}
}

func (w *world) counts() peerCounts {
	return peerCounts{peers: len(w.peers), slots: w.slots - len(w.peers)}
}

func (w *world) step() time.Time {
	free := min(w.slots-len(w.peers), w.p.maxDials) - len(w.active)
	do := w.p.next(w.now, w.counts())
	for _, n := range do.static {
		w.dialStatic(n)
	}
	for _, n := range do.found {
		w.dialFound(n)
	}
	if len(do.found)+len(do.ask) > 0 && free <= len(do.found)-1 {
		w.t.Fatalf("%d dials with %d free slots", len(do.found), free)
	}
	for _, i := range do.ask {
		if free <= len(do.found) {
			w.t.Fatal("a source is asked without a free slot")
		}
		s := w.sources[i]
		w.after(s.takes, func() {
			n := s.first + w.rng.IntN(s.nodes)
			s.passed = 0
			w.p.found(i, numbered(n), w.now)
		})
	}
	if more := w.p.next(w.now, w.counts()); len(more.static)+len(more.found)+len(more.ask) > 0 || more.log != nil {
		w.t.Fatalf("a second call of next at the same time returns %+v, want nothing to do", more)
	} else if !more.again.IsZero() && !more.again.After(w.now) {
		w.t.Fatalf("next wants to be called again %v ago", w.now.Sub(more.again))
	}
	return do.again
}

func (w *world) dialFound(n *node.Node) {
	t := targetOf(n)
	from := w.p.dialling[t]
	for i, s := range w.sources {
		if s.passed++; w.p.sources[i].node != nil && s.passed >= len(w.p.sources) {
			w.t.Fatalf("source %d waits while %d nodes of others are dialled", i, s.passed)
		}
	}
	switch {
	case from != &w.p.boot.sourceState && w.now.Before(w.mayDial[t]):
		w.t.Fatalf("node %d is dialled %v too early", number(n), w.mayDial[t].Sub(w.now))
	case w.active[t] || w.peers[t]:
		w.t.Fatalf("node %d is dialled though it is connected or being dialled", number(n))
	case w.p.isStatic(t):
		w.t.Fatalf("the static node %d is dialled as a found one", number(n))
	}
	w.active[t] = true
	took, stays, err := w.dial(number(n))
	w.after(took, func() {
		delete(w.active, t)
		w.p.dialled(t, err, w.now)
		if err != nil {
			w.backOff(t, err)
			return
		}
		w.peers[t] = true
		w.after(stays, func() {
			delete(w.peers, t)
			w.p.left(t, io.EOF, stays, w.now)
			if stays < longSession {
				w.backOff(t, io.EOF)
			}
		})
	})
}

func (w *world) backOff(t target, err error) {
	least := 40 * time.Second
	switch {
	case errors.Is(err, DiscTooManyPeers):
		least = 2 * time.Minute
	case errors.Is(err, DiscUselessPeer):
		least = 80 * time.Minute
	}
	w.mayDial[t] = w.now.Add(least)
}

func (w *world) dialStatic(n *node.Node) {
	t := targetOf(n)
	since, ok := w.static[t]
	if !ok || since.IsZero() {
		w.t.Fatalf("node %d is dialled as a static one, but is not static or not waiting", number(n))
	}
	if late := w.now.Sub(since); late > maxBackOff {
		w.t.Fatalf("the static node %d was not dialled for %v", number(n), late)
	}
	w.static[t] = time.Time{}
	took, stays, err := w.dial(number(n))
	w.after(took, func() {
		if err != nil {
			stays = 0
		} else {
			w.p.staticConnected(t)
		}
		w.after(stays, func() {
			if _, ok := w.static[t]; ok {
				w.static[t] = w.now
			}
			w.p.staticEnded(t, w.now, time.Time{})
		})
	})
}
