package machine

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"time"

	"kith/gossip/internal/event"
	"kith/gossip/internal/wire"
	"kith/node"
)

// A Member is a row as users see it.
type Member struct {
	Record      *wire.Record
	SPIFFEID    string
	State       event.State
	Self        bool
	Ephemeral   bool
	Replaced    bool
	ProcessKey  bool
	Guest       bool
	Local       bool // dead in the view of this node only
	Lapsed      bool // left because it has no valid certificate
	Revoked     bool // Lapsed because of a revocation
	Incarnation uint32
	Phi         float64       // our own if Observed, else the highest in recent votes or NaN
	Observed    bool          // this node observes the member
	Mean        time.Duration // mean heartbeat interval, if Observed
	Since       time.Duration // when it entered this state or last changed its record
	Heard       time.Duration // when this node last received anything from it; negative if never
	// Evidence says why the member is suspect or dead. For others only Limits is set, if Observed is.
	event.Evidence
}

// Version returns a number that changes with the result of Members, except for times and phi.
func (m *Machine) Version() uint64 { return m.version }

// Count returns the number of living members, including this node.
func (m *Machine) Count() int { return len(m.living) }

// Living returns the living members, including this node, in no order.
func (m *Machine) Living() []node.ID {
	list := make([]node.ID, len(m.living))
	for i, r := range m.living {
		list[i] = r.rec.ID
	}
	return list
}

// Members returns this node and all members that are alive, or were until recently, in no order.
func (m *Machine) Members(now time.Duration) []Member {
	m.refresh(now)
	list := make([]Member, 0, len(m.living)+len(m.dead))
	for _, r := range m.rows {
		if !r.unlisted && r.status != 0 {
			list = append(list, m.member(now, r))
		}
	}
	return list
}

// Offers yields the ports with a name, of this node and of the living members, in no order.
func (m *Machine) Offers(now time.Duration, name string) iter.Seq2[Member, wire.Port] {
	return func(yield func(Member, wire.Port) bool) {
		m.refresh(now)
		for _, r := range m.rows {
			if r != m.self && (r.unlisted || r.status == 0) {
				continue
			}
			for _, p := range r.rec.Ports {
				if p.Name != name || r.guest() {
					continue
				}
				v := m.member(now, r)
				serves := v.Self || v.State == event.Alive || v.State == event.Suspect
				if serves && !yield(v, p) {
					return
				}
			}
		}
	}
}

// Past returns the members that have died or left in the last 24 hours and are no longer in
// Members, in no order.
func (m *Machine) Past(now time.Duration) []Member {
	m.refresh(now)
	var list []Member
	for _, r := range m.rows {
		if r.unlisted && r.status != wire.Alive && now-r.at <= rememberFor {
			list = append(list, m.member(now, r))
		}
	}
	for _, v := range m.expelled {
		if now-v.Since <= rememberFor && m.Lookup(v.Record.ID) == nil {
			list = append(list, *v)
		}
	}
	return list
}

// maxRecentDead limits the dead members of Notable.
const maxRecentDead = 1000

// Notable returns the members that this node observes, all suspects, and the latest of the dead members of
// the last 24 hours, with the number of those. It leaves out bypassed subjects and those that have RestartedInPlace, and
// visits the other living members only to check that for a silent member with a process key.
func (m *Machine) Notable(now time.Duration) (list []Member, dead int) {
	m.refresh(now)
	for _, s := range m.subjects {
		if s.row.isLink() && (m.hears(now, s.row) || !m.RestartedInPlace(s.row.rec.ID)) {
			list = append(list, m.member(now, s.row))
		}
	}
	for _, r := range m.suspects {
		if r.suspect && r.status == wire.Alive && r.subject == nil && !m.RestartedInPlace(r.rec.ID) {
			list = append(list, m.member(now, r))
		}
	}
	for _, r := range slices.Backward(m.dead) { // usually the latest is the last
		if r == m.self || r.excused || now-r.at > rememberFor || m.awaitsExcuse(r) {
			continue
		}
		if dead++; dead <= maxRecentDead {
			list = append(list, m.member(now, r))
		}
	}
	return list, dead
}

// Isolated reports whether this node hears no member, although others may run: it has not joined, a seed refuses it, or
// it has declared one dead by itself.
func (m *Machine) Isolated(now time.Duration, refused func() bool) bool {
	for _, s := range m.subjects {
		if m.provesContact(now, s) {
			return false
		}
	}
	return !m.joined || refused() || slices.ContainsFunc(m.dead, func(r *row) bool { return r.local && !r.guest() })
}

// provesContact reports whether s shows that this node is not cut off.
func (m *Machine) provesContact(now time.Duration, s *subject) bool {
	r := s.row
	switch {
	case r.status != wire.Alive || r.suspect:
		return false
	case r.heard < 0:
		return false // this node knows it only from others
	}
	return now-r.heard < time.Duration(suspectFactor*float64(m.limits(s)[1])) // a starved node suspects it later
}

