package p2p

import (
	"context"
	"iter"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"kith/node"
)

// A Discovery finds nodes. The server takes one whenever it has a free slot.
type Discovery interface {
	// Server.Start calls Start with the local node, whose addresses may change later.
	Start(self *node.Local) error
	// Nodes yields nodes as they are found, until ctx is cancelled. A Discovery that only resolves returns
	// at once.
	Nodes(ctx context.Context) iter.Seq[*node.Node]
	// Server.Close calls Close while the peers are still connected. It may be called more than
	// once.
	Close() error
}

// A Resolver is a Discovery that finds the addresses of a given node.
type Resolver interface {
	// Resolve returns the node id with its addresses.
	Resolve(ctx context.Context, id node.ID) (*node.Node, error)
}

// A Searcher is a Discovery that slows down while it finds nothing new.
type Searcher interface {
	// Search makes it look for nodes at full speed again. A server with Policy Fill calls it when it has
	// lost a peer. It must not block.
	Search()
}

// An Inheritor is a Discovery that takes its defaults from the server.
type Inheritor interface {
	// Server.Start calls Inherit before Start, with BootstrapNodes, NetRestrict and its logger. It must not
	// modify the slices.
	Inherit(boot []*node.Node, restrict []netip.Prefix, log *slog.Logger)
}

// searchAgain is called when a peer has disconnected. Short sessions count only if no peer is left, because
// nodes of other networks connect and disconnect all the time.
func (c *core) searchAgain(stayed time.Duration) {
	if c.cfg.Policy != Fill || (stayed < longSession && len(c.peers()) > 0) {
		return
	}
	for _, d := range c.cfg.Discovery {
		if s, ok := d.(Searcher); ok {
			s.Search()
		}
	}
}

// minDialled is how many peers each node has to choose for the network to stay in one piece. If each of 20
// nodes dials one at random, a fifth of the networks are split; with two, none of 5,000.
const minDialled = 2

// warnAboutSplit logs if the server dials too few nodes. It cannot just dial more: with MaxPeers 4, the
// nodes would use up each other's inbound slots, and leave none for new ones.
func (c *core) warnAboutSplit() {
	if c.cfg.hasSources() && c.maxDialled()+len(c.cfg.StaticNodes) < minDialled {
		c.cfg.log.Warn("the limit of peers is so low that the network may split; raise MaxPeers (max_peers)",
			"limit", c.cfg.MaxPeers, "minimum", minDialled*c.cfg.DialRatio)
	}
}

// A source yields nodes to dial, from a Discovery or the DialCandidates of a Protocol. A goroutine
// takes one each time that the plan asks.
type source struct {
	nodes  func(context.Context) iter.Seq[*node.Node]
	protos []Protocol    // whose Accepts decides about a node
	ask    chan struct{} // has a buffer of one
	chosen bool          // by a protocol of ours, so Accepts decides only about nodes with a record
}

func (c *config) hasSources() bool {
	return c.Policy == Fill && !c.NoDial &&
		(len(c.finders()) > 0 || slices.ContainsFunc(c.Protocols, func(p Protocol) bool { return p.DialCandidates != nil }))
}

func (c *core) startSources() {
	if c.cfg.Policy != Fill || c.cfg.NoDial {
		return
	}
	c.warnAboutSplit()
	if len(c.cfg.BootstrapNodes) > 0 && !c.cfg.hasSources() {
		// A program for go-ethereum expects its boot nodes to start discovery. Others may intend this, so it is no warning.
		c.cfg.log.Info("the boot nodes are dialled, but no further nodes are found; for that, set Discovery (discover)")
	}
	for _, n := range c.cfg.BootstrapNodes {
		c.warnAboutHosts(n)
	}
	for _, d := range c.cfg.finders() {
		c.sources = append(c.sources, source{d.Nodes, c.cfg.Protocols, make(chan struct{}, 1), false})
	}
	for i, p := range c.cfg.Protocols {
		if p.DialCandidates != nil {
			c.sources = append(c.sources, source{p.DialCandidates, c.cfg.Protocols[i : i+1], make(chan struct{}, 1), true})
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.plan.sources = make([]*sourceState, len(c.sources))
	for i := range c.sources {
		c.plan.sources[i] = new(sourceState)
		c.loops.Go(func() { c.readSource(i) })
	}
	c.plan.isPeer = func(id node.ID) bool { return c.conns[id] != nil || (c.cfg.mesh != nil && c.relayed[id] != nil) }
	c.plan.searching = c.cfg.hasSources()
	if len(c.cfg.BootstrapNodes) > 0 {
		c.plan.addBootNodes(c.cfg.BootstrapNodes)
	}
	c.runPlanLocked()
}

func (c *core) readSource(i int) {
	s := c.sources[i]
	asked := func() bool {
		select {
		case <-s.ask:
			return true
		case <-c.ctx.Done():
			return false
		}
	}
	if !asked() {
		return
	}
	if nodes := s.nodes(c.ctx); nodes != nil {
		for n := range nodes {
			c.foundNode(n, i)
			if !asked() {
				return
			}
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.plan.sourceEnded(i)
}

// foundNode passes a node from source i to the plan, or nil if the node must not be dialled.
func (c *core) foundNode(n *node.Node, i int) {
	usable := n != nil && n.ID != c.local.ID() && (len(n.Hosts) == 0 || len(n.TCPHosts()) > 0)
	filtered := usable && !c.accepts(n, c.sources[i].filters(n))
	if usable && !filtered {
		_, err := c.removeRestricted(n)
		usable = err == nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if filtered {
		c.count.filtered++
		c.plan.search.filtered++
	}
	if !usable || filtered {
		n = nil
	}
	c.plan.found(i, n, time.Now())
	c.runPlanLocked()
}

// filters returns the protocols whose Accepts decides about n. DialCandidates may yield nodes
// without a record, because the protocol itself has chosen them.
func (s *source) filters(n *node.Node) []Protocol {
	if s.chosen && n.Record == nil {
		return nil
	}
	return s.protos
}

// accepts reports whether a node passes Filter and, if any protocol has Accepts, at least one of
// these. In an open network a node without a record is rejected then: it probably belongs to another
// network, whose nodes may block our address because we share no protocol.
func (c *core) accepts(n *node.Node, protos []Protocol) bool {
	if c.cfg.Filter != nil && !c.cfg.Filter(n) {
		return false
	}
	rejected := false
	for _, p := range protos {
		if p.Accepts == nil || (n.Record == nil && n.Scheme != node.V4) {
			continue
		}
		if n.Record != nil && p.Accepts(n.Record) {
			return true
		}
		rejected = true
	}
	return !rejected
}
