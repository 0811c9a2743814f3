package pki

import (
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"math/big"
	"slices"
	"strings"
	"time"

	"kith/cert"
	"kith/cluster/internal/invite"
	"kith/gossip"
	"kith/internal/joinrules"
	"kith/internal/timetext"
	"kith/node"
)

// A book decides which machine gets which certificate. It does no I/O and is not safe for concurrent use.
type book struct {
	self    node.ID
	started time.Time // when the signer has started

	// These are set by update.
	registry    *registry
	version     int
	revocations *cert.Revocations // may be nil
	members     []gossip.Member
	dossiers    map[string]*dossier // by id
	editions    map[*record]*Terms  // saves parsing them after each change

	recent map[invite.ID][]time.Time // when certificates were issued in the last minute
}

// A dossier is an invitation with the certificates that were issued for it.
type dossier struct {
	*Terms
	certs []*record
}

func newBook(self node.ID, now time.Time) *book {
	return &book{self: self, started: now, editions: make(map[*record]*Terms), recent: make(map[invite.ID][]time.Time)}
}

func (b *book) update(g *registry, t *cert.Trust, members []gossip.Member) {
	b.revocations, b.members = t.RevocationsOf(g.ca), members
	if g == b.registry && g.version == b.version {
		return
	}
	b.registry, b.version, b.dossiers = g, g.version, make(map[string]*dossier)
	certs := make(map[string][]*record)
	g.each(func(r *record) {
		if r.invitation == "" {
			return
		}
		if t := b.terms(r); t == nil {
			certs[r.invitation] = append(certs[r.invitation], r)
		} else if d := b.dossiers[r.invitation]; d == nil || t.Expires.After(d.Expires) {
			b.dossiers[r.invitation] = &dossier{Terms: t}
		}
	})
	for id, d := range b.dossiers {
		d.certs = certs[id]
	}
}

// terms returns nil unless a record is an edition.
func (b *book) terms(r *record) *Terms {
	if strings.HasPrefix(r.name, editionName) && b.editions[r] == nil {
		b.editions[r] = parseTerms(r.parse())
	}
	return b.editions[r]
}

// lookUp returns the invitation with a key, or nil.
func (b *book) lookUp(key invite.Key) *dossier {
	if d := b.dossiers[key.ID().String()]; d != nil && d.hash == sha256.Sum256(key[:]) {
		return d
	}
	return nil
}

// minPrefix is the fewest digits that select an invitation, so that a slip does not cancel one.
const minPrefix = 4

// find returns the invitation whose id begins with prefix.
func (b *book) find(prefix string) (found *dossier, err error) {
	if len(prefix) < minPrefix || strings.Trim(prefix, "0123456789abcdefABCDEF") != "" { // not quoted: it may be a token
		return nil, failure(ErrInvalidInvitation, "an id has %d to 32 hexadecimal digits", minPrefix)
	}
	for id, d := range b.dossiers {
		if !strings.HasPrefix(id, strings.ToLower(prefix)) {
			continue
		}
		if found != nil {
			return nil, failure(ErrInvalidInvitation, "the ids of several invitations begin with %s", prefix)
		}
		found = d
	}
	if found == nil {
		return nil, failure(ErrUnknownInvitation, "no invitation has the id %.32s", prefix)
	}
	return found, nil
}

func (b *book) cancelled(d *dossier) bool { return b.revocations.Revoked(d.cancellation()) }

// awaitsUse reports whether this signer alone could issue the one certificate of an invitation, now or after
// an extension.
func (b *book) awaitsUse(d *dossier) bool {
	return !d.Reusable() && d.CreatorID == b.self && len(d.certs) == 0 && !b.cancelled(d)
}

// A verdict is a certificate to send again, or else one to issue.
type verdict struct {
	again *x509.Certificate

	name     string
	serial   *big.Int   // nil for a random one
	replaced []*big.Int // to revoke first
}

// admit decides the request of a key that has the invitation d, and may ask for a name.
func (b *book) admit(d *dossier, key node.ID, name string, now time.Time) (v verdict, refusal *invite.Refusal) {
	if v.name, refusal = nameFor(d.Terms, key, name); refusal != nil {
		return v, refusal
	}
	if d.Reusable() {
		v.serial = fleetSerial(d.ID().String(), key)
	}
	if b.revoked(d, key, v.serial) {
		return v, invite.Refuse(invite.Revoked, d.Name, "the key of this machine has been revoked")
	}
	if v.again, refusal = b.issued(d, key, v.name, now); v.again != nil || refusal != nil {
		return v, refusal
	}
	switch {
	case b.cancelled(d):
		return v, invite.RefuseCancelled(d.Name)
	case !d.Reusable() && d.CreatorID != b.self:
		return v, invite.RefuseUnknown()
	case now.After(d.Expires):
		return v, invite.RefuseExpired(d.Name, d.Expires)
	case b.issuedRecently(d.ID(), now) >= maxPerMinute:
		return v, invite.Refuse(invite.Busy, d.Name, "%d machines have joined with this invitation in the last minute", maxPerMinute)
	}
	v.replaced, refusal = b.vacate(d.Terms, v.name, key, now)
	return v, refusal
}

