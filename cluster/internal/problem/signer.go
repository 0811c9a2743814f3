package problem

import (
	"crypto/x509"
	"slices"
	"time"

	"kith/cert"
)

// NoSigner is the kind of the problem of a cluster that has lost its last signer.
const NoSigner Kind = "no-signer"

// signerGrace lets the machine of a signer reboot. With the default lifetimes, the first certificate expires after
// eight hours.
const signerGrace = 5 * time.Minute

// withNoSigner adds the problem to all, unless this node cannot know whether a signer is running.
func (t *Tracker) withNoSigner(v *View, all []*Problem) []*Problem {
	if !v.NoSigner || slices.ContainsFunc(all, func(p *Problem) bool { return isIsolation(p) || p.Kind == NotJoined }) {
		return all
	}
	const title = "no signer is running"
	if v.Now.Sub(t.since(title, v.Now)) < signerGrace {
		return all
	}
	return t.warn(all, v, NoSigner, title, "No machine can join, and no certificate is renewed; that of this node expires at "+
		date(v.Leaf.NotAfter)+". Start a member that has the key of the CA, or restore one from a backup.",
		Action{"kith status", "on the signer"})
}

// lifetimeOf returns the time of which a third is left when a certificate is renewed. For a brief certificate, that
// excludes the minutes by which it is backdated.
func lifetimeOf(c *x509.Certificate) time.Duration {
	return (3 * c.NotAfter.Sub(cert.ExtendAt(c))).Round(time.Second)
}
