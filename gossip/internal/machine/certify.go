package machine

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"kith/gossip/internal/event"
	"kith/gossip/internal/wire"
	"kith/node"
)

// A node without valid certificates is not listed, observes no member and has no vote. Otherwise a
// member could invent others: two next to a node on the rings had it declared dead, and hundreds
// delayed all news and filled the table.
//
// Certificates are sent before the record if the reader may not know the node: in a table, in a
// join, and with the news of a new member. They stay in the row, so a restart does not send them
// again. A node that lacks them requests them.

// offeredChain has the last certificates in the current message, for the record that follows.
type offeredChain struct {
	short uint64
	der   []byte // shares memory with the message
}

// wastedChecks counts a peer's certificates that were invalid, or not newer than the known ones.
type wastedChecks struct {
	n     int
	since time.Duration
}

// Verifying certificates takes about 150 µs. After maxWasted useless checks within wastedWindow,
// further certificates of that peer are ignored. At maxWastedPeers, all counts are forgotten.
const (
	maxWasted      = 32
	wastedWindow   = 10 * time.Second
	maxWastedPeers = 1024
)

// verifyChain verifies certificates that p has sent, unless too many of them were useless.
func (m *Machine) verifyChain(now time.Duration, p peer, id node.ID, der []byte) (*wire.Chain, error) {
	if d := m.wasted[p.short]; d.n >= maxWasted && now-d.since <= wastedWindow {
		return nil, errors.New("gossip: too many invalid certificates")
	}
	chain, err := m.notary.Certify(id, der)
	if err != nil {
		m.stats.Uncertified++
		m.countWasted(now, p)
	}
	return chain, err
}

func (m *Machine) countWasted(now time.Duration, p peer) {
	d := m.wasted[p.short]
	if now-d.since > wastedWindow {
		d = wastedChecks{since: now}
	}
	d.n++
	if len(m.wasted) >= maxWastedPeers {
		clear(m.wasted)
	}
	m.wasted[p.short] = d
}

// lacksChain reports whether the certificates for r, which may be nil, are missing.
func (m *Machine) lacksChain(r *row) bool {
	switch {
	case r == nil:
		return true
	case r.deadAndLapsed():
		return true // it needs new ones to return
	}
	return r.chain == nil && m.self.chain != nil // it was restored from a Mark, and there is a CA
}

func (r *row) deadAndLapsed() bool { return r.lapsed && r.status == wire.Dead }

// chainFor returns valid certificates for the node id, whose row is r: the known ones, or those
// that p has sent with the record. Missing ones are requested.
func (m *Machine) chainFor(now time.Duration, p peer, r *row, id node.ID) (*wire.Chain, error) {
	short := wire.Short(id)
	switch {
	case !m.lacksChain(r):
		return r.chain, nil
	case m.self.chain == nil:
		return nil, nil // there is no CA
	case m.offered.short != short || m.offered.der == nil:
		m.requestRow(now, p, short)
		return nil, &RefusedError{Text: fmt.Sprintf("gossip: %s is not a member: it has sent no certificate", id.Short())}
	}
	chain, err := m.verifyChain(now, p, id, m.offered.der)
	if err != nil {
		return nil, &RefusedError{Text: err.Error()}
	}
	return chain, nil
}

// learnChain handles the certificates of a node, new or as a replacement.
func (m *Machine) learnChain(now time.Duration, p peer, body []byte, w source) error {
	short, der, err := wire.ParseChain(body)
	if err != nil {
		return err
	}
	r := m.rows[short]
	if r == nil {
		m.offered = offeredChain{short, der}
		return nil
	}
	if !m.isWorthVerifying(r, der) {
		return nil
	}
	chain, err := m.verifyChain(now, p, r.rec.ID, der)
	if err != nil {
		return nil
	}
	if !m.admitChain(now, r, chain) {
		m.countWasted(now, p)
		return nil
	}
	wasGuest := r.guest()
	m.setChain(r, chain)
	if r.guest() != wasGuest {
		m.touch(r)
	}
	if w == fromNews {
		m.forward(now, r, forwardChain, p.short)
	}
	return nil
}

