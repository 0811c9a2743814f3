package p2p

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"kith/node"
)

// A plan decides which nodes the server dials by itself, and when it retries them. Callers pass the
// current time and report what has happened, and next returns what to do. runPlanLocked in
// autodial.go carries it out.
//
//	static nodes: waiting -> dialling -> connected -> waiting …   dialled when due
//	found nodes:  asked for -> returned -> dialling               while there is a free slot
//
// Found nodes come from sources, which take turns.
type plan struct {
	policy   Policy
	maxDials int        // concurrent dials of found nodes
	rng      *rand.Rand // nil: the global one

	static    map[target]*staticNode
	staticDue time.Time // no waiting static node is due earlier; zero: none is waiting

	isPeer    func(node.ID) bool // set if there are sources
	sources   []*sourceState
	searching bool // a source other than the boot nodes may still find nodes
	boot      bootNodes
	turn      uint64                  // counts the dials of found nodes
	dialling  map[target]*sourceState // found nodes, and the source of each
	backOff   backOff                 // of found nodes
	alone     bool                    // there was no peer when next was last called

	fewSince time.Time // since when there are few peers; zero: there are enough
	logged   time.Time // when the last search was logged
	search   searchStats
	lastErr  error // of the last dial that has failed, or dialled session that has closed
}

// peerCounts is what a plan needs to know about the peers.
type peerCounts struct {
	peers int
	slots int // for found nodes, without those that are being dialled
}

// todo is what to do now. The plan expects a call for each item when it is done.
type todo struct {
	static []*node.Node // to dial; then call staticConnected or staticEnded
	found  []*node.Node // to dial; then call dialled
	ask    []int        // sources to take a node from; then call found
	log    *searchStats
	again  time.Time // when to call next again if nothing happens before; zero: never
}

// searchStats is logged while there are few peers.
type searchStats struct{ peers, tried, filtered, static int }

func (do *todo) callAgain(at time.Time) {
	if do.again.IsZero() || at.Before(do.again) {
		do.again = at
	}
}

func (p *plan) next(now time.Time, v peerCounts) (do todo) {
	p.nextStatic(now, &do)
	if len(p.sources) > 0 {
		p.nextFound(now, v, &do)
	}
	if p.searching {
		p.nextLog(now, v, &do)
	}
	return do
}

const (
	// From fewPeers peers on, boot nodes are not needed.
	fewPeers = 3
	// searchLogInterval is the time with few peers before the search is logged, and between its
	// logs.
	searchLogInterval = 10 * time.Second
)

func (p *plan) nextLog(now time.Time, v peerCounts, do *todo) {
	if v.peers >= fewPeers || v.slots <= 0 {
		p.fewSince = time.Time{}
		return
	}
	if p.fewSince.IsZero() {
		p.fewSince, p.search = now, searchStats{}
	}
	due := p.fewSince.Add(searchLogInterval)
	if again := p.logged.Add(searchLogInterval); again.After(due) {
		due = again
	}
	if !now.Before(due) {
		do.log = &searchStats{v.peers, p.search.tried, p.search.filtered, len(p.static)}
		p.logged, p.search = now, searchStats{}
		due = now.Add(searchLogInterval)
	}
	do.callAgain(due)
}

// whyAlone explains a search that has led to few peers or none. The last error may be older than the search, because a
// node that has rejected us is backed off for minutes.
func (p *plan) whyAlone(search *searchStats) string {
	switch {
	case p.lastErr != nil:
		return p.lastErr.Error()
	case search.tried > 0 || len(p.dialling) > 0:
		return "no node has answered yet"
	case search.filtered > 0:
		return "Filter or Accepts has rejected all nodes that were found"
	}
	return "no node was found that can be dialled"
}

type staticNode struct {
	node     *node.Node
	state    staticState
	due      time.Time // of the next dial, while waiting
	dialled  time.Time // when the last dial began
	failures int       // since a session that lasted
}

type staticState uint8

const (
	waiting staticState = iota
	dialling
	connected
)

// addStatic adds a static node, or changes its Hosts. It returns true if a running dial must be
// cancelled and the node dialled now.
func (p *plan) addStatic(n *node.Node, now time.Time) bool {
	t := targetOf(n)
	old := p.static[t]
	if old != nil && old.node.Equal(n) {
		return false
	}
	if old != nil && old.state == connected {
		old.node = n
		return false
	}
	if p.static == nil {
		p.static = make(map[target]*staticNode)
	}
	p.static[t] = &staticNode{node: n}
	p.retryNow(t, now)
	return true
}

