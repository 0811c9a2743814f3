package cert

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"kith/internal/safetext"
)

// RenewCA replaces the certificate in ca.pem by the result of [CA.ExtendSelf], and keeps the rest of the
// file. A validity of zero means ten years.
func (d Dir) RenewCA(validity time.Duration) (*x509.Certificate, error) {
	ca, err := d.CA()
	if err != nil {
		return nil, err
	}
	unlock, err := d.lock()
	if err != nil {
		return nil, err
	}
	defer unlock()
	data, err := readNamed(d.CAPath())
	if err != nil {
		return nil, err
	}
	// Reading ca.pem again finds an extension that a node or another command has written meanwhile.
	if ca, err = caOfKey(data, ca.Key); err != nil {
		return nil, &FileError{File: d.CAPath(), Err: err}
	}
	next, err := ca.ExtendSelf(validity, time.Time{})
	if err != nil {
		return nil, err
	}
	if err := rewrite(d.CAPath(), replaceCerts(data, []*x509.Certificate{ca.Cert}, []*x509.Certificate{next})); err != nil {
		return nil, writeError(d.CAPath(), err)
	}
	d.maintain(&CA{Cert: next, Key: ca.Key})
	return next, nil
}

// RenewFrom moves a node from the CA in the directory old to this one. It writes NAME.crt here, with the
// key, subject and hosts of NAME.crt there, so the node keeps its id. It needs no private key from old, but
// fails if the node has been revoked in either directory.
//
// A validity of zero means 90 days, or the lifetime of the old certificate if that is longer: of two
// certificates of a node, members remember the one that expires later. Invited members are treated as by Renew.
func (d Dir) RenewFrom(old Dir, name string, validity time.Duration) (*x509.Certificate, error) {
	before, err := old.unrevoked(name)
	if err != nil {
		return nil, err
	}
	c, err := d.renew(name, cmp.Or(validity, fleetValidity(before), max(nodeValidity, lifetime(before))), func(ca *CA) (*x509.Certificate, error) {
		return before, d.checkMovable(ca, name, before)
	})
	if err == nil && !c.NotAfter.After(before.NotAfter) {
		d.log().Warn("the new certificate does not expire later than the old one, so calls to this node by name can fail for a moment when the old CA is removed",
			"name", name, "until", c.NotAfter, "old", before.NotAfter)
	}
	return c, err
}

// unrevoked returns the certificate of a node, which a CA in ca.pem must have issued and not revoked.
func (d Dir) unrevoked(name string) (*x509.Certificate, error) {
	cas, err := d.certs(d.CAPath())
	if err != nil {
		return nil, err
	}
	c, err := d.current(name, cas...)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(cas, func(ca *x509.Certificate) bool { return (&CA{Cert: ca}).sameAuthority(c) })
	if i < 0 {
		return nil, &FileError{File: d.CertPath(name), Err: reject(c, UnknownAuthority, "was not issued by a CA in %s", safetext.Line(d.CAPath(), 200))}
	}
	return c, d.checkNotRevoked(&CA{Cert: cas[i]}, name, c)
}

// checkMovable checks that an existing NAME.crt may be replaced by a certificate for the key of c.
func (d Dir) checkMovable(ca *CA, name string, c *x509.Certificate) error {
	existing, err := d.Cert(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case !bytes.Equal(existing.RawSubjectPublicKeyInfo, c.RawSubjectPublicKeyInfo):
		return writeError(d.CertPath(name), fmt.Errorf("%w, with another key", fs.ErrExist))
	}
	return d.checkNotRevoked(ca, name, existing)
}
