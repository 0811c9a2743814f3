package cert

import (
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"kith/internal/access"
	"kith/internal/endorsement"
	"kith/internal/timetext"
)

const day = 24 * time.Hour

// warnings are the times before the end of a certificate at which it is reported, but never earlier than
// when a fifth of its lifetime is left: members extend theirs before that. Zero is the end itself.
var warnings = []time.Duration{30 * day, 7 * day, day, 0}

// An Expiring is a certificate that expires soon or has expired, or a revocation list that is past its
// next update and remains in use.
type Expiring struct {
	// Name is the result of the function Name for the certificate of a node or a CA. For a
	// revocation list it is the subject of its CA.
	Name string `json:"name"`
	// NotAfter is the last second of the certificate, or the next update of the list, in UTC.
	NotAfter time.Time `json:"not_after"`
	// List reports whether this is a revocation list.
	List bool `json:"revocation_list"`
	// Text describes it in one printable line, such as "certificate of b expires at
	// 2030-06-01T12:00:00Z, 6 days from now".
	Text string `json:"text"`

	sum  [sha256.Size]byte // of the certificate or list
	step int               // the index of the last warning that it has reached
}

// Expiring returns the certificates of the node and its CAs of whose lifetime less than a fifth
// and at most 30 days are left, and the revocation lists that are past their next update. It omits the
// CAs on which the certificate does not depend, and the lists of expired CAs, which get no successor.
// With ProcessKeysUse, the share for the certificate of the node is a twenty-fifth.
func (s *Snapshot) Expiring(now time.Time) []Expiring { return s.Trust.Expiring(s.chain, now) }

// Expiring is like Snapshot.Expiring, for the certificates of a node whose key is elsewhere.
func (t *Trust) Expiring(chain []*x509.Certificate, now time.Time) []Expiring {
	var all []Expiring
	for _, c := range append(t.expiringAuthorities(chain, now), chain...) {
		if step := warningStepIn(t.watchedTerm(c), c, now); step >= 0 {
			all = append(all, Expiring{
				Name: nameOf(c), NotAfter: c.NotAfter.UTC(), Text: "certificate of " + nameOf(c) + " " + endText(c, now),
				sum: sha256.Sum256(c.Raw), step: step,
			})
		}
	}
	for _, r := range t.Revocations() {
		if list := r.Lists[0]; !list.head.NextUpdate.IsZero() && now.After(list.head.NextUpdate) && !t.hasExpired(r.Path[0], chain, now) {
			name := dn(&r.Path[0].Subject)
			text := fmt.Sprintf("revocation list of %s is past its next update, %s; it remains in use", name, timetext.Date(list.head.NextUpdate))
			all = append(all, Expiring{Name: name, NotAfter: list.head.NextUpdate.UTC(), List: true, Text: text, sum: list.Sum})
		}
	}
	return all
}

// expiringAuthorities returns those above a chain, or all if its issuers are unknown. A bundle keeps an old CA until it
// has expired or longer, and the members that still need it report it.
func (t *Trust) expiringAuthorities(chain []*x509.Certificate, now time.Time) []*x509.Certificate {
	all := filter(t.Authorities(), func(ca *x509.Certificate) bool { return warningStep(ca, now) >= 0 })
	if len(all) == 0 || len(chain) == 0 { // Issuers verifies signatures
		return all
	}
	issuers := t.Issuers(chain)
	return filter(all, func(ca *x509.Certificate) bool { return len(issuers) == 0 || slices.ContainsFunc(issuers, ca.Equal) })
}

// hasExpired reports whether a CA has expired, and neither t nor the chain has an extension of it.
func (t *Trust) hasExpired(ca *x509.Certificate, chain []*x509.Certificate, now time.Time) bool {
	extends := func(c *x509.Certificate) bool { return sameKey(c, ca) && !now.After(c.NotAfter) }
	return now.After(ca.NotAfter) && !slices.ContainsFunc(slices.Concat(t.Authorities(), chain), extends)
}

func endText(c *x509.Certificate, now time.Time) string {
	if reason, text := dateProblem(c, now); reason == Expired {
		return text
	}
	return fmt.Sprintf("expires at %s, %s from now", timetext.Date(c.NotAfter), timetext.Rough(c.NotAfter.Sub(now)))
}

// watchedTerm returns the time in whose last fifth a certificate of the node or of a CA is reported.
func (t *Trust) watchedTerm(c *x509.Certificate) time.Duration {
	if t.processKeys == ProcessKeysUse && !c.IsCA {
		return term(c) / endorsement.Patience
	}
	return term(c)
}

// warningStep returns the index of the last warning that a certificate has reached, or -1.
func warningStep(c *x509.Certificate, now time.Time) int { return warningStepIn(term(c), c, now) }

func warningStepIn(term time.Duration, c *x509.Certificate, now time.Time) int {
	step := -1
	if access.IsFinal(c) && !now.After(c.NotAfter) {
		return step
	}
	for i, w := range warnings {
		if c.NotAfter.Sub(now) < min(w, term/5) {
			step = i
		}
	}
	return step
}

// An expiry remembers the last logged index in warnings, by the hash of the certificate or list.
type expiry struct{ logged map[[sha256.Size]byte]int }

func (x *expiry) log(log *slog.Logger, s *Snapshot, now time.Time) {
	for _, e := range x.due(s, now) {
		switch left := e.NotAfter.Sub(now); {
		case e.List:
			log.Warn("revocation list is past its next update; it remains in use", "name", e.Name, "until", e.NotAfter)
		case left <= 0:
			log.Error("certificate has expired", "name", e.Name, "until", e.NotAfter)
		default:
			log.Warn("certificate expires soon", "name", e.Name, "days", int((left+day-1)/day), "until", e.NotAfter)
		}
	}
}

// due returns what has not been logged yet for s, and forgets other certificates.
func (x *expiry) due(s *Snapshot, now time.Time) []Expiring {
	var all []Expiring
	logged := make(map[[sha256.Size]byte]int)
	for _, e := range s.Expiring(now) {
		before, ok := x.logged[e.sum]
		if !ok || e.step > before {
			all = append(all, e)
		}
		logged[e.sum] = max(e.step, before)
	}
	x.logged = logged
	return all
}
