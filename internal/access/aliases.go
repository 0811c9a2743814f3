package access

import (
	"cmp"
	"crypto/x509"
	"strings"

	"kith/internal/safetext"
	"kith/internal/wildcard"
)

// ShortName is the length to which the names of members are shortened.
const ShortName = 64

const spiffePrefix = "spiffe://"

// Aliases are what a certificate proves besides the result of cert.Name. Only entries that are evidently meant for an
// alias match it, so that a pattern such as "*-admin" admits no further members.
type Aliases struct {
	Whole  string // the name before it was shortened, or empty if it is short enough
	SPIFFE string // the SPIFFE ID, or empty
}

// Name implements cert.Name.
func Name(c *x509.Certificate) string { return safetext.Line(writtenName(c), ShortName) }

// WholeName returns the name in a certificate without shortening it.
func WholeName(c *x509.Certificate) string { return cmp.Or(AliasesOf(c).Whole, Name(c)) }

func writtenName(c *x509.Certificate) string {
	switch {
	case c.Subject.CommonName != "":
		return c.Subject.CommonName
	case len(c.DNSNames) > 0:
		return c.DNSNames[0]
	case len(c.IPAddresses) > 0:
		return c.IPAddresses[0].String()
	}
	return ""
}

// AliasesOf returns the aliases in a certificate, which may be nil.
func AliasesOf(c *x509.Certificate) (a Aliases) {
	if c == nil {
		return a
	}
	if name := writtenName(c); len(name) > ShortName {
		a.Whole = name
	}
	if len(c.URIs) == 1 && strings.HasPrefix(c.URIs[0].String(), spiffePrefix) { // an X509-SVID has exactly one URI
		a.SPIFFE = c.URIs[0].String()
	}
	return a
}

// matches reports whether an entry of a list admits the member.
func (m Member) matches(entry string) bool {
	isID := strings.HasPrefix(entry, spiffePrefix)
	switch {
	case isID && m.Aliases.SPIFFE != "":
		return wildcard.MatchCase(entry, m.Aliases.SPIFFE) // its requester may have chosen a name that spells another ID
	case !isID && m.Aliases.Whole != "" && !strings.Contains(entry, "*") && strings.EqualFold(entry, m.Aliases.Whole):
		return true
	}
	return wildcard.Match(entry, m.Name)
}

// maxLabel is the number of characters of a SPIFFE ID that are shown. Its end is what tells workloads apart.
const maxLabel = 256

// Label returns how a member is shown to people: by its name, or else by its SPIFFE ID, or else by its short id. The
// result is safe to print. A member without a name announces its short id, so that counts as no name.
func Label(name, spiffeID, shortID string) string {
	if name != "" && name != shortID {
		return safetext.Line(name, ShortName)
	}
	return cmp.Or(safetext.Line(spiffeID, maxLabel), shortID)
}