func (p *plan) isStatic(t target) bool { return p.static[t] != nil }

func (p *plan) removeStatic(t target) { delete(p.static, t) }

func (p *plan) retryNow(t target, now time.Time) {
	if s := p.static[t]; s != nil && s.state == waiting {
		p.waitUntil(s, now)
	}
}

func (p *plan) waitUntil(s *staticNode, due time.Time) {
	s.state, s.due = waiting, due
	if p.staticDue.IsZero() || due.Before(p.staticDue) {
		p.staticDue = due
	}
}

// nextStatic dials all static nodes that are due. There is no limit to their number, so that dead
// ones cannot hold up the others.
func (p *plan) nextStatic(now time.Time, do *todo) {
	if !p.staticDue.IsZero() && !now.Before(p.staticDue) {
		p.staticDue = time.Time{}
		for _, s := range p.static {
			switch {
			case s.state != waiting:
			case now.Before(s.due):
				p.waitUntil(s, s.due)
			default:
				s.state, s.dialled = dialling, now
				do.static = append(do.static, s.node)
			}
		}
	}
	if !p.staticDue.IsZero() {
		do.callAgain(p.staticDue)
	}
}

func (p *plan) staticConnected(t target) {
	if s := p.static[t]; s != nil {
		s.state = connected
	}
}

// staticEnded is called after a failed dial or the end of a session. The delay of the next dial
// grows until a session has lasted. The next dial is not before until.
func (p *plan) staticEnded(t target, now, until time.Time) {
	s := p.static[t]
	if s == nil {
		return
	}
	if now.Sub(s.dialled) > maxBackOff {
		s.failures = 0
	}
	due := now.Add(p.policy.delay(t, true).after(s.failures))
	s.failures++
	if until.After(due) {
		due = until
	}
	p.waitUntil(s, due)
}

const (
	// A source that returns useless nodes must keep neither a processor nor the network busy: each
	// one in a row delays the next request by sourcePause, up to maxSourceFailures times.
	sourcePause       = time.Millisecond
	maxSourceFailures = 100
	// bootInterval is the pause between dials of a boot node, because go-ethereum accepts only
	// one connection from an address in half a minute. A churned peer is backed off for as long.
	bootInterval = 35 * time.Second
	// longSession is how long a session with a found node must have lasted for its loss not to
	// count as a failure.
	longSession = 30 * time.Second
)

// A sourceState is what a plan knows about a source of found nodes.
type sourceState struct {
	asked     bool       // for a node that it has not returned yet
	ended     bool       // it returns no more nodes
	node      *node.Node // returned, and not dialled yet
	lastTurn  uint64     // when one of its nodes was last dialled
	failures  int        // useless nodes in a row
	notBefore time.Time  // not asked before
}

// bootNodes is the last source of a plan.
type bootNodes struct {
	sourceState
	nodes    []*node.Node
	due      []time.Time // of each node
	at       int         // the next in turn
	dialling int
}

// Call addBootNodes after the other sources are set.
func (p *plan) addBootNodes(nodes []*node.Node) {
	p.boot = bootNodes{nodes: nodes, due: make([]time.Time, len(nodes)), asked: true}
	p.boot.at = int(randomBelow(p.rng, time.Duration(len(nodes))))
	p.sources = append(p.sources, &p.boot.sourceState)
}

// nextFound dials found nodes while there are free slots, and asks the sources for more if any
// slots are left.
func (p *plan) nextFound(now time.Time, v peerCounts, do *todo) {
	p.alone = v.peers == 0
	free := min(v.slots, p.maxDials) - len(p.dialling)
	for ; free > 0; free-- {
		p.nextBoot(now, v, do)
		s := p.pickSource(now)
		if s == nil {
			break
		}
		p.startDial(s, now)
		do.found = append(do.found, s.node)
		s.node = nil
	}
	for i, s := range p.sources {
		switch {
		case free <= 0 || s.asked || s.ended || s.node != nil:
		case now.Before(s.notBefore):
			do.callAgain(s.notBefore)
		default:
			s.asked = true
			do.ask = append(do.ask, i)
		}
	}
}

