package feeds

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"kith/gossip/internal/event"
	"kith/gossip/internal/wire"
	"kith/node"
)

// A row is a light member at a full member, or a full member at a light one.
//
//	ALIVE -- no feed lists it --> SUSPECT -- after a while --> DEAD
//
//	From any state: ALIVE when a feed lists it, and LEFT when its last feed says so, or without a valid certificate.
//	A full member is also DEAD when the host says so, unless that is isolated.
type row struct {
	Listing
	feeds    []*Session // that list it, the latest last
	host     node.ID    // the last one of a light member
	state    event.State
	since    time.Duration // when it went online or offline
	joined   time.Duration // when this node saw the generation join
	delay    time.Duration // of its death since then; see SetCongested
	private  bool          // only this host knows it
	unlisted bool          // no longer among Members
	lapse    error         // why its certificates are no longer valid

	added                 time.Duration // when this node has learned of it
	replaced, hasReplaced bool          // it has restarted with another process key; it is such a successor

	// outranked has listed a lower generation, which is the current one if this one turns out to be offline.
	outranked *Session
}

const (
	// suspectLight is how long a light member without a host is suspect. It may need 30 s to notice that.
	suspectLight = 45 * time.Second
	// congestionDelay is added on a full link, where its handshake may take 35 s after a pause.
	congestionDelay = 45 * time.Second
	// suspectFull is how long a light member believes its list without a host, and how long it waits for members that
	// a new host does not list, which may just have started.
	suspectFull = 10 * time.Second
	rememberFor = 24 * time.Hour
)

func (r *row) isLiving() bool { return r.state == event.Alive || r.state == event.Suspect }

// weight returns the approximate memory of a row. The record is kept encoded and parsed.
func (l Listing) weight() int {
	const rowSize = 512
	return rowSize + 2*len(l.Record.Raw()) + l.Chain.Size()
}

// count adds a listing, which may be zero, to the sums of the table, or with the sign -1 removes it.
func (t *Table) count(l Listing, sign int) {
	if l.Record == nil {
		return
	}
	t.bytes += sign * l.weight()
	if l.isGuest() {
		t.guests += sign
	}
	for _, p := range l.Record.Ports {
		t.named[p.Name] += sign
		if t.named[p.Name] == 0 {
			delete(t.named, p.Name)
		}
	}
}

// makeRoom reports whether l fits. It evicts those that have been offline for longest, a few more than needed, so that
// the next call need not search the rows.
func (t *Table) makeRoom(l Listing) bool {
	need, own := l.weight(), t.rows[l.Record.ID]
	if own != nil {
		need -= own.weight()
	}
	if t.bytes+need <= t.cfg.MaxBytes || t.online == len(t.rows) {
		return t.bytes+need <= t.cfg.MaxBytes
	}
	var gone []*row
	for _, r := range t.rows {
		if !r.isLiving() && r != own {
			gone = append(gone, r)
		}
	}
	slices.SortFunc(gone, func(a, b *row) int { return cmp.Compare(a.since, b.since) })
	for _, r := range gone {
		if t.bytes+need > t.cfg.MaxBytes-t.cfg.MaxBytes/64 {
			t.drop(r)
		}
	}
	return t.bytes+need <= t.cfg.MaxBytes
}

// store records that a session lists a member, for which there is room.
func (t *Table) store(now time.Duration, s *Session, l Listing) {
	r := t.rows[l.Record.ID]
	if r == nil {
		r = &row{state: event.Left, added: now, private: s.Peer.Light && t.cfg.Gossiped(l.Record.ID) == nil}
		t.rows[l.Record.ID] = r
	} else if r.Record.Generation != l.Record.Generation {
		t.supersede(now, r)
	}
	isNew := t.link(s, r, l.Record.ID)
	l = r.merge(l)
	if !isNew && l == r.Listing {
		return
	}
	t.count(r.Listing, -1)
	t.count(l, +1)
	r.Listing = l
	r.private = r.private && s.Peer.Light && len(l.Record.Ports)+len(l.Record.Roots) == 0 && !l.isGuest()
	r.unlisted = false
	r.lapse = nil
	r.replaced = false
	if r.state != event.Alive {
		r.since = now
	}
	if arrivals[r.state] == event.Joined {
		r.joined = now
		t.probePredecessor(r)
	}
	t.enter(r, event.Alive, event.Event{Kind: arrivals[r.state], At: now})
}

