package pki

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"kith/cluster/internal/invite"
	"kith/internal/joinrules"
)

// A reusable invitation with the option Replace succeeds all that have its pattern. It records the first invitation
// of each of their fleets instead of its predecessor, so the record does not grow with each replacement, and a
// signer that has lost an invitation in between still knows what belongs together.

// fleets returns the ids of the fleets to which the invitation admits machines.
func (t *Terms) fleets() []string {
	if len(t.Fleets) == 0 {
		return []string{t.ID().String()}
	}
	return t.Fleets
}

// sharesNames reports whether the invitation with an id belongs to a fleet of t. That holds in both directions,
// because a rollout may be reverted.
func (p *enrollPolicy) sharesNames(t *Terms, id string) bool {
	other := p.invitations[id]
	return other != nil && slices.ContainsFunc(other.fleets(), func(fleet string) bool { return slices.Contains(t.fleets(), fleet) })
}

// replaces reports whether next is a successor of the invitation with an id.
func (p *enrollPolicy) replaces(next *invitationState, id string) bool {
	inv := p.invitations[id]
	return inv != nil && (inv.Lost || olderFirst(inv.Terms, next.Terms) < 0) && p.sharesNames(next.Terms, id)
}

// continues answers a SuccessorRequest. An automatic start may also have an earlier token of its fleet, because a rollout
// may be reverted.
func (p *enrollPolicy) continues(inv *invitationState, r *invite.Request) bool {
	if r.Automatic {
		return p.sharesNames(inv.Terms, r.Earlier)
	}
	return p.replaces(inv, r.Earlier)
}

// successor returns the latest invitation that has replaced inv and is not cancelled, or nil.
func (p *enrollPolicy) successor(inv *invitationState) (found *invitationState) {
	id := inv.ID().String()
	for _, next := range p.successors {
		if p.replaces(next, id) && !p.cancelled(next) {
			found = next
		}
	}
	return found
}

func olderFirst(a, b *Terms) int {
	return cmp.Or(a.Created.Compare(b.Created), slices.Compare(a.hash[:], b.hash[:]))
}

// inherit makes t the successor of the invitations with its pattern. It adds the options of the latest one to o.
func (p *enrollPolicy) inherit(t *Terms, o Options) error {
	var earlier []*Terms
	for _, inv := range p.invitations {
		if inv.Name == t.Name {
			earlier = append(earlier, inv.Terms)
			t.Fleets = append(t.Fleets, inv.fleets()...)
		}
	}
	if len(earlier) == 0 {
		return failure(ErrInvalidInvitation, "there is no invitation for %s to replace", t.Name)
	}
	slices.Sort(t.Fleets)
	t.Fleets = slices.Compact(t.Fleets)
	latest := slices.MaxFunc(earlier, olderFirst)
	for name, set := range latest.flags() {
		if *set {
			*t.flags()[name] = true
		}
	}
	t.Lifetime = cmp.Or(o.Lifetime, latest.Lifetime)
	if first := latest.Created.Add(time.Millisecond); t.Created.Before(first) { // the clocks of signers differ
		t.Created = first
	}
	return nil
}

// lostTerms returns what the certificates of a reusable invitation say about it, or nil for any other certificates.
// No token matches the result, because the id is only half of the hash of its key.
func lostTerms(certs []*issuedCert) *Terms {
	certs = slices.DeleteFunc(slices.Clone(certs), func(c *issuedCert) bool { return c.forget == 0 })
	if len(certs) == 0 {
		return nil
	}
	since := func(c *issuedCert) int64 { return cmp.Or(c.joined, c.from) }
	first := slices.MinFunc(certs, func(a, b *issuedCert) int { return cmp.Compare(since(a), since(b)) })
	leaf := first.parse()
	id, ok := joinrules.InvitationOf(leaf)
	t := &Terms{
		Lost: true, Created: time.Unix(since(first), 0), Expires: endOfTime(), Ephemeral: joinrules.IsEphemeral(leaf),
		Lifetime: max(leaf.NotAfter.Sub(leaf.NotBefore)-backDate, time.Minute),
	}
	copy(t.hash[:], id[:])
	prefix := first.name
	for _, c := range certs {
		t.ChooseNames = t.ChooseNames || !strings.HasSuffix(c.name, joinrules.FleetSuffix(c.invitation, c.key[:]))
		for !strings.HasPrefix(c.name, prefix) {
			prefix = prefix[:len(prefix)-1]
		}
	}
	t.Name = prefix[:strings.LastIndex(prefix, "-")+1] + "*"
	if !ok || (Options{Name: t.Name}).Check() != nil {
		return nil
	}
	return t
}
