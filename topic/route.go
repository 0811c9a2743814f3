package topic

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"
)

// The parameters of an open network. The figures are from 100 nodes with 20 neighbours each.
const (
	// fanout is the number of neighbours that learn of a new stream at once, and of followers from which a
	// node stops attracting more.
	fanout        = 6
	announceEvery = 200 * time.Millisecond
	announceTo    = 3 // neighbours each time
	// maxSources is 2 because with one source, neighbours that lie raise p99 from 0.2 to 1 s.
	maxSources = 2
	patience   = 100 * time.Millisecond // how long a neighbour may be ahead of the sources
	spareFor   = 2 * time.Second        // how long a second source stays without delivering first
	penalty    = 10 * time.Second       // how long a source is ignored that did not deliver
	jumpAfter  = 2 * time.Second        // how long other neighbours have to supply a missing range
	muteFor    = time.Minute
	maxSkew    = 10 * time.Minute
)

// A route is the state of a stream in an open network.
type route struct {
	valid      uint64        // the end of the last batch that may be forwarded
	acked      uint64        // the highest position that a neighbour has acknowledged
	covered    time.Duration // the node has received all that was published after this time
	introduced bool
	switchedAt time.Duration // when the latest source was added
	jumpAt     time.Duration // when a missing range will be accepted as lost, or 0
	mutedUntil time.Duration // not 0 from a rejected batch to the next valid one
}

// A claim is what a neighbour has announced about a stream, and how it has kept its word.
type claim struct {
	first, next   uint64
	lead          uint64 // an earlier next, which this node may not have reached yet
	leadAt        time.Duration
	promised      uint64 // next when this node began to follow
	followedAt    time.Duration
	wonAt         time.Duration // when it was last the first to deliver a batch
	ignoredBefore time.Duration
}

// An announcer notifies the neighbours in turn how far the streams are.
type announcer struct {
	news       map[*stream]int // how many more links to visit for each stream
	turn       int
	announceAt time.Duration
}

// spread makes announce visit every link for a stream.
func (m *machine) spread(s *stream, now time.Duration) {
	if !m.open {
		return
	}
	if len(m.news) == 0 {
		m.announceAt = max(m.announceAt, now+announceEvery/2+rand.N(announceEvery/2))
		m.tickAt(m.announceAt)
	}
	m.news[s] = len(m.links)
}

// linksChanged begins the rounds again, because the turns have shifted.
func (m *machine) linksChanged() {
	for s := range m.news {
		m.news[s] = len(m.links)
	}
}

// introduce is called when a stream has a new batch to forward. Each neighbour follows the first node that
// notifies it of a new stream, which builds a tree.
func (m *machine) introduce(s *stream, now time.Duration) {
	s.valid = s.next
	m.spread(s, now)
	if s.introduced {
		return
	}
	s.introduced = true
	told := 0
	for _, i := range rand.Perm(len(m.links)) {
		if told < fanout && m.tell(m.links[i], s, now) {
			told++
		}
	}
}

func (m *machine) announce(now time.Duration) {
	if len(m.news) == 0 || now < m.announceAt {
		return
	}
	m.announceAt = now + announceEvery
	if len(m.links) == 0 {
		clear(m.news)
	}
	for visited, told := 0, 0; visited < len(m.links) && told < announceTo; visited++ {
		m.turn = (m.turn + 1) % len(m.links)
		sent := false
		for s, left := range m.news {
			sent = m.tell(m.links[m.turn], s, now) || sent
			if s.announced(now) < s.valid {
				m.news[s] = len(m.links)
			} else if m.news[s] = left - 1; left <= 1 {
				delete(m.news, s)
			}
		}
		if sent {
			told++
		}
	}
}

// announced returns the position to announce. A node with enough followers announces that of a second
// ago, so that only neighbours without another source come.
func (s *stream) announced(now time.Duration) uint64 {
	if s.followers < fanout {
		return s.valid
	}
	_, position := s.search(func(b *batch) bool { return b.born > now-time.Second })
	return min(position, s.valid)
}

// tell sends a have if the neighbour may be behind, and reports whether it did.
func (m *machine) tell(l *link, s *stream, now time.Duration) bool {
	o := l.sendStream(s)
	answered := o != nil && (o.isFollowed() || o.declined)
	if len(s.entries) == 0 || answered || !l.isSubscribed(s) || l.peer.ref.ID == s.origin.ID {
		return false
	}
	position := s.announced(now)
	if position <= s.began || (o != nil && o.told >= position) {
		return false
	}
	if in := s.recvStreamOn(l); in != nil && (in.following || in.next >= position) {
		return false
	}
	if o == nil {
		o = m.newSendStream(l, s, now)
	}
	o.told, o.sendHave = position, true
	o.schedule()
	return true
}