// arrivals has the event for a member that a feed lists, by its earlier state.
var arrivals = [...]event.Kind{event.Alive: event.Changed, event.Suspect: event.Cleared, event.Dead: event.Returned, event.Left: event.Joined}

// merge keeps what is newer, because two hosts list a member while it moves.
func (r *row) merge(l Listing) Listing {
	if len(r.feeds) > 1 && l.Record.Incarnation <= r.Record.Incarnation && !l.Chain.After(r.Chain) {
		return r.Listing
	}
	return l
}

// link reports whether the session has not listed the row before.
func (t *Table) link(s *Session, r *row, id node.ID) bool {
	if s.rows[id] == r {
		return false
	}
	if s.rows == nil {
		s.rows = map[node.ID]*row{}
	}
	if len(r.feeds) == 0 {
		t.online++
	}
	s.rows[id] = r
	r.feeds = append(r.feeds, s)
	return true
}

func (t *Table) unlink(s *Session, r *row) {
	delete(s.rows, r.Record.ID)
	r.feeds = slices.DeleteFunc(r.feeds, func(o *Session) bool { return o == s })
	if len(r.feeds) == 0 {
		t.online--
	}
}

// enter sets the state of a row, and reports the change to users and followers.
func (t *Table) enter(r *row, state event.State, e event.Event) {
	t.unpaired = t.unpaired || (r.Chain.Endorsed() && state != r.state)
	r.state = state
	if hosts := t.hostsOf(r); len(hosts) > 0 {
		r.host = hosts[0]
	}
	e.Record, e.SPIFFEID = r.believed(), r.Chain.SPIFFEID()
	e.Fed = true
	t.out.Events = append(t.out.Events, e)
	t.touch(r)
	t.announce(r)
}

func (t *Table) touch(r *row) { t.out.Touched = append(t.out.Touched, Listing{r.believed(), r.Chain}) }

// drop removes a row that no feed lists.
func (t *Table) drop(r *row) {
	delete(t.rows, r.Record.ID)
	t.count(r.Listing, -1)
	t.touch(r)
}

// unlist records that a session no longer lists a member.
func (t *Table) unlist(now time.Duration, s *Session, r *row, status wire.Status) {
	t.unlink(s, r)
	if len(r.feeds) > 0 {
		t.enter(r, event.Alive, event.Event{Kind: event.Changed, At: now})
		return
	}
	if t.followed[r.outranked] {
		t.askAgain(r.outranked)
	}
	r.outranked = nil
	r.since = now
	r.delay = 0
	switch {
	case status == wire.Left:
		t.enter(r, event.Left, event.Event{Kind: event.Departed, At: now})
	case (t.isLight() && !s.isolated) || r.private:
		t.enter(r, event.Dead, event.Event{Kind: event.Died, At: now})
	default:
		t.enter(r, event.Suspect, event.Event{Kind: event.Suspected, At: now})
	}
	if r.private {
		t.drop(r)
	}
}

// expel removes a member from all feeds, and closes its session if this node is its host.
func (t *Table) expel(r *row, reason error) {
	for len(r.feeds) > 0 {
		t.Reject(r.feeds[0], reason)
		t.unlink(r.feeds[0], r)
	}
}

// supersede ends a generation because another one has appeared.
func (t *Table) supersede(now time.Duration, r *row) {
	t.expel(r, ErrSuperseded)
	if r.isLiving() {
		t.enter(r, event.Left, event.Event{Kind: event.Departed, At: now, Restarted: true})
	}
	r.state = event.Left
}

