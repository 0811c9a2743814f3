package machine

import (
	"maps"
	"slices"
	"time"

	"kith/gossip/internal/event"
	"kith/gossip/internal/phi"
	"kith/gossip/internal/wire"
	"kith/node"
)

// A subject is a member that this node observes.
type subject struct {
	row    *row
	gen    uint64 // the generation that the window describes
	stride int    // this node gets every nth of its heartbeats
	rhythm phi.Rhythm
	win    phi.Window
	closed bool // its session was closed or it is shutting down: counts as a phi of t

	through *row // the member through which it has last answered a ping; nil after a heartbeat
	asked   bool // a ping of pingThrough has had no answer yet

	// One suspicion, from the first ping to a sign of life.
	rounds        int           // rounds of pings so far
	pings         int           // direct pings sent
	relays        []*row        // members that were asked to ping it for us
	reportedVotes bool          // users have been notified of the votes
	relief        relief        // how the silence ended; zero while it lasts
	nonce         uint32        // identifies the pings of this suspicion
	suspectedAt   time.Duration // the first round
	probedAt      time.Duration
	votedAt       time.Duration
}

func (m *Machine) newSubject(now time.Duration, r *row) *subject {
	return &subject{
		row: r, gen: r.rec.Generation, stride: m.stride(r, m.self), rhythm: m.rhythm(r), win: phi.Open(now),
		probedAt: never, votedAt: never,
	}
}

// rhythm returns the interval at which r sends heartbeats to this node, according to the records.
func (m *Machine) rhythm(r *row) phi.Rhythm {
	own := m.cfg.Rhythm
	beat := r.rec.Heartbeat * time.Duration(m.stride(r, m.self))
	if beat == 0 {
		return own
	}
	return phi.Rhythm{Heartbeat: beat, Initial: max(own.Initial, beat), Max: max(own.Max, beat), Samples: own.Samples}
}

// onBeat handles a heartbeat of a subject, or a hello of any other node. Both carry the hash of the
// sender's table.
func (m *Machine) onBeat(now time.Duration, p peer, kind wire.Kind, payload []byte) error {
	b, err := wire.ParseBeat(payload)
	if err != nil {
		return err
	}
	r := p.row
	switch {
	case r == nil:
		m.requestOwnRecord(now, p)
		if m.joined { // a joining node knows no member yet with which it could compare its table
			return nil
		}
	case p.gen > r.rec.Generation:
		m.requestOwnRecord(now, p)
	case p.gen < r.rec.Generation:
		m.sendLimited(now, r, p, wire.KindNews, wire.AppendEntries(nil, r.entries(now)))
		return nil
	case r.status == wire.Dead:
		m.heardFrom(now, r, relief{how: event.Heard})
	case r.status == wire.Alive && kind == wire.KindHeartbeat:
		if s := r.subject; s != nil && s.gen == p.gen {
			s.win.Beat(now, &s.rhythm)
			s.rounds, s.closed, s.through = 0, false, nil
		}
	}
	m.compare(now, p, b.Root)
	return nil
}

// Connected reports that a session to ref is open, which proves that this generation is alive.
func (m *Machine) Connected(now time.Duration, ref node.Ref) {
	if m.stopped || ref.ID == m.self.rec.ID {
		return
	}
	m.checkPause(now)
	r := m.rows[wire.Short(ref.ID)]
	switch {
	case r == nil || r.rec.ID != ref.ID:
	case r.rec.Generation == ref.Generation:
		m.heardFrom(now, r, relief{how: event.Heard})
	case r.rec.Generation < ref.Generation:
		m.requestOwnRecord(now, peer{id: ref.ID, short: r.short(), row: r})
	}
	m.finish(now)
}

// Closed reports that the peer closed its session unexpectedly, or is shutting down. It is pinged at
// once, because the kernel of a killed process closes its sessions. The end of a relayed session is no
// reason to call Closed: when a relay fails, all members behind it would look dead.
func (m *Machine) Closed(now time.Duration, ref node.Ref) {
	if m.stopped {
		return
	}
	m.checkPause(now)
	m.refresh(now)
	r := m.rows[wire.Short(ref.ID)]
	if r == nil || r.rec.ID != ref.ID {
		return
	}
	if ref.Generation == r.rec.Generation {
		m.reportLost(now, r)
		if r.subject != nil {
			r.subject.closed = true
			m.evaluate(now)
		}
	}
	m.finish(now)
}

