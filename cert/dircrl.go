package cert

import (
	"cmp"
	"crypto/x509"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"
)

func (d Dir) savedCRLPath() string { return d.file("ca.crl.bak") }

// CRL reads the revocation list of ca from ca.crl, or its copy if that is newer. It is nil if neither
// file exists.
func (d Dir) CRL(ca *CA) (*x509.RevocationList, error) {
	list, _, err := d.newestCRL(ca)
	return list, err
}

// newestCRL also reports whether it has used the copy.
func (d Dir) newestCRL(ca *CA) (newest *x509.RevocationList, isCopy bool, err error) {
	list, err := readCRL(ca, d.CRLPath())
	saved, _ := readCRL(ca, d.savedCRLPath())
	if saved == nil || (list != nil && listNumber(list).Cmp(listNumber(saved)) >= 0) {
		return list, false, err
	}
	problem := "missing"
	if err != nil {
		problem = err.Error()
	} else if list != nil {
		problem = "older"
	}
	d.log().Warn("using the copy of the revocation list", "file", d.CRLPath(), "err", problem, "copy", d.savedCRLPath(), "number", saved.Number)
	return saved, true, nil
}

// readCRL returns nil if the file does not exist.
func readCRL(ca *CA, path string) (*x509.RevocationList, error) {
	data, err := readNamed(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	lists, err := decodeCRLs(data)
	if len(lists) > 1 { // the file of a member that trusts several CAs
		lists = slices.DeleteFunc(lists, func(l *x509.RevocationList) bool { return !signedList(ca.Cert, l) })
	}
	if err == nil {
		var trust *Trust
		if trust, err = NewTrust([]*x509.Certificate{ca.Cert}, lists); err == nil {
			return trust.List(ca.Cert), nil
		}
	}
	return nil, &FileError{File: path, Err: err}
}

// writeCRL changes nothing if it fails. The list is in effect without its copy.
func (d Dir) writeCRL(list *x509.RevocationList) error {
	data := EncodeCRL(list)
	if err := replaceFile(d.CRLPath(), data, openMode); err != nil {
		return err
	}
	if err := replaceFile(d.savedCRLPath(), data, openMode); err != nil {
		d.log().Warn("the revocation list is written, but its copy is not", "err", err)
	}
	return nil
}

// revocations returns what the directory and With say about ca: ca.crl, its copy, and the lists that
// nodes keep in the directory. isCopy is that of newestCRL.
func (d Dir) revocations(ca *CA) (t *Trust, isCopy bool, err error) {
	if _, isCopy, err = d.newestCRL(ca); err != nil {
		return nil, false, err
	}
	t, err = d.readLists(ca.Cert)
	return t, isCopy, err
}

// CheckRevoked returns a *CheckError if a list in the directory or from With revokes a certificate that ca has issued.
// That includes the lists that nodes keep there. It needs no private key, and ignores damaged lists. Use it to check a
// certificate before deploying it: signers do not write their revocations to ca.crl.
func (d Dir) CheckRevoked(ca, c *x509.Certificate) error {
	t, err := d.readLists(ca)
	if err != nil {
		return err
	}
	if when, revoked := t.revokedAt(ca, c); revoked {
		return revokedProblem(c, c, when)
	}
	return nil
}

func (d Dir) readLists(ca *x509.Certificate) (*Trust, error) {
	t, err := NewTrust([]*x509.Certificate{ca}, nil)
	if err != nil {
		return nil, err
	}
	lists := slices.Clone(d.ledger().Lists)
	for i, path := range append([]string{d.CRLPath(), d.savedCRLPath()}, d.filesEndingIn(".state.crl")...) {
		data, err := readNamed(path)
		l, errDecode := DecodeLedger(data)
		if err = cmp.Or(err, errDecode); err != nil && i >= 2 { // newestCRL reports the first two
			d.log().Warn("cannot read all revocation lists of a node", "file", path, "err", err)
		}
		lists = append(lists, l.Lists...)
	}
	t.addLedger(Ledger{Lists: lists}) // those that it rejects are of other CAs
	return t, nil
}

// renewCRL creates a missing list, and renews one that has reached half of its time. It leaves the list
// of another program alone: that program's next list would have the same number as the renewed one,
// and RFC 5280, section 5.2.3, requires increasing numbers.
func (d Dir) renewCRL(ca *CA) error {
	t, isCopy, err := d.revocations(ca)
	if err != nil {
		return err
	}
	list := t.List(ca.Cert)
	switch {
	case list == nil:
		d.warnNewCRL()
		list, err = ca.emptyList(time.Now())
	case isOwn(list) && time.Until(list.NextUpdate) < crlValidity/2:
		list, err = ca.Merge(t, time.Time{})
	case !isCopy:
		return nil
	}
	if err != nil {
		return err
	}
	return d.writeCRL(list)
}

func (d Dir) warnNewCRL() {
	if _, err := os.Stat(d.issuedPath()); err == nil {
		d.log().Warn("there was no revocation list, so a new one is created; if nodes have been revoked before, restore the list from a backup or a node, and revoke again",
			"file", d.CRLPath())
	}
}
