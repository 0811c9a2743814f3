package machine

import (
	"bytes"
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"kith/gossip/internal/wire"
)

// A voteSet has the votes against one member in its current state. It is deleted when the state
// changes.
type voteSet struct {
	gen   uint64
	inc   uint32
	first time.Duration // when the first vote arrived
	last  time.Duration
	votes []receivedVote
}

type receivedVote struct {
	voter *row
	vote  wire.Vote
	at    time.Duration
}

// maxVoteSets limits how many members can be voted on at the same time. Votes on others are not
// kept.
const maxVoteSets = 1024

// voteLifetime is how long a vote counts, unless it is repeated.
func (m *Machine) voteLifetime() time.Duration { return max(3*time.Second, 2*m.cfg.Heartbeat) }

// votesOn returns the votes on r, or nil if there are too many voteSets. It discards votes of an
// earlier suspicion.
func (m *Machine) votesOn(now time.Duration, r *row) *voteSet {
	b := m.votes[r.short()]
	if b != nil && now-b.last <= max(10*time.Second, 4*m.cfg.Heartbeat) {
		return b
	}
	if b == nil && len(m.votes) >= maxVoteSets {
		return nil
	}
	b = &voteSet{gen: r.rec.Generation, inc: r.inc, first: now, last: now}
	m.votes[r.short()] = b
	return b
}

// add replaces the previous vote of the same voter, and keeps at most wire.MaxVotes.
func (b *voteSet) add(v receivedVote) {
	b.last = v.at
	for i := range b.votes {
		if b.votes[i].voter == v.voter {
			b.votes[i] = v
			return
		}
	}
	if len(b.votes) < wire.MaxVotes {
		b.votes = append(b.votes, v)
	}
}

// votedOn reports whether there are valid votes on r.
func (m *Machine) votedOn(now time.Duration, r *row) bool {
	b := m.votes[r.short()]
	return b != nil && now-b.last <= m.voteLifetime()
}

// centi converts phi to hundredths, as sent in votes.
func centi(phi float64) uint16 { return uint16(min(max(phi*100, 0), math.MaxUint16)) }

// vote sends a signed vote against s to its other observers and to s itself. From phi t on it is a
// hard vote.
func (m *Machine) vote(now time.Duration, s *subject, p float64) {
	r := s.row
	v := wire.Vote{Subject: r.short(), Generation: r.rec.Generation, Incarnation: r.inc, Phi: centi(p), Hard: p >= m.cfg.Threshold}
	var err error
	if v.Signature, err = m.notary.Sign(v.Message(r.rec.ID, m.self.rec.ID)); err != nil {
		return
	}
	if b := m.votesOn(now, r); b != nil {
		b.add(receivedVote{m.self, v, now})
	}
	payload := v.Append(nil)
	for _, o := range m.observersOf(r) {
		if o != m.self {
			m.send(o.rec.ID, wire.KindVote, payload)
		}
	}
	m.send(r.rec.ID, wire.KindVote, payload)
	m.decide(now, r, p)
}

func (m *Machine) onVote(now time.Duration, p peer, payload []byte) error {
	v, err := wire.ParseVote(payload)
	if err != nil || p.row == nil {
		return err
	}
	r := m.rows[v.Subject]
	switch {
	case r == nil || r == p.row:
		return nil
	case r == m.self:
		if v.Generation == r.rec.Generation {
			m.lastDoubted = now
			a := wire.Ack{Target: r.short(), Origin: p.short, Generation: v.Generation}
			m.send(p.id, wire.KindAck, a.Append(nil))
		}
		return nil
	case r.before(v.Generation, v.Incarnation, wire.Alive) && !r.local:
		m.requestRow(now, p, r.short())
		return nil
	case (r.status != wire.Alive && !r.local) || !r.is(v.Generation, v.Incarnation):
		// The voter does not know the latest state.
		m.send(p.id, wire.KindNews, wire.AppendEntries(nil, r.entries(now)))
		return nil
	}
	m.refresh(now)
	if m.hears(now, r) { // Observers of earlier versions reach a verdict by two votes if no observer objects.
		d := wire.Deny{Subject: r.short(), Generation: v.Generation, Incarnation: v.Incarnation}
		m.send(p.id, wire.KindDeny, d.Append(nil))
	}
	if !m.mayObserve(p.row, r) {
		return nil
	}
	if !m.notary.Verify(p.row.rec.PublicKey(), v.Message(r.rec.ID, p.id), v.Signature) {
		m.stats.Unproved++
		return nil
	}
	v.Signature = bytes.Clone(v.Signature)
	if b := m.votesOn(now, r); b != nil {
		b.add(receivedVote{p.row, v, now})
	}
	if m.misses(now, r) {
		m.markSuspect(now, r)
		m.decide(now, r, 0)
	}
	return nil
}