func nameFor(t *Terms, key node.ID, wanted string) (string, *invite.Refusal) {
	name, prefix := t.Name, strings.TrimSuffix(t.Name, "*")
	if t.Reusable() {
		name = prefix + fleetSuffix(t.ID().String(), key)
	}
	switch {
	case wanted == "" || wanted == name:
		return name, nil
	case !t.Reusable():
		return "", invite.Refuse(invite.BadName, t.Name, "the invitation is for %s, not for %s", t.Name, wanted)
	case !t.ChooseNames:
		return "", invite.Refuse(invite.BadName, t.Name, "the invitation for %s does not let a machine choose its name", t.Name)
	case !strings.HasPrefix(wanted, prefix) || !joinrules.ValidName(wanted):
		return "", invite.Refuse(invite.BadName, t.Name, "the invitation is for %s, not for %s", t.Name, wanted)
	}
	return wanted, nil
}

// revoked reports whether a certificate of d for a key would be revoked. serial may be nil.
func (b *book) revoked(d *dossier, key node.ID, serial *big.Int) bool {
	own := func(r *record) bool { return r.key == key && b.revocations.Revoked(r.serial) }
	return serial != nil && b.revocations.Revoked(serial) || slices.ContainsFunc(d.certs, own) || b.withdrawn(key)
}

// withdrawn reports whether a node has been revoked, and not just one of its certificates.
func (b *book) withdrawn(key node.ID) (found bool) {
	b.registry.each(func(r *record) { found = found || r.key == key && b.revocations.Withdrawn(r.serial) })
	return found
}

// issued returns the valid certificate that a key has received already, because the reply may have been lost.
// It rejects an invitation that is used up.
func (b *book) issued(d *dossier, key node.ID, name string, now time.Time) (*x509.Certificate, *invite.Refusal) {
	for _, r := range d.certs {
		if r.key != key {
			continue
		}
		if r.name != name {
			return nil, invite.Refuse(invite.BadName, d.Name, "the key of this machine has joined as %s already", r.name)
		}
		if c := r.parse(); !now.After(c.NotAfter) {
			return c, nil
		}
	}
	if d.Reusable() || len(d.certs) == 0 {
		return nil, nil
	}
	by, at := d.use()
	return nil, invite.RefuseUsed(d.Name, at, by)
}

// backDate is how long before their creation the certificates of package cert become valid.
const backDate = 5 * time.Minute

func (r *record) issuedAt() time.Time { return time.Unix(r.from, 0).Add(backDate) }

// use returns which machine has used a single-use invitation, and when. There must be a certificate.
func (d *dossier) use() (by node.ID, at time.Time) {
	first := slices.MinFunc(d.certs, func(a, b *record) int { return cmp.Compare(a.from, b.from) })
	return first.key, first.issuedAt()
}

// maxPerMinute limits the certificates that a signer issues for one invitation.
const maxPerMinute = 60

func (b *book) issuedRecently(id invite.ID, now time.Time) int {
	b.recent[id] = slices.DeleteFunc(b.recent[id], func(t time.Time) bool { return now.Sub(t) >= time.Minute })
	return len(b.recent[id])
}

func (b *book) count(id invite.ID, now time.Time) { b.recent[id] = append(b.recent[id], now) }

// holders returns the certificates of other keys with a name that are not revoked. Expired ones count,
// because they may have been extended.
func (b *book) holders(name string, key node.ID) (all []*record) {
	b.registry.each(func(r *record) {
		if strings.EqualFold(r.name, name) && r.key != key && !b.revocations.Revoked(r.serial) {
			all = append(all, r)
		}
	})
	return all
}

// livingHolder returns a member that has a name and another key. One that has just been revoked is still
// listed for a moment, and does not count.
func (b *book) livingHolder(name string, key node.ID) (id node.ID, ok bool) {
	for i := range b.members {
		m := &b.members[i]
		if strings.EqualFold(m.Name, name) && m.ID != key && (m.State == gossip.Alive || m.State == gossip.Suspect) && !b.withdrawn(m.ID) {
			return m.ID, true
		}
	}
	return id, false
}

// meetTime is how long a signer and a member may take to learn of each other after one of them has started.
// Until then, the member's absence proves nothing.
const meetTime = 10 * time.Second

// vacate returns the certificates to revoke so that a key can have a name.
func (b *book) vacate(t *Terms, name string, key node.ID, now time.Time) (serials []*big.Int, refusal *invite.Refusal) {
	replaces := func(r *record) bool { return t.Replace || t.ChooseNames && r.invitation == t.ID().String() }
	holders := b.holders(name, key)
	if i := slices.IndexFunc(holders, func(r *record) bool { return !replaces(r) }); i >= 0 {
		return nil, invite.RefuseNameTaken(name, holders[i].key)
	}
	if id, ok := b.livingHolder(name, key); ok {
		refusal = invite.RefuseNameTaken(name, id)
		refusal.Text += ", which is running"
		refusal.Temporary = t.ChooseNames // a restarted container is faster than the failure detector
		return nil, refusal
	}
	for _, r := range holders {
		if !b.gone(r, now) {
			return nil, invite.Refuse(invite.Busy, name, "the name %s belongs to %s, which may be running", name, node.ID(r.key).Short())
		}
		serials = append(serials, r.serial)
	}
	return serials, nil
}

