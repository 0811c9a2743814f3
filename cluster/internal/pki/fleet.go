package pki

import (
	"crypto/x509"
	"encoding/base32"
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

func fleetSuffix(invitation string, key digest) string {
	sum := joinrules.FleetHash(invitation, key[:])
	return strings.ToLower(base32.StdEncoding.EncodeToString(sum[16:21]))
}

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

// forget removes the certificates whose time has come, and reports whether there were any.
func (g *registry) forget(now time.Time) bool {
	before := g.version
	for i := range g.buckets {
		b := &g.buckets[i]
		for id, r := range b.certs {
			if r.forget != 0 && r.forget < now.Unix() {
				delete(b.certs, id)
				b.sum = xor(b.sum, id)
				g.version++
			}
		}
	}
	return g.version != before
}

// known returns the entry with the serial number of a certificate, or nil. In a fleet it is the latest
// extension, otherwise the first certificate that was added.
func (g *registry) known(c *x509.Certificate) *issuedCert {
	id := serialID(c)
	return g.buckets[id[0]].certs[id]
}