// misses reports whether this node observes r and does not hear it. Only then do votes make r suspect here, because
// a member with a bad link votes against all its subjects. Otherwise one that was offline for 6.5 s in every 30
// kept a healthy server suspect for 12 % of the time.
func (m *Machine) misses(now time.Duration, r *row) bool {
	return r.subject != nil && !m.hears(now, r)
}

// expireVotes deletes the outdated votes that have caused no suspicion. The others end with theirs.
func (m *Machine) expireVotes(now time.Duration) {
	maps.DeleteFunc(m.votes, func(short uint64, _ *voteSet) bool {
		r := m.rows[short]
		return r == nil || (!r.suspect && !m.votedOn(now, r))
	})
}

// A tally counts the valid votes on a member at one moment.
type tally struct {
	observers int
	votes     []receivedVote
	hard      int // how many of the votes are hard
}

func (m *Machine) tally(now time.Duration, r *row, b *voteSet) tally {
	observers := m.observersOf(r)
	c := tally{observers: len(observers)}
	for _, v := range b.votes {
		if now-v.at > m.voteLifetime() || !slices.Contains(observers, v.voter) {
			continue
		}
		c.votes = append(c.votes, v)
		if v.vote.Hard {
			c.hard++
		}
	}
	return c
}

// mostVote reports whether more than half of the observers of r have voted against it.
func (m *Machine) mostVote(now time.Duration, r *row) bool {
	b := m.votes[r.short()]
	if b == nil {
		return false
	}
	c := m.tally(now, r, b)
	return 2*len(c.votes) > c.observers
}

// decide reaches a verdict on r by the votes of all observers, by hard votes of more than half, or
// by two hard votes after 2 s, because the silent observers have probably died as well: without the
// last rule, the deaths of 30 % of all members at once are detected after 18 s instead of 12 s. If
// no other observer confirms the death, it counts for this node only. p is our own phi if this node
// has just voted, else 0.
//
// An observer that still hears r ignores the votes. Otherwise, at the end of a partition, those
// from the other side would make it declare members of its own side dead.
func (m *Machine) decide(now time.Duration, r *row, p float64) {
	b := m.votesOn(now, r)
	if r.status != wire.Alive || r.pendingVerdict != nil || b == nil || m.hears(now, r) {
		return
	}
	c := m.tally(now, r, b)
	all, most := len(c.votes) == c.observers, 2*c.hard > c.observers
	othersSilent := c.hard >= 2 && now-b.first >= max(2*time.Second, m.cfg.Heartbeat)
	switch {
	case c.observers > 1 && (all || most || othersSilent):
		m.stats.Verdicts++
		m.accuse(now, r, c.verdict(r), answerWait, m.self.short(), fromNews)
	case (len(c.votes) >= 1 || m.hasAdopted(r)) && p >= 2*m.cfg.Threshold, c.observers == 1 && p >= m.cfg.Threshold:
		m.convictLocally(now, r, c)
	}
}

// verdict returns a verdict with the strongest votes: those of more than half of the observers and
// one. The spare vote is for readers whose tables do not accept one of the voters.
func (c *tally) verdict(r *row) *wire.Verdict {
	slices.SortStableFunc(c.votes, func(a, b receivedVote) int { return cmp.Compare(b.vote.Phi, a.vote.Phi) })
	v := &wire.Verdict{Short: r.short(), Generation: r.rec.Generation, Incarnation: r.inc}
	for _, w := range c.votes[:min(len(c.votes), K/2+2)] {
		v.Votes = append(v.Votes, wire.Ballot{Observer: w.voter.short(), Phi: w.vote.Phi, Hard: w.vote.Hard, Signature: w.vote.Signature})
	}
	return v
}

func (m *Machine) clearSuspicion(r *row) {
	delete(m.votes, r.short())
	r.suspect, r.pendingVerdict = false, nil
}
