package cert

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"

	"kith/internal/atomicfile"
)

func (d Dir) issuedPath() string { return d.file("issued.pem") }

// appendIssued adds certificates to issued.pem. It is called before a certificate is written, so
// that every certificate in use can be revoked. If the disk is full, the file stays as it was.
func (d Dir) appendIssued(certs ...*x509.Certificate) error {
	return writeAll(d.issuedEntries(certs))
}

func (d Dir) issuedEntries(certs []*x509.Certificate) atomicfile.File {
	return atomicfile.File{Path: d.issuedPath(), Data: EncodeCerts(certs...), Mode: openMode, IfExists: atomicfile.AddLines}
}

// restoreIssued creates a missing issued.pem with the certificates of ca in the directory, if there
// are any. Older ones are lost, so it logs a warning.
func (d Dir) restoreIssued(ca *CA) error {
	if _, err := os.Stat(d.issuedPath()); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var found []*x509.Certificate
	for _, path := range d.filesEndingIn(".crt") {
		if all, err := d.certs(path); err == nil && ca.sameAuthority(all[0]) {
			found = append(found, all[0])
		}
	}
	if len(found) == 0 {
		return nil
	}
	d.log().Warn("the list of issued certificates was missing, so earlier certificates of these nodes cannot be revoked; if you have a backup of it, restore it",
		"file", d.issuedPath())
	return d.appendIssued(found...)
}

// filesEndingIn returns the paths of the files in the directory with a suffix.
func (d Dir) filesEndingIn(suffix string) (paths []string) {
	entries, err := os.ReadDir(d.dir())
	if err != nil {
		d.log().Warn("cannot list the directory", "err", err)
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), suffix) {
			paths = append(paths, d.file(e.Name()))
		}
	}
	return paths
}

// A holder is a node whose certificates are to be revoked.
type holder struct {
	name    string
	current *x509.Certificate // NAME.crt, or nil
	missing error             // why there is no NAME.crt
	found   bool              // whether there is a certificate of the node besides NAME.crt
}

// mayHave is a quick check before a certificate is parsed, because there can be 100,000. In DER, the
// length of a text comes before it.
func (h *holder) mayHave(der []byte) bool {
	return bytes.Contains(der, append([]byte{byte(len(h.name))}, h.name...)) ||
		(h.current != nil && bytes.Contains(der, h.current.RawSubjectPublicKeyInfo))
}

func (h *holder) has(c *x509.Certificate) bool {
	return Name(c) == h.name || (h.current != nil && bytes.Equal(c.RawSubjectPublicKeyInfo, h.current.RawSubjectPublicKeyInfo))
}

// issuedTo returns all certificates that the nodes have received: NAME.crt, and those in issued.pem,
// the files of signers and With with the same name or key. Expired ones are needed too, because members may have extended them.
func (d Dir) issuedTo(ca *CA, names []string) ([]*x509.Certificate, error) {
	var all []*x509.Certificate
	var holders []*holder
	for _, name := range names {
		current, err := d.Cert(name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		if current != nil {
			all = append(all, current)
		}
		holders = append(holders, &holder{name: name, current: current, missing: err})
	}
	consider := func(der []byte) {
		if !slices.ContainsFunc(holders, func(h *holder) bool { return h.mayHave(der) }) {
			return
		}
		c, err := x509.ParseCertificate(der)
		if err != nil {
			return
		}
		for _, h := range holders {
			if h.has(c) && ca.sameAuthority(c) {
				h.found = true
				all = append(all, c)
			}
		}
	}
	if err := d.eachKnown(consider); err != nil {
		return nil, err
	}
	return all, d.checkHolders(ca, holders)
}

// eachKnown calls f with the DER of each certificate from With, the files of signers and issued.pem.
func (d Dir) eachKnown(f func(der []byte)) error {
	for _, c := range d.ledger().Certs {
		f(c.Raw)
	}
	for _, path := range append(d.filesEndingIn(".state.issued"), d.issuedPath()) {
		if err := d.eachIssued(path, f); err != nil {
			return err
		}
	}
	return nil
}

func (d Dir) checkHolders(ca *CA, holders []*holder) error {
	for _, h := range holders {
		switch {
		case h.found:
		case h.current == nil:
			return h.missing
		case ca.sameAuthority(h.current):
			d.log().Warn("the certificate is not in the list of issued certificates, which may lack earlier ones of this node too; those remain valid",
				"file", d.issuedPath(), "certificate", d.CertPath(h.name))
		}
	}
	return nil
}

// eachIssued calls f with the DER of each certificate in a file. It skips damaged ones, with a
// warning.
func (d Dir) eachIssued(path string, f func(der []byte)) error {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return &FileError{File: path, Err: err}
	}
	damaged := 0
	eachBlock(data, func(b *pem.Block) {
		if b != nil && b.Type == blockCert {
			f(b.Bytes)
		} else {
			damaged++
		}
	})
	if damaged > 0 {
		d.log().Warn("damaged certificates in the list of issued certificates are skipped, and cannot be revoked", "file", path, "damaged", damaged)
	}
	return nil
}
