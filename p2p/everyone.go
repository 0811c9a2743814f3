package p2p

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"kith/internal/deadline"
	"kith/internal/evict"
	"kith/internal/optional"
	"kith/node"
)

// everyone connects this node to all nodes that run a protocol with Everyone, in a cluster. It asks
// only a Discovery that is also a Resolver and not partial, because that knows the members. Each member has a
// goroutine, which dials it, waits for the end of the session and dials it again.
type everyone struct {
	core *core

	mu sync.Mutex // guards nodes; never held while waiting
	// nodes has the members with a goroutine, as the Discovery has returned them last, and nil for
	// those that do not run such a protocol. If they begin to, they dial us.
	nodes map[node.ID]*node.Node
}

const (
	// dialSpacing spreads the first dials, and those after the loss of many sessions, over this time
	// for each member: 10 seconds with 1000 members.
	dialSpacing = 10 * time.Millisecond
	// lateDial is how long the node with the larger ID waits for the other one to dial. That cannot
	// dial a node that does not listen or is behind a router.
	lateDial = 10 * time.Second
	// After maxMeetFailures in a row, a member is not dialled until the Discovery returns it again,
	// which does not happen to one that has died.
	maxMeetFailures = 5
	// maxMet limits everyone.nodes. No Discovery for clusters returns more.
	maxMet = 1 << 16
)

func (c *core) meetEveryone() {
	if c.cfg.Policy != OnDemand || c.cfg.NoDial || !hasEveryone(c.cfg.Protocols) {
		return
	}
	e := &everyone{core: c, nodes: make(map[node.ID]*node.Node)}
	for _, d := range c.cfg.Discovery {
		if _, ok := d.(Resolver); ok && !optional.IsPartial(d) {
			c.loops.Go(func() {
				for n := range d.Nodes(c.ctx) {
					e.found(n)
				}
			})
		}
	}
}

func hasEveryone(protos []Protocol) bool {
	return slices.ContainsFunc(protos, func(p Protocol) bool { return p.Everyone })
}

func (e *everyone) found(n *node.Node) {
	if n == nil || n.ID == e.core.local.ID() || !e.core.accepts(n, e.core.cfg.Protocols) {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	old, known := e.nodes[n.ID]
	if !known {
		evict.MakeRoom(e.nodes, maxMet, func(_ node.ID, n *node.Node) bool { return n == nil })
		e.core.loops.Go(func() { e.keepMeeting(n.ID) })
	}
	if !known || old != nil {
		e.nodes[n.ID] = n
	}
}

func (e *everyone) keepMeeting(id node.ID) {
	for failures := 0; failures <= maxMeetFailures; failures++ {
		if !deadline.Sleep(e.core.ctx, e.delay(id, failures)) {
			return
		}
		began := time.Now()
		p, err := e.dial(id)
		if err == nil && hasEveryone(p.running()) {
			<-p.Done()
		}
		if err == nil && !hasEveryone(p.running()) {
			e.mu.Lock()
			defer e.mu.Unlock()
			e.nodes[id] = nil
			return
		}
		if time.Since(began) > maxBackOff {
			failures = 0
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.nodes, id)
}

// delay returns the time until the next dial. Of two nodes, the one with the smaller ID dials
// first, so that they do not dial each other.
func (e *everyone) delay(id node.ID, failures int) time.Duration {
	e.mu.Lock()
	wait := rand.N(dialSpacing * time.Duration(1+len(e.nodes)))
	e.mu.Unlock()
	if failures > 0 {
		wait += e.core.cfg.Policy.delay(target{id: id}, false).after(failures - 1)
	}
	if self := e.core.local.ID(); e.core.ln != nil && bytes.Compare(self[:], id[:]) > 0 {
		wait += lateDial
	}
	return wait
}

// dial returns the peer without a lease: idle keeps its session open.
func (e *everyone) dial(id node.ID) (*Peer, error) {
	e.mu.Lock()
	n := cmp.Or(e.nodes[id], &node.Node{ID: id}) // without Hosts if it was evicted
	e.mu.Unlock()
	ctx, stop := e.core.dialContext()
	defer stop()
	l, err := e.core.dial(ctx, n, targetOf(n))
	if err != nil {
		e.core.cfg.log.Debug("dial failed", "peer", nodeText(n), "err", err)
		return nil, err
	}
	l.Release()
	return l.Peer(), nil
}