// heardFrom records a sign of life of r. came says how it arrived. Any message counts, because the
// session has authenticated the sender.
func (m *Machine) heardFrom(now time.Duration, r *row, came relief) {
	r.heard = now
	m.endBypass(r)
	if r.status == wire.Dead {
		if r.local {
			m.revive(now, r, came)
		} else {
			m.notifyDead(now, r)
		}
	}
	if s := r.subject; s != nil && s.gen == r.rec.Generation {
		if r.suspect && s.rounds > 0 {
			s.relief = came
			s.relief.silence = s.win.Silence(now)
		}
		s.win.Alive(now)
		s.rounds, s.closed = 0, false
	}
}

// From evalPhi on, a subject is checked evalsPerRound times in a round, but at most once in minEvalInterval.
const (
	evalPhi         = 2
	evalsPerRound   = 10
	minEvalInterval = 100 * time.Millisecond
)

// These factors of the threshold t give the phi at which an observer takes each step.
const (
	suspectFactor     = 0.5  // it pings the subject
	voteFactor        = 0.75 // it votes
	unconfirmedFactor = 2    // it no longer waits for others to confirm what it sees
)

func (m *Machine) evaluate(now time.Duration) {
	m.evalAt = unset
	m.refresh(now)
	for _, s := range m.subjects {
		r := s.row
		if r.status != wire.Alive {
			continue
		}
		if s.gen != r.rec.Generation { // it has restarted
			*s = *m.newSubject(now, r)
		}
		m.updateStride(now, s)
		if s.closed || s.win.Phi(now, &s.rhythm) >= evalPhi {
			m.lag.noteMiss(now, r)
		}
		p := m.phi(now, s)
		if s.stride > 1 && !s.closed && m.votedSinceHeard(r) {
			p *= float64(s.stride) // the others need the vote of a spared observer if one of them has failed too
		}
		if p < evalPhi {
			s.rounds = 0
			continue
		}
		m.evalAt = now + max(minEvalInterval, m.cfg.Heartbeat/evalsPerRound)
		m.checkSubject(now, s, p)
	}
}

// checkSubject pings a silent subject, and votes against it if that does not help.
func (m *Machine) checkSubject(now time.Duration, s *subject, p float64) {
	switch {
	case now-s.probedAt < m.probeInterval(s):
	case p >= suspectFactor*m.cfg.Threshold:
		m.probe(now, s)
	case s.rounds > 0: // phi has fallen because this node is starved; a new nonce would void the answers to its pings
	case s.through != nil:
		m.pingThrough(now, s)
	}
	if !m.isVoteDue(now, s, p) || m.withholdsVote(now, s, p) {
		return
	}
	if s.votedAt >= s.suspectedAt {
		m.reportVotes(now, s)
	}
	s.votedAt = now
	m.vote(now, s, p)
}

// isVoteDue reports whether the silence of s justifies a vote now.
func (m *Machine) isVoteDue(now time.Duration, s *subject, p float64) bool {
	switch {
	case s.rounds < m.roundsBeforeVote(s):
		return false // it may still answer a ping
	case now-s.votedAt < m.probeInterval(s):
		return false // the last vote is repeated with each round of pings
	case p >= voteFactor*m.cfg.Threshold:
		return true
	}
	// An observer that has lost many heartbeats of a new member expects long intervals, and would delay the others
	// by up to 2 s.
	return m.mostVote(now, s.row)
}

// withholdsVote reports whether this node keeps back a vote that is due.
func (m *Machine) withholdsVote(now time.Duration, s *subject, p float64) bool {
	switch {
	case s.row.pendingVerdict != nil:
		return true // there are enough votes
	case m.isolated(now) && p < unconfirmedFactor*m.cfg.Threshold:
		// The subject is probably fine. Without this rule, four times as many members are declared dead during a
		// one-way partition.
		return true
	}
	return s.closed && now-s.suspectedAt < m.patience(s.row) // a starved node needs that long for a new session
}

// A subject may leave this many rounds of pings unanswered: for 0.5 s or 1.5 s before the vote.
const (
	usualPingRounds = 2
	longPingRounds  = 4
)

func (m *Machine) roundsBeforeVote(s *subject) int {
	switch {
	case s.closed && len(s.row.rec.Relays) > 0:
		return longPingRounds // no other member can dial it, so it has to open a new session itself
	case !s.closed && s.stride > 1:
		return longPingRounds // a spared observer may have missed no heartbeat
	}
	return usualPingRounds
}

