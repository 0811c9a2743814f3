package pki

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"kith/cert"
	"kith/internal/atomicfile"
	"kith/internal/fallback"
)

// An Enroller appends revisions and certificates to a journal before it answers: to issued.pem, or to a fallback file
// beside the state file if the directory of the CA is read-only, as in a package or a container.
//
// The use of a single-use invitation goes to the journal that has its revision. So one write records it, and if
// the file is lost, the invitation is lost with its use.

// lockWait is how long a signer waits for a command that writes to the directory of the CA. Such a command
// takes milliseconds, and Close waits too.
const lockWait = 3 * time.Second

// lock excludes other processes from issued.pem. The caller has the turn, and calls unlock.
func (e *Enroller) lock() (unlock func(), err error) {
	unlock, e.readOnly = atomicfile.LockDir(filepath.Dir(e.Issued.Source), lockWait)
	switch {
	case e.readOnly == nil:
		return unlock, nil
	case fallback.IsDenied(e.readOnly):
		return func() {}, nil
	}
	return nil, e.readOnly
}

// collect reads what others have issued. The caller has the turn.
func (e *Enroller) collect(ca *cert.CA) error {
	if err := e.Issued.collect(ca); err != nil {
		return err
	}
	if id := identify(ca.Cert); id != e.fallbackRead && e.FallbackJournal != "" {
		if err := e.Issued.addFile(e.FallbackJournal, true); err != nil {
			return err
		}
		e.fallbackRead = id
	}
	return nil
}

// record appends a certificate to the given journal, or if that is empty to the first that can be written.
// The caller has the lock.
func (e *Enroller) record(c *x509.Certificate, journal string) (err error) {
	s, data := e.Issued, cert.EncodeCerts(c)
	if journal == "" || journal == s.Source {
		if err = e.readOnly; err == nil {
			err = appendTo(s.Source, data)
		}
		if err == nil && s.stamp != nil { // saves parsing the whole file after each certificate
			s.stamp, _ = os.Stat(s.Source) // without a stamp, it is read again
		}
	}
	if e.FallbackJournal != "" && (journal == e.FallbackJournal || (journal == "" && fallback.IsDenied(err))) {
		err = fallback.Advise(appendTo(e.FallbackJournal, data))
	}
	if err != nil {
		return err
	}
	s.Add(c)
	s.exchange.changed()
	return nil
}

func appendTo(path string, data []byte) error {
	if err := atomicfile.Append(path, data, 0o644); err != nil {
		return &fs.PathError{Op: "write", Path: path, Err: err}
	}
	return nil
}

// journalsOf returns the journal of each invitation that has a revision in one.
func (e *Enroller) journalsOf() (map[string]string, error) {
	journals := make(map[string]string)
	for _, path := range []string{e.Issued.Source, e.FallbackJournal} {
		found, err := searchFile(path, revisionScheme)
		if err != nil {
			return nil, err
		}
		for _, c := range found {
			if parseTerms(c) != nil && journals[c.Subject.SerialNumber] == "" {
				journals[c.Subject.SerialNumber] = path
			}
		}
	}
	return journals, nil
}

// searchFile returns the certificates that contain a text. It parses no others, of which there can be 100,000. The
// file may be missing.
func searchFile(path, text string) (found []*x509.Certificate, err error) {
	data, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for b, rest := pem.Decode(data); b != nil; b, rest = pem.Decode(rest) {
		if !bytes.Contains(b.Bytes, []byte(text)) {
			continue
		}
		if c, err := x509.ParseCertificate(b.Bytes); err == nil {
			found = append(found, c)
		}
	}
	return found, nil
}

// prune removes from the files what the registry has forgotten. The caller has the lock.
func (e *Enroller) prune(now time.Time) error {
	paths := []string{e.Issued.Path, e.FallbackJournal}
	if e.readOnly == nil {
		paths = append(paths, e.Issued.Source)
	}
	var errs []error
	for _, path := range paths {
		if err := e.pruneFile(path, now); err != nil && !errors.Is(err, fs.ErrNotExist) && !fallback.IsDenied(err) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

func (e *Enroller) pruneFile(path string, now time.Time) error {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() { // "" is the working directory
		return err
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	kept := pruned(data, func(c *x509.Certificate) (*issuedCert, bool) {
		e.Issued.mu.Lock()
		defer e.Issued.mu.Unlock()
		return e.Issued.registry.outdated(c, now)
	})
	if bytes.Equal(kept, data) {
		return nil
	}
	if err := atomicfile.Rewrite(path, kept); err != nil {
		return &fs.PathError{Op: "write", Path: path, Err: err}
	}
	return nil
}

// pruned returns a file without the certificates that are due to be forgotten. Those of members that have
// been extended since are replaced by the latest one. Everything else stays, even if it is damaged.
func pruned(data []byte, outdated func(*x509.Certificate) (*issuedCert, bool)) (kept []byte) {
	written := make(map[*issuedCert]bool)
	for piece := range bytes.SplitAfterSeq(data, []byte("-----END CERTIFICATE-----\n")) {
		start := max(bytes.LastIndex(piece, []byte("-----BEGIN ")), 0)
		var r *issuedCert
		drop := false
		if c := parseBlock(piece[start:]); c != nil {
			r, drop = outdated(c)
		}
		if !drop {
			kept = append(kept, piece...)
			continue
		}
		kept = append(kept, piece[:start]...)
		if r != nil && !written[r] {
			written[r] = true
			kept = append(kept, cert.EncodeCerts(r.parse())...)
		}
	}
	return kept
}

// parseBlock returns the certificate in a PEM block, or nil.
func parseBlock(text []byte) *x509.Certificate {
	b, _ := pem.Decode(text)
	if b == nil {
		return nil
	}
	c, _ := x509.ParseCertificate(b.Bytes)
	return c
}
