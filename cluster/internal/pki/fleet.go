package pki

import (
	"crypto/x509"
	"maps"
	"strings"
	"time"

	"kith/internal/joinrules"
)

// A fleet consists of the members that have joined with a reusable invitation or its successors. Their names
// and serial numbers are derived from the invitation and their key, so that all signers give a key the same
// identity and one revocation covers it.

// suffixSize is the length of what replaces the star in a name. With its 40 bits, the chance of a taken name
// is one in ten million for a fleet of 100,000.
const suffixSize = 8

// keptLifetimes is for how many of its lifetimes an expired certificate of a fleet is kept. No signer extends
// it after its expiry, but one may have done so before, beyond a network partition.
const keptLifetimes = 7

// forgetAt returns when signers forget a certificate, in seconds since 1970. It is 0 unless the certificate
// belongs to a fleet. Because it depends on nothing else, no signer takes a forgotten one back from another.
func forgetAt(c *x509.Certificate) int64 {
	if !joinrules.InFleet(c) {
		return 0
	}
	return c.NotAfter.Unix() + keptLifetimes*(c.NotAfter.Unix()-c.NotBefore.Unix())
}

const (
	// keptInvitations is how long an invitation is kept after it has expired or was cancelled, so that a machine is
	// told the reason, and an expired one can be extended.
	keptInvitations = 30 * 24 * time.Hour
	// quarantine is how long a signer does not take a forgotten invitation back. The others forget it within
	// tidyInterval, unless they know one of its members.
	quarantine = 24 * time.Hour
)

// retire returns the ids of the invitations that can no longer matter, and releases what the policy has cached. The
// latest of a fleet or a guest stays, because a successor inherits from it. So does each cancellation, in the
// revocation list, because a backup may bring its invitation back. Its entry takes about 70 bytes until the CA is
// replaced.
func (p *enrollPolicy) retire(now time.Time) map[string]bool {
	clear(p.revisions)
	for id := range p.recent {
		if p.issuedRecently(id, now) == 0 {
			delete(p.recent, id)
		}
	}
	if now.Sub(p.started) < tidyInterval { // a restored signer has yet to meet the members
		return nil
	}
	inheritable := p.inheritable()
	obsolete := make(map[string]bool)
	for id, inv := range p.invitations {
		at, cancelled := p.revocations.RevokedAt(inv.cancellation())
		ended := now.Sub(inv.Expires) > keptInvitations || (cancelled && now.Sub(at) > keptInvitations)
		obsolete[id] = ended && len(inv.certs) == 0 && !inheritable[inv] && (!inv.Reusable() || p.successor(inv) != nil)
	}
	return obsolete
}

// forget removes the certificates whose time has come, and the revisions of the obsolete invitations. It reports
// whether the buckets of other signers must be compared again.
func (g *registry) forget(now time.Time, obsolete map[string]bool) bool {
	version, dropped := g.version, len(g.dropped)
	maps.DeleteFunc(g.dropped, func(_ digest, at time.Time) bool { return now.Sub(at) > quarantine })
	for i := range g.buckets {
		b := &g.buckets[i]
		for id, r := range b.certs {
			if obsolete[r.invitation] && strings.HasPrefix(r.name, revisionName) {
				g.dropped[id] = now
			} else if r.forget == 0 || r.forget >= now.Unix() {
				continue
			}
			delete(b.certs, id)
			b.sum = xor(b.sum, id)
			g.version++
		}
	}
	return g.version != version || len(g.dropped) != dropped
}

// outdated reports whether a file no longer needs a certificate, and returns the extension to keep instead, if there
// is one. A revision that the registry has never had is that of an earlier CA; recordedLimits needs it if it has limits.
func (g *registry) outdated(c *x509.Certificate, now time.Time) (instead *issuedCert, outdated bool) {
	latest := g.known(c)
	if t := parseTerms(c); latest == nil && t != nil {
		unneeded := t.Limits.IsZero() && now.Sub(c.NotAfter) > keptInvitations
		return nil, unneeded || !g.dropped[serialID(c)].IsZero()
	}
	at := forgetAt(c)
	return latest, at != 0 && at < now.Unix()
}

// known returns the entry with the serial number of a certificate, or nil. In a fleet it is the latest
// extension, otherwise the first certificate that was added.
func (g *registry) known(c *x509.Certificate) *issuedCert {
	id := serialID(c)
	return g.buckets[id[0]].certs[id]
}