// phi returns the silence of s, less the patience of this node, in mean heartbeat intervals.
func (m *Machine) phi(now time.Duration, s *subject) float64 {
	p := s.win.Phi(now-m.patience(s.row), &s.rhythm)
	if s.closed {
		p = max(p, m.cfg.Threshold)
	}
	return p
}

// A suspect is pinged probesPerRound times in a round, but at most once in minProbeInterval.
const (
	probesPerRound   = 5
	minProbeInterval = 500 * time.Millisecond
)

// probeInterval is how often a silent subject is pinged and voted on.
func (m *Machine) probeInterval(s *subject) time.Duration {
	if s.closed { // the heartbeat interval does not matter then, and a starved node spreads its pings over its patience
		return max(minProbeInterval, m.patience(s.row)/longPingRounds)
	}
	return max(minProbeInterval, m.cfg.Heartbeat/probesPerRound)
}

// heardPhi is the phi below which this node hears a subject: two heartbeats in a row may be lost.
const heardPhi = 3

// countHeard returns how many subjects this node hears, and how many it has.
func (m *Machine) countHeard(now time.Duration) (heard, all int) {
	for _, s := range m.subjects {
		if s.row.bypassed {
			continue // its silence is expected
		}
		all++
		if s.win.Phi(now, &s.rhythm) < heardPhi {
			heard++
		}
	}
	return heard, all
}

// A node is isolated if it hears fewer than one in isolatedBelow of its subjects.
const isolatedBelow = 3

// isolated reports whether this node is probably cut off itself. A few subjects may really have failed together.
func (m *Machine) isolated(now time.Duration) bool {
	heard, n := m.countHeard(now)
	return n >= isolatedBelow && heard*isolatedBelow < n
}

// hears reports whether r is a subject from which this node has recently received messages.
func (m *Machine) hears(now time.Duration, r *row) bool {
	s := r.subject
	switch {
	case s == nil || s.closed:
		return false
	case now-r.heard >= time.Duration(heardPhi*float64(s.win.Mean(&s.rhythm))):
		// Phi does not show this for a new subject that has sent nothing. Its observer would deny a death that it
		// cannot decide.
		return false
	}
	return m.phi(now, s) < heardPhi // after a restart, the window ignores messages until evaluate has replaced it
}

// maxRelays limits the members that an event names as having pinged a subject for us. A verdict
// comes long before.
const maxRelays = 256

// probe pings the subject directly and through three other members. Without the indirect pings,
// members that half of the others can reach would be considered dead.
func (m *Machine) probe(now time.Duration, s *subject) {
	if s.rounds == 0 {
		s.suspectedAt, s.nonce, s.pings, s.relays, s.reportedVotes, s.relief = now, m.rng.Uint32(), 0, nil, false, relief{}
		s.asked = false
		m.markSuspect(now, s.row)
	}
	s.probedAt = now
	s.rounds++
	ping := wire.Probe{Target: s.row.short(), Origin: m.self.short(), Nonce: s.nonce}
	b := ping.Append(nil)
	m.send(s.row.rec.ID, wire.KindPing, b)
	s.pings++
	for _, r := range m.intermediaries(s) {
		m.send(r.rec.ID, wire.KindPingRequest, b)
		if len(s.relays) < maxRelays {
			s.relays = append(s.relays, r)
		}
	}
}

// pingThrough pings a subject that this node reaches only through another member, before it becomes
// suspect. Otherwise it would be suspect every 4 s for as long as that lasts. A member that contacts only one of its
// observers can make that one send 2.4 kB a second.
func (m *Machine) pingThrough(now time.Duration, s *subject) {
	if s.through.status != wire.Alive {
		s.through = nil
		return
	}
	s.asked, s.probedAt, s.nonce = true, now, m.rng.Uint32()
	ping := wire.Probe{Target: s.row.short(), Origin: m.self.short(), Nonce: s.nonce}
	m.send(s.through.rec.ID, wire.KindPingRequest, ping.Append(nil))
}

// A round of pings goes through maxIntermediaries members, of which up to randomPeers are chosen among the peers.
const (
	maxIntermediaries = 3
	randomPeers       = 2
)

// intermediaries returns three members that can probably reach both the subject and this node: its
// relays or else our own, the one that has last done so, two random peers, and random members. With
// random members only, living ones are declared dead 60 times in 20 minutes if one public member is all that
// connects 14 behind routers.
func (m *Machine) intermediaries(s *subject) (list []*row) {
	r := s.row
	add := func(o *row) {
		canPing := o != r && m.isLivingOther(o)
		if canPing && len(list) < maxIntermediaries && !slices.Contains(list, o) {
			list = append(list, o)
		}
	}
	relays := m.relaysOf(r)
	if len(relays) == 0 {
		relays = m.relaysOf(m.self)
	}
	for _, o := range relays {
		add(o)
	}
	add(s.through)
	peers := m.peers()
	for range min(randomPeers, len(peers)) { // any other member costs a dial
		add(peers[m.rng.IntN(len(peers))])
	}
	for range maxIntermediaries - len(list) {
		add(m.randomMember())
	}
	return list
}