func (m *machine) onHave(in *recvStream, r *record, now time.Duration) {
	in.first, in.next = r.first, r.next
	m.choose(in.stream, now)
}

// choose decides which recvStreams a stream follows.
func (m *machine) choose(s *stream, now time.Duration) {
	if !m.open {
		if n := len(s.recvStreams); len(s.sources) == 0 && n > 0 && !s.recvStreams[n-1].denied {
			m.follow(s.recvStreams[n-1])
		}
		return
	}
	best, at := s.candidate(now)
	if best != nil && at <= now {
		if len(s.sources) == maxSources {
			m.dismiss(s.weakest(), now)
		}
		best.promised, best.followedAt, s.switchedAt = best.next, now, now
		m.follow(best)
		best, at = s.candidate(now)
	}
	if best != nil {
		m.reviewAt(s, at)
	}
	if len(s.sources) == maxSources {
		in := s.weakest()
		if until := max(in.wonAt, in.followedAt) + spareFor; until > now {
			m.reviewAt(s, until)
		} else {
			m.dismiss(in, now)
		}
	}
}

// candidate returns the recvStream that can become a source first, and when.
func (s *stream) candidate(now time.Duration) (best *recvStream, bestAt time.Duration) {
	for _, in := range s.recvStreams {
		position := in.position()
		useful := in.next > position || (in.next == position && len(s.sources) == 0)
		if in.following || in.next == 0 || !useful {
			continue
		}
		if in.lead <= position {
			in.lead, in.leadAt = in.next, now
		}
		at := max(in.ignoredBefore, s.mutedUntil)
		if len(s.sources) > 0 {
			at = max(at, in.leadAt+patience, s.switchedAt+2*patience)
		}
		if s.blocker != nil { // the sources are behind because this node withholds credit
			at = max(at, now+patience)
		}
		if s.next != 0 && in.first > s.next {
			at = max(at, s.jumpAt)
		}
		if best == nil || at < bestAt {
			best, bestAt = in, at
		}
	}
	return best, bestAt
}

func (s *stream) weakest() *recvStream {
	return slices.MinFunc(s.sources, func(a, b *recvStream) int { return cmp.Compare(a.wonAt, b.wonAt) })
}

func (m *machine) dismiss(in *recvStream, now time.Duration) {
	if in.promised > in.position() {
		in.ignoredBefore = now + penalty
	}
	in.release()
	m.spread(in.stream, now)
}

// admit decides about a batch with a valid signature. A neighbour can replay old batches and leave some
// out, so a jump waits until the other neighbours have had time to supply the range.
func (m *machine) admit(in *recvStream, b *batch, now time.Duration) bool {
	s := in.stream
	in.next = max(in.next, b.end())
	begins := s.next == 0 && (b.first == in.from || b.first == 1)
	jumps := b.first != s.next && !begins
	switch {
	case m.born.Add(now).Sub(b.signedAt()).Abs() > maxSkew:
		m.warn("a batch is ignored, because its time is more than 10 minutes from this node's clock", s.publisher, s.name)
		in.ignoredBefore = now + penalty
	case !jumps || (s.jumpAt != 0 && now >= s.jumpAt):
		return true
	case !slices.ContainsFunc(m.links, func(l *link) bool { return l != in.link && (l.isSubscribed(s) || l.peer.ref.ID == s.origin.ID) }):
		return true
	default:
		if s.next == 0 && in.from != 0 {
			m.beginAt(in, b.first, now)
		}
		if s.jumpAt == 0 {
			s.jumpAt = now + jumpAfter
		}
		in.ignoredBefore = s.jumpAt
	}
	in.release()
	m.choose(s, now)
	return false
}

// afterBatch is called when in has delivered the next batch of its stream.
func (m *machine) afterBatch(in *recvStream, valid bool, now time.Duration) {
	s := in.stream
	s.jumpAt, s.mutedUntil, in.wonAt, in.ignoredBefore = 0, 0, now, 0
	if valid {
		m.introduce(s, now)
	} else {
		s.mutedUntil = now + muteFor
		s.releaseAll()
	}
	if len(s.sources) == 0 {
		m.choose(s, now)
	}
}
