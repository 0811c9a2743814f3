package pki

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"kith/gossip"
	"kith/internal/access"
	"kith/internal/safetext"
	"kith/internal/timetext"
	"kith/node"
)

// ErrOlderMembers is documented in package cluster.
var ErrOlderMembers = errors.New("cluster: members would not enforce the limits")

func (o Options) checkLimits() error {
	switch {
	case o.Only != nil && len(o.Only) == 0:
		return errors.New("the list of a guest's ports is empty")
	case o.Until < 0 || o.Until == Never:
		return errors.New("the time until the membership ends must be positive and finite")
	case o.Reusable() && (o.Only != nil || o.Until != 0):
		return errors.New("an invitation with limits works once, so it needs a name instead of PREFIX-*")
	}
	return access.CheckOnly(o.Only)
}

func (o Options) limits(now time.Time) access.Limits {
	l := access.Limits{Only: slices.Compact(slices.Sorted(slices.Values(o.Only)))}
	if o.Until != 0 {
		l.Until = expiry(now, o.Until)
	}
	return l
}

// inheritLimits adds the limits of replaced certificates, of which the latest counts first.
func inheritLimits(l access.Limits, replaced []*issuedCert) access.Limits {
	for _, c := range slices.SortedFunc(slices.Values(replaced), func(a, b *issuedCert) int { return cmp.Compare(b.from, a.from) }) {
		l = l.Inherit(access.LimitsOf(c.parse()))
	}
	return l
}

// limitsFor returns the limits of a machine that uses an invitation now. A guest may have got the name since the
// invitation was made. It counts even if it is revoked, because an attempt that failed later may have done that.
func (p *enrollPolicy) limitsFor(t *Terms, replaced []*issuedCert) access.Limits {
	if t.Replace && len(replaced) == 0 {
		p.registry.each(func(c *issuedCert) {
			if strings.EqualFold(c.name, t.Name) && c.issuedAt().Unix() >= t.Created.Unix() {
				replaced = append(replaced, c)
			}
		})
	}
	return inheritLimits(t.Limits, replaced)
}

// limitsOfName returns the limits that a replacement inherits. If no certificate holds the name, they are those of
// its latest invitation, so that a guest that has not joined or was revoked does not become a full member. An
// invitation that was cancelled unused removes no limit of an earlier one.
func (p *enrollPolicy) limitsOfName(name string) access.Limits {
	if holders := p.holders(name, node.ID{}); len(holders) > 0 {
		return inheritLimits(access.Limits{}, holders)
	}
	var l access.Limits
	for _, inv := range p.histories()[name] {
		l = l.Inherit(inv.Limits)
		if len(inv.certs) > 0 || !p.cancelled(inv) {
			break
		}
	}
	return l
}

// histories returns the invitations for each name, latest first.
func (p *enrollPolicy) histories() map[string][]*invitationState {
	byName := make(map[string][]*invitationState)
	for _, inv := range p.invitations {
		byName[inv.Name] = append(byName[inv.Name], inv)
	}
	for _, history := range byName {
		slices.SortFunc(history, func(a, b *invitationState) int { return olderFirst(b.Terms, a.Terms) })
	}
	return byName
}

// inheritable returns the unused invitations that limitsOfName may need: for each name, the latest with ports and the
// latest with a date, unless a later one was used.
func (p *enrollPolicy) inheritable() map[*invitationState]bool {
	needed := make(map[*invitationState]bool)
	for _, history := range p.histories() {
		var later access.Limits
		for _, inv := range history {
			if len(inv.certs) > 0 {
				break
			}
			l := later.Inherit(inv.Limits)
			needed[inv] = l.IsGuest() != later.IsGuest() || !l.Until.Equal(later.Until)
			later = l
		}
	}
	return needed
}

// limit completes the limits of a new invitation, and checks that all members would enforce them.
func (p *enrollPolicy) limit(t *Terms, force bool) error {
	if t.Replace {
		t.Limits = t.Limits.Inherit(p.limitsOfName(t.Name))
	}
	if t.Limits.Ended(t.Created) {
		return failure(ErrInvalidInvitation, "the membership of %s has ended at %s, so its replacement needs a new date", t.Name, timetext.Date(t.Limits.Until))
	}
	t.Expires = t.Limits.Cap(t.Expires)
	if t.Limits.IsZero() || force {
		return nil
	}
	var older []string
	for i := range p.members {
		if name, ok := Older(&p.members[i]); ok {
			older = append(older, name)
		}
	}
	if older != nil {
		return failure(ErrOlderMembers, "these members announce no version from 0.3.0, and would not enforce the limits: %s", ListNames(older))
	}
	return nil
}

// Older returns the name of a living member that may not enforce limits, because it announces no version.
func Older(m *gossip.Member) (name string, ok bool) {
	return m.Name, m.Kith == "" && !m.Self && (m.State == gossip.Alive || m.State == gossip.Suspect)
}

// maxListed keeps a list of names within a few lines.
const maxListed = 20

// ListNames returns the first names in order, safe to print.
func ListNames(names []string) string {
	listed := slices.Sorted(slices.Values(names))[:min(len(names), maxListed)]
	for i, name := range listed {
		listed[i] = safetext.Line(name, 64)
	}
	if rest := len(names) - len(listed); rest > 0 {
		listed = append(listed, fmt.Sprintf("and %d more", rest))
	}
	return strings.Join(listed, ", ")
}

// HasLimited reports whether a machine has a certificate with limits or can still get one. The list of members does
// not show that, because a guest can open sessions without joining.
func (e *Enroller) HasLimited(now time.Time) bool {
	return ask(e, func(p *enrollPolicy) bool {
		for _, inv := range p.invitations {
			if inv.Limits.IsZero() || inv.Limits.Ended(now) {
				continue
			}
			if p.awaitsUse(inv) && !now.After(inv.Expires) || len(p.unrevoked(serialsOf(inv.certs)...)) > 0 {
				return true
			}
		}
		return false
	})
}