// Certified returns the members whose certificates were valid when they were last verified.
func (t *Table) Certified() (all []Listing) {
	for _, r := range t.rows {
		if r.Chain != nil && r.lapse == nil {
			all = append(all, r.Listing)
		}
	}
	return all
}

// Lapse reports why the certificates of a result of Certified are no longer valid. A member that is offline stays so
// when they expire, because it can renew them when it returns.
func (t *Table) Lapse(now time.Duration, l Listing, reason error) {
	r := t.rows[l.Record.ID]
	if r == nil || r.Chain != l.Chain || (r.state != event.Alive && errors.Is(reason, wire.ErrExpired)) {
		return
	}
	t.expel(r, reason)
	r.lapse = reason
	r.unlisted = true
	r.since = now
	t.enter(r, event.Left, event.Event{Kind: event.Departed, At: now, Lapsed: true, Revoked: errors.Is(reason, wire.ErrRevoked)})
}

// SetCongested reports whether this node holds dials back. Light members that are suspect meanwhile get longer to return.
func (t *Table) SetCongested(congested bool) { t.congested = congested }

// Tick ages the rows, at most twice a second.
func (t *Table) Tick(now time.Duration) {
	if now-t.tickedAt < time.Second/2 {
		return
	}
	t.tickedAt = now
	t.reviewIsolation(now)
	maps.DeleteFunc(t.reserved, func(_ node.ID, until time.Duration) bool { return now >= until })
	if t.isLight() && t.host == nil && now-t.detachedAt >= suspectFull {
		t.suspectUnlisted(now)
	}
	for _, r := range t.rows {
		t.age(now, r)
	}
	t.pairNamesakes()
}

// MayRest reports whether this is a light member for which no Tick is urgent: it has a host, and suspects no member.
func (t *Table) MayRest() bool {
	if !t.isLight() || t.host == nil {
		return false
	}
	for _, r := range t.rows {
		if r.state == event.Suspect {
			return false
		}
	}
	return true
}

// suspectUnlisted doubts the full members that this light member knows only from an earlier host.
func (t *Table) suspectUnlisted(now time.Duration) {
	for _, r := range t.rows {
		if r.state == event.Alive && len(r.feeds) == 0 {
			r.since = now
			t.enter(r, event.Suspect, event.Event{Kind: event.Suspected, At: now})
		}
	}
}

func (t *Table) age(now time.Duration, r *row) {
	switch age := now - r.since; {
	case r.state == event.Alive:
		if r.private && age >= announceAfter {
			r.private = false
			t.announce(r)
		}
	case r.state == event.Suspect:
		if t.congested {
			r.delay = congestionDelay
		}
		if t.isOverdue(now, r) {
			t.enter(r, event.Dead, event.Event{Kind: event.Died, At: now})
		}
	case age > rememberFor, age > t.cfg.Grace && r.isFinishedJob():
		t.drop(r)
	case !r.unlisted && age > t.listedFor(r):
		r.unlisted = true
		t.touch(r)
	}
}

func (t *Table) isOverdue(now time.Duration, suspect *row) bool {
	if t.isLight() {
		return t.host != nil && now-max(t.currentAt, suspect.since) >= suspectFull
	}
	return now-suspect.since >= suspectLight+suspect.delay
}

func (t *Table) listedFor(r *row) time.Duration {
	if r.state == event.Dead && !t.isLight() {
		return suspectLight + r.delay + t.cfg.Grace
	}
	return t.cfg.Grace
}

// isFinishedJob reports whether a member has left that no operator will look for, because it could not be called.
// A guest is no job: its inviter asks about it.
func (r *row) isFinishedJob() bool {
	return r.state == event.Left && r.lapse == nil && len(r.Record.Ports) == 0 && !r.isGuest()
}