// Member returns the member with the given id, if Members would list it.
func (m *Machine) Member(now time.Duration, id [32]byte) (Member, bool) {
	r := m.rowOf(id)
	if r == nil || r.unlisted {
		return Member{}, false
	}
	m.refresh(now)
	return m.member(now, r), true
}

// LastKnown returns the member with the given id, if Members or Past would list it.
func (m *Machine) LastKnown(now time.Duration, id node.ID) (Member, bool) {
	if r := m.rowOf(id); r != nil {
		m.refresh(now)
		return m.member(now, r), !r.unlisted || now-r.at <= rememberFor
	}
	for _, v := range slices.Backward(m.expelled) {
		if v.Record.ID == id {
			return *v, now-v.Since <= rememberFor
		}
	}
	return Member{}, false
}

func (m *Machine) member(now time.Duration, r *row) Member {
	v := Member{
		Record: r.believed(), Guest: r.guest(), Self: r == m.self, Ephemeral: r.ephemeral(), Local: r.local, Incarnation: r.inc,
		Phi: math.NaN(), Since: r.at, Heard: r.heard, Replaced: r.replaced(), ProcessKey: r.chain.Endorsed(), SPIFFEID: r.chain.SPIFFEID(),
	}
	switch r.state() {
	case left:
		v.State = event.Left
	case dead, deadHere:
		v.State = event.Dead
		if r.evidence != nil {
			v.Evidence = *r.evidence
		} else if r.proof != nil {
			if d, err := wire.ParseVerdict(r.proof.Body); err == nil {
				v.Votes = m.voters(&d)
			}
		}
		if !r.local {
			v.Phi = highestPhi(v.Votes)
		}
	case suspect, accused:
		if r.suspect { // a verdict alone is not shown: the member may refute it at any moment
			v.State, v.Evidence = event.Suspect, m.evidence(now, r)
		}
	}
	if r.status == wire.Alive {
		v.Phi = highestPhi(v.Votes)
	}
	if s := r.subject; s != nil {
		v.Phi, v.Observed, v.Mean, v.Limits = m.phi(now, s), true, s.meanInterval(), m.limits(s)
	}
	return v
}

// highestPhi returns NaN if there are no votes.
func highestPhi(votes []event.Vote) float64 {
	top := math.NaN()
	for _, v := range votes {
		if !(v.Phi <= top) {
			top = v.Phi
		}
	}
	return top
}

// Lookup returns the latest known record of a node, living or dead, or nil.
func (m *Machine) Lookup(id [32]byte) *wire.Record {
	if r := m.rowOf(id); r != nil {
		return r.rec
	}
	return nil
}

// Signed returns a member as it is sent to other nodes. An unknown one has no record, and counts as left.
func (m *Machine) Signed(id node.ID) (*wire.Record, *wire.Chain, wire.Status) {
	if m.Lookup(id) == nil {
		return nil, nil, wire.Left
	}
	r := m.rows[wire.Short(id)]
	return r.rec, r.chain, r.status
}

// Chain returns the verified certificates of a node in DER. It is nil if there are none, or if they are
// no longer valid.
func (m *Machine) Chain(id [32]byte) []byte {
	if r := m.rowOf(id); r != nil && !r.lapsed {
		return r.chain.DER()
	}
	return nil
}

// FirstExpiry returns when the first certificate of a living member expires, in seconds since 1970, or 0
// if there are no certificates.
func (m *Machine) FirstExpiry() (ends int64) {
	for _, r := range m.living {
		if m.watchesExpiry(r) && (ends == 0 || r.chain.Ends < ends) {
			ends = r.chain.Ends
		}
	}
	return ends
}

// Partners returns the observers and subjects of this node, to which it needs standing sessions.
func (m *Machine) Partners(now time.Duration) []*wire.Record {
	m.refresh(now)
	list := make([]*wire.Record, 0, 2*K)
	for _, r := range m.observers {
		list = append(list, r.rec)
	}
	for _, s := range m.subjects {
		if !slices.Contains(m.observers, s.row) {
			list = append(list, s.row.rec)
		}
	}
	return list
}

// observerSilence is how long a session with an observer may be silent. The observer receives heartbeats
// on it, so it notices a broken path and dials again. It is at least observerRounds heartbeats of the slower one.
const (
	observerSilence = time.Minute
	observerRounds  = 12
)

// subjectRounds is how many of its heartbeats the session with a subject may be silent.
const subjectRounds = 2

// Silence returns how long the session with one of the Partners may receive nothing before its transport
// should test it: for a subject subjectRounds. While a subject is suspect it is 0, as soon as usual,
// because this node may be the one that is cut off, and observers may be unable to dial it. A
// starved node would only have to open a session again after closing it, and waits as for an observer.
func (m *Machine) Silence(id node.ID) time.Duration {
	slower := m.cfg.Heartbeat
	if r := m.rows[wire.Short(id)]; r != nil {
		slower = max(slower, r.rec.Heartbeat)
	}
	silence := max(observerSilence, observerRounds*slower)
	if m.starved() {
		return silence
	}
	for _, s := range m.subjects {
		if s.row.suspect {
			return 0
		}
		if s.row.rec.ID == id {
			silence = min(silence, subjectRounds*m.rhythm(s.row).Heartbeat)
		}
	}
	return silence
}

