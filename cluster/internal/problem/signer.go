package problem

import (
	"crypto/x509"
	"time"

	"kith/cert"
)

// noSigner reports a cluster that has lost its last signer.
func noSigner(v *View) []*Problem {
	if !v.NoSigner {
		return nil
	}
	return []*Problem{warning(NoSigner, "", "no signer is running", "No machine can join, and no certificate is renewed; that of this node expires at "+
		date(v.Leaf.NotAfter)+". Start a member that has the key of the CA, or restore one from a backup.",
		Action{"kith status", "on the signer"})}
}

// lifetimeOf returns the time of which a third is left when a certificate is renewed. For a brief certificate, that
// excludes the minutes by which it is backdated.
func lifetimeOf(c *x509.Certificate) time.Duration {
	return (3 * c.NotAfter.Sub(cert.ExtendAt(c))).Round(time.Second)
}