// A relayedPing is a ping that this node has passed on for another. The answer may return through
// it.
type relayedPing struct {
	target, origin uint64
	nonce          uint32
}

// Pings beyond these limits are not passed on, and neither are answers without a ping: otherwise a
// member could make others contact any node on its behalf.
const (
	maxRelayed = 1024
	relayFor   = 10 * time.Second
)

func (m *Machine) mayRelay(now time.Duration, e relayedPing) bool {
	if _, ok := m.relayed[e]; !ok && len(m.relayed) >= maxRelayed {
		maps.DeleteFunc(m.relayed, func(_ relayedPing, at time.Duration) bool { return now-at > relayFor })
		if len(m.relayed) >= maxRelayed {
			return false
		}
	}
	m.relayed[e] = now
	return true
}

func (m *Machine) passPingOn(now time.Duration, p peer, q *wire.Probe) {
	switch r := m.rows[q.Target]; {
	case r == nil || r == m.self: // there is no other member to ping
	case p.row == nil: // only members may make this node dial
	case q.Origin != p.short: // the answer would go to a member that has not asked
	case m.mayRelay(now, relayedPing{q.Target, q.Origin, q.Nonce}):
		m.send(r.rec.ID, wire.KindPing, q.Append(nil))
	}
}

func (m *Machine) passAckBack(now time.Duration, p peer, a *wire.Ack) {
	ping := relayedPing{a.Target, a.Origin, a.Nonce}
	at, ok := m.relayed[ping]
	switch origin := m.rows[a.Origin]; {
	case !ok || now-at > relayFor: // no ping waits for it
	case a.Target != p.short: // another node could use up the entry before the real answer arrives
	case origin == nil: // it was removed meanwhile
	default:
		delete(m.relayed, ping) // the next ping of the same suspicion adds it again
		m.send(origin.rec.ID, wire.KindAck, a.Append(nil))
	}
}

// awaits reports whether a answers the latest pings of s, which may be nil. An older answer could be replayed.
func (s *subject) awaits(a *wire.Ack) bool {
	pinged := s != nil && (s.rounds > 0 || s.asked)
	return pinged && a.Generation == s.gen && a.Nonce == s.nonce
}

// onProbe answers a ping, or passes one on.
func (m *Machine) onProbe(now time.Duration, p peer, kind wire.Kind, payload []byte) error {
	q, err := wire.ParseProbe(payload)
	if err != nil {
		return err
	}
	if kind == wire.KindPingRequest {
		m.passPingOn(now, p, &q)
		return nil
	}
	if q.Target != m.self.short() {
		return nil
	}
	a := wire.Ack{Target: q.Target, Origin: q.Origin, Generation: m.self.rec.Generation, Nonce: q.Nonce}
	if q.Origin != p.short { // relayed: only a signature proves the answer
		if a.Signature, err = m.notary.Sign(a.Message(m.self.rec.ID)); err != nil {
			return nil
		}
	}
	m.send(p.id, wire.KindAck, a.Append(nil))
	return nil
}

// onAck handles the answer to a ping, or passes one back.
func (m *Machine) onAck(now time.Duration, p peer, payload []byte) error {
	a, err := wire.ParseAck(payload)
	if err != nil {
		return err
	}
	if a.Target == p.short && a.Origin == m.self.short() { // direct: Receive has recorded it
		return nil
	}
	if a.Origin != m.self.short() {
		m.passAckBack(now, p, &a)
		return nil
	}
	r := m.rows[a.Target]
	if r == nil {
		return nil
	}
	s := r.subject
	revives := r.local && a.Generation == r.rec.Generation && a.Nonce == m.localNonce
	if !revives && !s.awaits(&a) {
		return nil
	}
	if !m.notary.Verify(r.rec.PublicKey(), a.Message(r.rec.ID), a.Signature) {
		m.stats.Unproved++
		return nil
	}
	if s != nil {
		s.through, s.asked = p.row, false
		m.greetIntermediary(now, p)
	}
	m.heardFrom(now, r, relief{how: event.Relayed, by: p.row})
	return nil
}