// isWorthVerifying reports whether certificates that a peer has sent could change r.
func (m *Machine) isWorthVerifying(r *row, der []byte) bool {
	switch {
	case r == m.self:
		return false // only the Notary changes them
	case m.self.chain == nil:
		return false // there is no CA
	case r.deadAndLapsed():
		return true // even the same ones, because our clock may have been wrong
	}
	return !r.chain.Is(der)
}

// admitChain reports whether valid certificates replace those of r, and makes room for them.
func (m *Machine) admitChain(now time.Duration, r *row, chain *wire.Chain) bool {
	switch {
	case !r.lapsed && !chain.After(r.chain):
		return false // the later ones win, so that all members end up with the same, and old ones cannot return
	case !m.makeRoom(now, 0, chain.Size()-r.chain.Size()):
		return false
	}
	return !m.dropped(r) // makeRoom may have evicted r itself
}

func (m *Machine) setChain(r *row, chain *wire.Chain) {
	m.bytes -= r.weight()
	r.chain = chain
	r.lapsed = false
	m.notify(r)
	m.bytes += r.weight()
}

// All certificates are verified again every reviewEvery, and at once when the trusted CAs
// or the revocation list have changed: reviewRows every reviewStep, to spread the load. A member
// whose certificates are no longer valid has no vote, and is removed after removalGrace unless it has
// newer ones. They are requested from one of our observers, in case this node missed the news. The
// member's observers also ask it directly, because the newer ones may expire earlier than the
// revoked ones.
//
// Such a member loses its sessions, so it looks dead. A revoked one is therefore removed after
// revokedGrace, before the 4 s after which it would be suspect. Expired certificates are noticed when
// there is a verdict, which then removes the member instead of declaring it dead.
//
// A member that was already dead stays while it is missed. Otherwise an outage would seem to end when its
// certificates expire, which in a fleet is after 8 to 24 hours.
const (
	reviewEvery  = time.Hour
	reviewStep   = 50 * time.Millisecond
	reviewRows   = 32
	removalGrace = 10 * time.Second
	revokedGrace = 2 * time.Second
)

// Recertify reports that the certificates of this node, its trusted CAs or its revocation
// list have changed.
func (m *Machine) Recertify(now time.Duration) error {
	if m.stopped {
		return nil
	}
	chain, err := m.notary.Certify(m.self.rec.ID, m.notary.Chain())
	if err == nil && !m.self.chain.Is(chain.DER()) {
		m.setChain(m.self, chain)
		m.forward(now, m.self, forwardChain, 0)
	}
	m.toReview, m.reviewAt = nil, now
	m.startReview()
	m.finish(now)
	return err
}

func (m *Machine) startReview() { m.toReview = slices.Sorted(maps.Keys(m.rows)) }

// reviewChains verifies the next few certificates, and starts a new review when none are left.
func (m *Machine) reviewChains(now time.Duration) {
	if len(m.toReview) == 0 {
		m.startReview()
	}
	n := min(reviewRows, len(m.toReview))
	var doubtful []uint64
	for _, short := range m.toReview[:n] {
		if r := m.rows[short]; r != nil && m.review(now, r) {
			doubtful = append(doubtful, r.short())
		}
	}
	m.reviewAt = now + reviewStep
	m.toReview = m.toReview[n:]
	if len(m.toReview) == 0 {
		m.toReview, m.reviewAt = nil, now+reviewEvery
	}
	m.refresh(now)
	m.requestChains(doubtful...)
}

// review verifies the certificates of r, and reports whether they have just lapsed.
func (m *Machine) review(now time.Duration, r *row) bool {
	if r.deadAndLapsed() {
		m.removeAt(r, now+revokedGrace) // if it is revoked by now, or no longer missed
	}
	if r == m.self || r.lapsed || r.chain == nil {
		return false
	}
	_, err := m.notary.Certify(r.rec.ID, r.chain.DER())
	if err == nil {
		return false
	}
	r.lapsed = true
	grace := removalGrace
	if errors.Is(err, wire.ErrRevoked) {
		grace = revokedGrace
	}
	m.removeAt(r, now+grace)
	if r.subject != nil {
		m.send(r.rec.ID, wire.KindWant, (&wire.Want{New: []uint64{r.short()}}).Append(nil))
	}
	return true
}

