package topic

import (
	"maps"
	"slices"
	"time"
)

// A sentinel is an idle stream that stays open for a pattern of a subscriber, so that the subscriber gets a gap if
// this node fails. Each subscriber has its own, because the access rules of either side may keep a stream from it.
// Subscribers that receive the same streams mostly share one.
type sentinel struct {
	pattern string
	stream  *stream
}

// keepAsSentinel makes a stream the sentinel of the patterns that have none, and reports whether any pattern needs it.
func (m *machine) keepAsSentinel(s *stream) (needed bool) {
	for _, o := range s.sendStreams {
		o.claimSentinel()
	}
	for _, p := range m.peers {
		p.claimSentinel(s, &p.wants)
		for kept := range p.sentinels.matching(s.name) {
			switch {
			case kept.stream != s:
			case p.isExcludedFrom(s):
				p.sentinels.remove(kept.pattern)
			default:
				needed = true
			}
		}
	}
	return needed
}

func (p *peer) claimSentinel(s *stream, wants *patternMap[string]) {
	for pattern := range wants.matching(s.name) {
		if !p.sentinels.has(pattern) {
			p.sentinels.set(pattern, sentinel{pattern, s})
		}
	}
}

func (o *sendStream) claimSentinel() {
	if o.isFollowed() {
		o.link.peer.claimSentinel(o.of, &o.link.wants)
	}
}

// claimSentinels chooses the oldest streams at the end of a session. Later it is unknown which the member follows.
func (l *link) claimSentinels() {
	for _, number := range slices.Sorted(maps.Keys(l.sendStreams)) {
		l.sendStreams[number].claimSentinel()
	}
}

func (p *peer) isExcludedFrom(s *stream) bool {
	return slices.ContainsFunc(p.links, func(l *link) bool {
		o := l.sendStream(s)
		return o != nil && (o.denied || o.declined)
	})
}

// releaseSentinel removes the sentinel of a pattern that a member no longer wants. The stream is reviewed after a time.
func (m *machine) releaseSentinel(p *peer, pattern string, review time.Duration) {
	wanted := p.wants.has(pattern) || slices.ContainsFunc(p.links, func(l *link) bool { return l.wants.has(pattern) })
	if kept, ok := p.sentinels.values[pattern]; ok && !wanted {
		p.sentinels.remove(pattern)
		m.visitAfter(kept.stream, review)
	}
}

// setWants replaces the patterns that a member had in its last session.
func (m *machine) setWants(p *peer, wants patternMap[string], review time.Duration) {
	p.wants = wants
	for pattern := range p.sentinels.values {
		m.releaseSentinel(p, pattern, review)
	}
}
