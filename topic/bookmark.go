package topic

import (
	"cmp"
	"time"
)

const (
	// minBookmarks is how many of the latest bookmarks a node has at least. It has up to twice as many, in 100 kB.
	minBookmarks = 512
	// legacyBookmarks replaces it while a subscriber of 0.2.0 is known, which keeps no order between two epochs of a
	// topic. A publisher of 0.2.0 remembers fewer positions, so an upgrade does not weaken the order.
	legacyBookmarks = MaxStreams
)

// A bookmark is where a retired stream continues.
type bookmark struct {
	epoch, next uint64
	shortfall   *shortfall // nil if all was acknowledged
}

// A shelf has the latest bookmarks by topic, the newer ones first.
type shelf [2]map[string]bookmark

func (s *shelf) put(topic string, b bookmark, atLeast int) {
	if len(s[0]) == atLeast || s[0] == nil {
		*s = shelf{{}, s[0]}
	}
	s[0][topic] = b
}

func (s *shelf) get(topic string) bookmark { return cmp.Or(s[0][topic], s[1][topic]) }

type bookmarks struct {
	latest      shelf
	legacy      shelf         // gets every bookmark or is empty, because an outdated one would repeat positions
	legacyUntil time.Duration // when to empty it, or 0 if it is not in use
}

func (m *machine) setBookmark(s *stream) {
	m.latest.put(s.name, bookmark{s.epoch, s.next, s.shortfall}, minBookmarks)
	if m.legacyUntil != 0 {
		m.legacy.put(s.name, bookmark{epoch: s.epoch, next: s.next}, legacyBookmarks)
	}
}

// bookmark returns where a new stream on a topic begins.
func (m *machine) bookmark(topic string) bookmark {
	return cmp.Or(m.latest.get(topic), m.legacy.get(topic), bookmark{epoch: m.epoch, next: 1})
}

// keepManyBookmarks raises the number of bookmarks to legacyBookmarks until a time.
func (m *machine) keepManyBookmarks(until time.Duration) { m.legacyUntil = max(m.legacyUntil, until) }

// sweepBookmarks keeps the bookmarks for subscribers of 0.2.0 as long as one may return.
func (m *machine) sweepBookmarks(now time.Duration) {
	for _, p := range m.peers {
		if p.legacy {
			m.keepManyBookmarks(now + absentFor)
			return
		}
	}
	if now > m.legacyUntil {
		m.legacy, m.legacyUntil = shelf{}, 0
	}
}