// requestChains asks one of our observers for newer certificates of members.
func (m *Machine) requestChains(members ...uint64) {
	if len(members) > 0 && len(m.observers) > 0 {
		o := m.observers[m.rng.IntN(len(m.observers))]
		m.send(o.rec.ID, wire.KindWant, (&wire.Want{New: members}).Append(nil))
	}
}

// removeInstead reports whether r, which would now be declared dead, has no valid certificates. Then
// finish removes it.
func (m *Machine) removeInstead(now time.Duration, r *row) bool {
	if r.status != wire.Alive {
		return false
	}
	m.review(now, r)
	if r.lapsed {
		r.pendingVerdict = nil
		m.removeAt(r, now)
	}
	return r.lapsed
}

// A pendingRemoval is a member whose certificates are no longer valid, and the time at which it is removed.
type pendingRemoval struct {
	row *row
	due time.Duration
}

func (m *Machine) removeAt(r *row, due time.Duration) {
	m.removals = append(m.removals, pendingRemoval{r, due})
	m.removalAt = min(m.removalAt, due)
}

func (m *Machine) removeLapsed(now time.Duration) {
	m.removalAt = unset
	m.removals = slices.DeleteFunc(m.removals, func(l pendingRemoval) bool {
		r := l.row
		if !r.lapsed || m.dropped(r) {
			return true
		}
		if now < l.due {
			m.removalAt = min(m.removalAt, l.due)
			return false
		}
		_, err := m.notary.Certify(r.rec.ID, r.chain.DER())
		r.lapsed = err != nil
		stays := errors.Is(err, wire.ErrExpired) && m.isMissed(now, r)
		if r.lapsed && !stays {
			m.expel(now, r, errors.Is(err, wire.ErrRevoked))
		}
		return true
	})
}

// isMissed reports whether r is dead, and that is still a problem.
func (m *Machine) isMissed(now time.Duration, r *row) bool {
	if r.status != wire.Dead || r.guest() || now-r.at > rememberFor {
		return false
	}
	return !r.excused || slices.ContainsFunc(m.vacancies, func(v *vacancy) bool { return v.row == r && len(v.unserved) > 0 })
}

// maxExpelled limits the members without a row that Past lists. The oldest is forgotten.
const maxExpelled = 256

// expel removes the row of a member without valid certificates. A revocation is also reported for a dead
// member, because operators revoke machines that they have lost, and a verdict can overtake the list.
func (m *Machine) expel(now time.Duration, r *row, revoked bool) {
	if r.status == wire.Alive || (revoked && r.status == wire.Dead) {
		e := m.eventAbout(now, event.Departed, r)
		e.Lapsed, e.Revoked = true, revoked
		m.emit(e)
	}
	if r.status == wire.Alive || revoked {
		m.expelled = slices.DeleteFunc(m.expelled, func(o *Member) bool { return o.Record.ID == r.rec.ID })
		m.expelled = m.expelled[max(0, len(m.expelled)+1-maxExpelled):]
		m.expelled = append(m.expelled, &Member{
			Record: r.believed(), Guest: r.guest(), State: event.Left, Ephemeral: r.ephemeral(), ProcessKey: r.chain.Endorsed(), SPIFFEID: r.chain.SPIFFEID(),
			Lapsed: true, Revoked: revoked, Incarnation: r.inc, Phi: math.NaN(), Since: now, Heard: r.heard,
		})
	}
	m.set(r, r.rec, r.inc, wire.Left, nil, now)
	m.clearSuspicion(r)
	r.pending = 0
	m.drop(r.short(), r)
	m.changed = now
}

// CertificateLeft returns the smallest result of Chain.Left among the living members, or 1 without certificates.
func (m *Machine) CertificateLeft(unix int64) float64 {
	least := 1.0
	for _, r := range m.living {
		if m.watchesExpiry(r) {
			least = min(least, r.chain.Left(unix))
		}
	}
	return least
}
