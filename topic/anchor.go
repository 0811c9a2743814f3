package topic

import (
	"maps"
	"slices"
	"time"
)

// An anchor is one stream that stays open for a pattern of a subscriber. Each subscriber has its own, because the
// access rules of either side may keep a stream from it. Those that get the same streams mostly choose the same.

// keepAsAnchor makes a stream the anchor of the patterns that have none, and reports whether any pattern needs it.
func (m *machine) keepAsAnchor(s *stream) (needed bool) {
	for _, o := range s.sendStreams {
		o.claimAnchor()
	}
	for _, p := range m.peers {
		p.claimAnchor(s, &p.wants)
		for a := range p.anchors.matching(s.name) {
			switch {
			case a.stream != s:
			case p.isExcludedFrom(s):
				p.anchors.remove(a.pattern)
			default:
				needed = true
			}
		}
	}
	return needed
}

type anchor struct {
	pattern string
	stream  *stream
}

func (p *peer) claimAnchor(s *stream, wants *patternMap[string]) {
	for pattern := range wants.matching(s.name) {
		if !p.anchors.has(pattern) {
			p.anchors.set(pattern, anchor{pattern, s})
		}
	}
}

func (o *sendStream) claimAnchor() {
	if o.isFollowed() {
		o.link.peer.claimAnchor(o.of, &o.link.wants)
	}
}

// claimAnchors chooses the oldest streams at the end of a session. Later it is unknown which the member follows.
func (l *link) claimAnchors() {
	for _, number := range slices.Sorted(maps.Keys(l.sendStreams)) {
		l.sendStreams[number].claimAnchor()
	}
}

func (p *peer) isExcludedFrom(s *stream) bool {
	return slices.ContainsFunc(p.links, func(l *link) bool {
		o := l.sendStream(s)
		return o != nil && (o.denied || o.declined)
	})
}

// releaseAnchor removes the anchor of a pattern that a member no longer wants. The stream is reviewed after a time.
func (m *machine) releaseAnchor(p *peer, pattern string, review time.Duration) {
	wanted := p.wants.has(pattern) || slices.ContainsFunc(p.links, func(l *link) bool { return l.wants.has(pattern) })
	if a, ok := p.anchors.values[pattern]; ok && !wanted {
		p.anchors.remove(pattern)
		m.visitAfter(a.stream, review)
	}
}

// setWants replaces the patterns that a member had in its last session.
func (m *machine) setWants(p *peer, wants patternMap[string], review time.Duration) {
	p.wants = wants
	for pattern := range p.anchors.values {
		m.releaseAnchor(p, pattern, review)
	}
}