func (m *Machine) eventAbout(now time.Duration, kind event.Kind, r *row) event.Event {
	return event.Event{Kind: kind, At: now, Record: r.believed(), SPIFFEID: r.chain.SPIFFEID()}
}

func (m *Machine) event(now time.Duration, kind event.Kind, r *row) {
	m.emit(m.eventAbout(now, kind, r))
}

func (m *Machine) emit(e event.Event) {
	r := m.rows[wire.Short(e.Record.ID)]
	m.addToJournal(journalEntry{e.Record, r != nil && r.guest()})
	m.events = append(m.events, e)
}

func (m *Machine) markSuspect(now time.Duration, r *row) {
	if r.suspect || r.status != wire.Alive {
		return
	}
	r.suspect = true
	m.suspects = append(m.suspects, r)
	e := m.eventAbout(now, event.Suspected, r)
	e.Evidence = m.evidence(now, r)
	m.emit(e)
}

// reportVotes emits a second event for a suspicion when the first votes have not led to a verdict.
// By then the other observers have voted or denied.
func (m *Machine) reportVotes(now time.Duration, s *subject) {
	if s.row.suspect && !s.reportedVotes {
		s.reportedVotes = true
		e := m.eventAbout(now, event.Suspected, s.row)
		e.Again, e.Evidence = true, m.evidence(now, s.row)
		m.emit(e)
	}
}

// A relief says how a suspicion ended.
type relief struct {
	how     event.Relief
	by      *row          // Relayed: the member that passed the answer on
	silence time.Duration // how long the member had been silent
}

// clearSuspects clears the suspicion of members that send again or are no longer voted on.
func (m *Machine) clearSuspects(now time.Duration) {
	m.expireVotes(now)
	m.suspects = slices.DeleteFunc(m.suspects, func(r *row) bool {
		if !r.suspect || r.status != wire.Alive {
			return true
		}
		pinged := r.subject != nil && r.subject.rounds > 0
		if pinged || (m.votedOn(now, r) && !m.hears(now, r)) {
			return false
		}
		m.endSuspicion(now, r, relief{})
		return true
	})
}

// endSuspicion clears the suspicion of r and emits an event. came says how it ended; if it is zero,
// the relief of our own subject counts.
func (m *Machine) endSuspicion(now time.Duration, r *row, came relief) {
	e := m.eventAbout(now, event.Cleared, r)
	if s := r.subject; s != nil {
		e.Again = s.reportedVotes
		if came.how == event.Expired {
			came = s.relief
		}
	}
	e.Relief, e.Silence = came.how, came.silence
	if came.by != nil {
		e.By = []event.Vote{voterOf(came.by, &wire.Vote{})}
	}
	m.clearSuspicion(r)
	m.emit(e)
}

func (m *Machine) evidence(now time.Duration, r *row) event.Evidence {
	e := event.Evidence{Observers: len(m.observersOf(r))}
	if b := m.votes[r.short()]; b != nil {
		for i := range b.votes {
			if v := &b.votes[i]; now-v.at <= m.voteLifetime() {
				e.Votes = append(e.Votes, voterOf(v.voter, &v.vote))
			}
		}
	}
	m.addObservation(now, r, &e)
	return e
}

func (m *Machine) addObservation(now time.Duration, r *row, e *event.Evidence) {
	s := r.subject
	if s == nil {
		return
	}
	e.Silence, e.Limits, e.Closed, e.Pings = s.win.Silence(now), m.limits(s), s.closed, s.pings
	for _, o := range s.relays {
		e.Through = append(e.Through, cmp.Or(o.believed().Name, o.rec.ID.Short()))
	}
}

// limits returns the silences after which this node may vote against s, and after which it is sure.
func (m *Machine) limits(s *subject) [2]time.Duration {
	sure := float64(s.meanInterval()) * m.cfg.Threshold
	return [2]time.Duration{time.Duration(voteFactor * sure), time.Duration(sure)}
}

func voterOf(r *row, v *wire.Vote) event.Vote {
	return event.Vote{
		ID: r.rec.ID, Generation: r.rec.Generation, Name: r.believed().Name, SPIFFEID: r.chain.SPIFFEID(), Phi: float64(v.Phi) / 100, Hard: v.Hard,
	}
}

func (m *Machine) voters(v *wire.Verdict) (list []event.Vote) {
	for i := range v.Votes {
		if r := m.rows[v.Votes[i].Observer]; r != nil {
			vote := v.Vote(&v.Votes[i])
			list = append(list, voterOf(r, &vote))
		}
	}
	return list
}