// nextBoot chooses a boot node while there are few peers, even if it is backed off.
func (p *plan) nextBoot(now time.Time, v peerCounts, do *todo) {
	b := &p.boot
	b.node = nil
	if v.peers+b.dialling >= fewPeers {
		return
	}
	for range b.nodes {
		n, due := b.nodes[b.at], b.due[b.at]
		if !now.Before(due) && p.isNew(targetOf(n)) {
			b.node = n
			return
		}
		if now.Before(due) {
			do.callAgain(due)
		}
		b.at = (b.at + 1) % len(b.nodes)
	}
}

// pickSource returns the source that has waited for the most dials, or nil if none has a node. So
// no source waits for more dials than there are sources, however fast the others are.
func (p *plan) pickSource(now time.Time) *sourceState {
	var first *sourceState
	for _, s := range p.sources {
		if s.node != nil && s != &p.boot.sourceState && !p.mayDial(targetOf(s.node), now) {
			s.node = nil
			s.failed(now)
		}
		if s.node != nil && (first == nil || s.lastTurn < first.lastTurn) {
			first = s
		}
	}
	return first
}

func (p *plan) startDial(s *sourceState, now time.Time) {
	if p.dialling == nil {
		p.dialling = make(map[target]*sourceState)
	}
	p.dialling[targetOf(s.node)] = s
	p.turn++
	p.search.tried++
	s.lastTurn = p.turn
	s.pause(now)
	if s == &p.boot.sourceState {
		p.boot.dialling++
		p.boot.due[p.boot.at] = now.Add(bootInterval + randomBelow(p.rng, bootInterval/8))
		p.boot.at = (p.boot.at + 1) % len(p.boot.nodes)
	}
}

// found is called with the node that source i has returned, or nil if the node was filtered.
func (p *plan) found(i int, n *node.Node, now time.Time) {
	s := p.sources[i]
	s.asked = false
	if n == nil || !p.mayDial(targetOf(n), now) {
		s.failed(now)
		return
	}
	s.node = n
}

func (p *plan) mayDial(t target, now time.Time) bool {
	return p.isNew(t) && !now.Before(p.backOff.until(t))
}

func (p *plan) isNew(t target) bool {
	return p.dialling[t] == nil && !p.isStatic(t) && !p.isPeer(t.id)
}

// sourceEnded is called when source i returns no more nodes.
func (p *plan) sourceEnded(i int) {
	p.sources[i].ended = true
	p.searching = slices.ContainsFunc(p.sources, func(s *sourceState) bool { return !s.ended && s != &p.boot.sourceState })
}

func (s *sourceState) failed(now time.Time) {
	s.failures = min(s.failures+1, maxSourceFailures)
	s.pause(now)
}

func (s *sourceState) pause(now time.Time) {
	s.notBefore = now.Add(time.Duration(s.failures) * sourcePause)
}

// dialled is called with the result of the dial of a found node.
func (p *plan) dialled(t target, err error, now time.Time) {
	s := p.dialling[t]
	delete(p.dialling, t)
	if s == &p.boot.sourceState {
		p.boot.dialling--
	}
	if err == nil {
		s.failures, s.notBefore = 0, now
		return
	}
	s.failed(now)
	d := foundDelay(err)
	if p.alone && d == foundDelay(nil) {
		d.max = d.first // our own network may be down, so do not write off the others
	}
	p.backOff.failed(t, nil, now, d)
}

// left is called when a dialled peer has disconnected. After a long session it may be dialled again
// at once, if the connection was lost and neither side has closed it.
func (p *plan) left(t target, err error, stayed time.Duration, now time.Time) {
	if err != nil {
		p.lastErr = fmt.Errorf("the last session has closed: %w", err)
	}
	var reason DiscReason
	lost := !errors.As(err, &reason) || reason == DiscNetworkError || reason == DiscReadTimeout
	switch {
	case len(p.sources) == 0:
	case lost && stayed >= longSession:
		p.backOff.forget(t)
	default:
		p.backOff.failed(t, nil, now, foundDelay(err))
	}
}

// A churned peer is not dialled for a while, and rejected if it connects.
func (p *plan) churned(t target, now time.Time) {
	p.backOff.failed(t, errChurned, now, delay{bootInterval, bootInterval})
}

func (p *plan) wasChurned(t target, now time.Time) bool {
	f := p.backOff.failures[t]
	return f.err == errChurned && now.Before(f.until)
}
