package topic

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"time"

	"kith/internal/safetext"
	"kith/node"
	"kith/p2p"
)

// Cluster is what a Hub needs of the membership.
type Cluster interface {
	p2p.Retrier
	// Self returns the node with its generation, or zero before it has started.
	Self() node.Ref
	// Announce publishes the roots to which this node subscribes. It does not wait for the network.
	Announce(roots []string) error
	// Watch yields the other members when the node has joined, and after each change, until ctx is cancelled.
	Watch(ctx context.Context) iter.Seq[[]Member]
	// Name returns the name in the certificate of a peer, or for nil that of this node.
	Name(peer *p2p.Peer) string
	// Admits reports whether a member may use the topics for which Hub.Allow has no list. A change of this
	// result or of a name takes effect within a second.
	Admits(name string) bool
}

// A Member is a node of a cluster.
type Member struct {
	Ref   node.Ref
	Name  string
	Alive bool
	// Roots are those that the member has passed to Announce.
	Roots []string
}

// A peer is one generation of a node.
type peer struct {
	ref     node.Ref
	name    string // safe to print
	links   []*link
	streams int

	// In a cluster.
	listed, alive, superseded bool
	goneAt                    time.Duration // since when it is not alive
	roots                     []string
	confirmedAt               time.Duration // when it last had acknowledged all messages of this node
}

// A root is the first part of topics on which this node publishes.
type root struct {
	streams int
	last    time.Duration // of Publish
}

type membership struct {
	joined bool
	peers  map[node.ID]*peer // the latest generation of each
	roots  map[string]*root
	replan bool // the result of needs may have changed
}

// leaseFor is how long a publisher keeps the sessions with its subscribers after its last message.
const leaseFor = time.Minute

func displayName(id node.ID, name string) string {
	return safetext.Line(cmp.Or(name, id.String()), 255)
}

// member returns the peer for a generation, or nil if a later generation is known.
func (m *machine) member(ref node.Ref, now time.Duration) *peer {
	old := m.peers[ref.ID]
	switch {
	case old == nil:
	case old.ref == ref:
		return old
	case old.ref.Generation > ref.Generation:
		return nil
	default:
		m.supersede(old, now)
	}
	m.peers[ref.ID] = &peer{ref: ref, goneAt: now}
	return m.peers[ref.ID]
}

// supersede retires a generation at once, so that its gaps precede the messages of the next generation.
func (m *machine) supersede(p *peer, now time.Duration) {
	p.superseded, p.alive = true, false
	for len(p.links) > 0 {
		m.disconnect(p.links[0], now)
	}
	for _, s := range m.streams {
		if s.publisher == p {
			m.checkPublisher(s, now)
		}
	}
}

// checkPublisher reports a gap of unknown size if the publisher has failed without closing the stream.
func (m *machine) checkPublisher(s *stream, now time.Duration) {
	p := s.publisher
	if !s.own && !s.finished && !s.denied && len(s.recvStreams) == 0 && (p.superseded || !p.alive && now-p.goneAt >= retention) {
		s.finished = true
		m.addGap(s, 0, Ended, now)
	}
}

func (m *machine) setMembers(members []Member, now time.Duration) {
	listed := make(map[*peer]*Member, len(members))
	for i := range members {
		if p := m.member(members[i].Ref, now); p != nil {
			listed[p] = &members[i]
		}
	}
	for _, p := range m.peers {
		v, wasAlive := listed[p], p.alive
		p.listed, p.alive = v != nil, v != nil && v.Alive
		if wasAlive && !p.alive {
			p.goneAt = now
		}
		if v == nil {
			continue
		}
		if p.name == "" {
			p.name = displayName(p.ref.ID, v.Name)
		}
		if slices.ContainsFunc(v.Roots, func(r string) bool { return !slices.Contains(p.roots, r) }) {
			p.confirmedAt = 0
			for _, l := range p.links { // the record may have overtaken the want
				m.ask(l)
			}
		}
		p.roots = v.Roots
	}
	m.joined = true
	m.planAgain(now)
	m.changed.fire()
}

func (m *machine) planAgain(now time.Duration) {
	m.replan = true
	m.tickAt(now)
}

func (m *machine) claimRoot(s *stream) {
	name := rootOf(s.name)
	if m.roots[name] == nil {
		m.roots[name] = new(root)
	}
	s.root = m.roots[name]
	s.root.streams++
}

func (m *machine) releaseRoot(s *stream) {
	s.root.streams--
	if s.root.streams == 0 {
		delete(m.roots, rootOf(s.name))
	}
}

func (p *peer) hasRoot(name string) bool {
	return slices.ContainsFunc(p.roots, func(pattern string) bool { return matches(pattern, name) })
}

// needs reports whether this node must have a session with p: until p has confirmed everything a minute
// after the last message on one of its roots. So a member that returns after a long partition gets its gap
// even if nothing more is published.
func (m *machine) needs(p *peer) bool {
	owes := func(r *root) bool { return r != nil && p.confirmedAt < max(r.last+leaseFor, m.ended) }
	return p.alive && slices.ContainsFunc(p.roots, func(pattern string) bool {
		if !isWildcard(pattern) {
			return owes(m.roots[pattern])
		}
		for name, r := range m.roots {
			if owes(r) && matches(pattern, name) {
				return true
			}
		}
		return false
	})
}

// noteProgress records whether the peer has confirmed everything.
func (m *machine) noteProgress(l *link, now time.Duration) {
	for _, o := range l.sendStreams {
		if !o.hasConfirmed(m.finalTarget(o.of).position) {
			return
		}
	}
	if l.isSynced() {
		l.peer.confirmedAt = now
	}
}

func (m *machine) sweepPeers(now time.Duration) {
	for _, s := range m.own {
		s.probe()
	}
	for _, l := range m.links {
		m.noteProgress(l, now)
		if l.crowded && len(m.numbered) < maxWithOthers {
			l.crowded = false
			m.reopen(l, now)
		}
	}
	for id, p := range m.peers {
		if !p.listed && len(p.links) == 0 && p.streams == 0 {
			delete(m.peers, id)
		}
	}
	m.replan = true
}

// identify applies Allow again after the name of a peer or the result of Cluster.Admits has changed.
func (m *machine) identify(l *link, id identity, now time.Duration) {
	if l.closed || l.id == id {
		return
	}
	l.id, l.peer.name = id, displayName(l.peer.ref.ID, id.name)
	for _, o := range l.sendStreams {
		if o.denied == id.isIn(m.access(o.of.name).Subscribe) {
			m.removeSendStream(o, now)
			m.offer(l, o.of, now)
		}
	}
	m.reopen(l, now)
	m.changed.fire()
}

// reopen makes the peer open those streams again that this node has declined or no longer allows.
func (m *machine) reopen(l *link, now time.Duration) {
	for _, in := range l.recvStreams {
		if in.stream == nil || !l.id.isIn(m.access(in.stream.name).Publish) {
			m.loseRecvStream(in, stopForget, now)
		}
	}
}
