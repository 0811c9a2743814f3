package cert

import (
	"crypto/x509"
	"errors"
	"slices"
	"time"

	"kith/internal/timetext"
)

// Revive is like Extend for a certificate that has expired. The caller checks that it is not revoked, and
// decides how long ago it may have expired.
func (ca *CA) Revive(old *x509.Certificate, now time.Time) (*x509.Certificate, error) {
	if err := ca.checkIssued(old); err != nil {
		return nil, err
	}
	if !now.After(old.NotAfter) {
		return nil, reject(old, Invalid, "has not expired; it is valid until %s", timetext.Date(old.NotAfter))
	}
	if reason, text := dateProblem(ca.Cert, now); reason != "" {
		return nil, rejectAuthority(old, ca.Cert, reason, "%s", text)
	}
	return ca.extend(old, now)
}

// Revive replaces an expired certificate before Start. It does nothing if the certificate has not expired,
// or if the files have a problem that Start reports.
//
// extend receives the credentials with the latest of the expired certificates. It returns the result of
// [CA.Revive], optionally followed by certificates of its CAs. If peers would accept that, Revive writes it to
// the file Cert, or if that fails to Extended.
func (f *Files) Revive(extend func(expired *Snapshot) ([]*x509.Certificate, error)) error {
	_, p := f.read()
	inFiles, err := load(p, time.Time{}, false)
	if err != nil {
		return nil
	}
	kept := readExtended(f.Extended)
	expired := inFiles.withLatest(kept)
	if !time.Now().After(expired.Leaf.NotAfter) {
		return nil
	}
	if f.CRL == "" {
		crl := readPart("CRL", f.crlPath(), maxCRL)
		expired, _, _ = expired.withListFile(&crl) // Start reports an invalid list
	}
	certs, err := extend(expired)
	if err != nil {
		return err
	}
	if len(certs) == 0 {
		return errorf("revive: no certificate")
	}
	next, used, err := extension{certs[0], certs[1:]}.apply(expired, time.Now())
	if err != nil {
		return err
	}
	x := extended{certs: next.inUse(slices.Concat(used, kept))}
	x.putIn(p, nil)
	for _, e := range x.edits {
		if err := e.write(); err != nil {
			if errKeep := writeExtended(f.Extended, x.certs); errKeep != nil {
				return errors.Join(writeError(e.path, err), errKeep)
			}
			break
		}
	}
	return nil
}

// withLatest is like withReceived, but also uses an extension of the node's certificate that has expired.
func (s *Snapshot) withLatest(received []*x509.Certificate) *Snapshot {
	s = s.withReceived(received, time.Now())
	chain := slices.Clone(s.chain)
	for _, c := range received {
		if checkExtended(chain[0], c) == nil && len(s.Trust.Issuers(slices.Concat([]*x509.Certificate{c}, chain[1:]))) > 0 {
			chain[0] = c
		}
	}
	return newSnapshot(chain, s.key, s.Trust)
}