// gone reports whether the holder of a certificate, which is not among the living under its name, has stopped.
func (b *book) gone(r *record, now time.Time) bool {
	if i := slices.IndexFunc(b.members, func(m gossip.Member) bool { return m.ID == r.key }); i >= 0 {
		return b.members[i].State == gossip.Dead || b.members[i].State == gossip.Left
	}
	joining := r.forget != 0 && now.Sub(r.issuedAt()).Abs() < meetTime
	return now.Sub(b.started) >= meetTime && !joining
}

// checkName returns an ErrNameTaken if an invitation would be rejected now.
func (b *book) checkName(o Options) error {
	if id, ok := b.livingHolder(o.Name, node.ID{}); ok {
		return failure(ErrNameTaken, "the name %s belongs to %s, which is running", o.Name, id.Short())
	}
	if holders := b.holders(o.Name, node.ID{}); len(holders) > 0 && !o.Replace && !o.Reusable() {
		return failure(ErrNameTaken, "the name %s belongs to %s", o.Name, node.ID(holders[0].key).Short())
	}
	return nil
}

// recalled returns the certificates that are not revoked although their invitation was cancelled with them.
func (b *book) recalled() (serials []*big.Int) {
	for _, d := range b.dossiers {
		if b.revocations.Revoked(d.recall()) {
			serials = append(serials, b.unrevoked(d.serials()...)...)
		}
	}
	return serials
}

func (d *dossier) serials() (all []*big.Int) {
	for _, r := range d.certs {
		all = append(all, r.serial)
	}
	return all
}

func (b *book) unrevoked(serials ...*big.Int) []*big.Int {
	return slices.DeleteFunc(serials, b.revocations.Revoked)
}

// An Invitation is what a signer knows about one.
type Invitation struct {
	Terms
	Cancelled bool
	// UsedBy and UsedAt are zero unless a single-use invitation has been used.
	UsedBy node.ID
	UsedAt time.Time
	// Certificates is the number of certificates, and Revoked how many of them are revoked.
	Certificates, Revoked int
}

func (b *book) describe(d *dossier) Invitation {
	v := Invitation{Terms: *d.Terms, Cancelled: b.cancelled(d), Certificates: len(d.certs), Revoked: len(d.certs) - len(b.unrevoked(d.serials()...))}
	if !d.Reusable() && len(d.certs) > 0 {
		v.UsedBy, v.UsedAt = d.use()
	}
	return v
}

// list returns the invitations, oldest first.
func (b *book) list() (all []Invitation) {
	for _, d := range b.dossiers {
		all = append(all, b.describe(d))
	}
	slices.SortFunc(all, func(x, y Invitation) int {
		return cmp.Or(x.Created.Compare(y.Created), slices.Compare(x.hash[:], y.hash[:]))
	})
	return all
}

// warnBefore is how long before its expiry a reusable invitation is a problem.
const warnBefore = 14 * 24 * time.Hour

// ending returns the reusable invitations that expire soon, and the expired ones with a living member, which
// could not join again after a restart.
func (b *book) ending(now time.Time) (all []Terms) {
	for _, d := range b.dossiers {
		if !d.Reusable() || d.Expires.Sub(now) > warnBefore || b.cancelled(d) {
			continue
		}
		if !now.After(d.Expires) || b.hasMember(d) {
			all = append(all, *d.Terms)
		}
	}
	return all
}

func (b *book) hasMember(d *dossier) bool {
	living := make(map[node.ID]bool)
	for i := range b.members {
		living[b.members[i].ID] = b.members[i].State == gossip.Alive || b.members[i].State == gossip.Suspect
	}
	return slices.ContainsFunc(d.certs, func(r *record) bool { return living[r.key] })
}

// extended returns the terms of an invitation with a later expiry.
func (b *book) extended(d *dossier, expires time.Time) (Terms, error) {
	t := *d.Terms
	switch {
	case b.cancelled(d):
		return t, failure(ErrInvalidInvitation, "it was cancelled")
	case !d.Reusable() && len(d.certs) > 0:
		return t, failure(ErrInvalidInvitation, "it has been used")
	case d.Endless() && !expires.Equal(d.Expires):
		return t, failure(ErrInvalidInvitation, "it never expires; to stop its use, cancel it")
	case expires.Before(d.Expires):
		return t, failure(ErrInvalidInvitation, "it is valid until %s already; to stop its use earlier, cancel it", timetext.Date(d.Expires))
	}
	t.Expires = expires
	return t, nil
}
