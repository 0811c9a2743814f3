package enroll

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"kith/cert"
	"kith/cluster/internal/invite"
	"kith/internal/atomicfile"
	"kith/internal/secret"
)

// Files are those of the machine that joins. Each step below is atomic, and after a crash at any of them the
// same steps complete the join with the same key, which a signer answers with the same certificate:
//
//	first identity               replacing an expired one
//	create Key                   create Key.new
//	        ask for the certificate, write CA
//	                             remove Cert, then State and Extended
//	                             rename Key.new to Key
//	        write Cert
//
// So a machine that has Cert has a complete identity.
type Files struct {
	*cert.Files
	State string // may be empty
}

func (f Files) nextKey() string { return f.Key + ".new" }

// An Identity is the certificate that a machine has.
type Identity struct {
	*cert.Snapshot
	// Expired is the error of cert.Files.Load if the only problem is that the certificate has expired.
	Expired error
}

// Identity returns nil if there is no certificate, and a *cert.LoadError for other problems than its expiry.
func (f Files) Identity() (*Identity, error) {
	now, err := f.Load()
	if err == nil {
		return &Identity{Snapshot: now}, nil
	}
	isPath := func(path string) bool { return path != "" && !secret.IsKey(path) }
	if _, errStat := os.Lstat(f.Cert); errors.Is(errStat, fs.ErrNotExist) && isPath(f.CA) && isPath(f.Cert) && isPath(f.Key) {
		return nil, nil
	}
	failed, ok := errors.AsType[*cert.LoadError](err)
	if !ok || slices.ContainsFunc(failed.Problems, func(p *cert.FileError) bool { return cert.ReasonOf(p) != cert.Expired && p.File != f.CA }) {
		return nil, err
	}
	old, errParse := f.parse()
	expired := func(c *x509.Certificate) bool { return time.Now().After(c.NotAfter) }
	if errParse != nil || !expired(old.Leaf) || len(old.Issuers()) == 0 || expired(old.Issuers()[len(old.Issuers())-1]) {
		return nil, err // an expired CA stays expired
	}
	return &Identity{old, err}, nil
}

// parse loads the files without verifying the certificate. A renewed one in Extended replaces that in Cert.
func (f Files) parse() (*cert.Snapshot, error) {
	ca, errCA := os.ReadFile(f.CA)
	own, errCert := os.ReadFile(f.Cert)
	key, errKey := os.ReadFile(f.Key)
	chain, errChain := cert.DecodeCerts(own)
	if err := errors.Join(errCA, errCert, errKey, errChain); err != nil {
		return nil, err
	}
	for _, c := range f.extended() {
		if bytes.Equal(c.RawSubjectPublicKeyInfo, chain[0].RawSubjectPublicKeyInfo) && c.NotAfter.After(chain[0].NotAfter) {
			chain[0] = c
		}
	}
	return cert.Material{CA: ca, Cert: cert.EncodeCerts(chain...), Key: key}.Parse()
}

// extended returns nothing for a missing or damaged file, as cert.Files does.
func (f Files) extended() []*x509.Certificate {
	data, _ := os.ReadFile(f.Extended)
	certs, _ := cert.DecodeCerts(data)
	return certs
}

// Extend keeps the certificate with which a machine returns. cert.Files uses it from Extended if it extends
// that in Cert, and moves it there if it can.
func (f Files) Extend(g *invite.Grant) error {
	cas := slices.DeleteFunc(f.extended(), func(c *x509.Certificate) bool { return !c.IsCA })
	return write(f.Extended, cert.EncodeCerts(union(g.Chain, g.CAs, cas)...))
}

func union(lists ...[]*x509.Certificate) (all []*x509.Certificate) {
	for _, c := range slices.Concat(lists...) {
		if !slices.ContainsFunc(all, c.Equal) {
			all = append(all, c)
		}
	}
	return all
}

// CAs returns the certificates in the file CA, or nil if there is no such file.
func (f Files) CAs() ([]*x509.Certificate, error) {
	if _, err := os.Lstat(f.CA); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	trust, err := (&cert.Files{CA: f.CA}).LoadTrust()
	if err != nil {
		return nil, err
	}
	return trust.Authorities(), nil
}

// NewKey returns the key for which to request a certificate, after it is on the disk. That is the key of an
// unfinished join, if there is one.
func (f Files) NewKey(replace bool) (ed25519.PrivateKey, error) {
	if paths := unique([]string{filepath.Clean(f.CA), filepath.Clean(f.Cert), filepath.Clean(f.Key)}); len(paths) < 3 {
		return nil, errors.New("the CA, the certificate and the key need three different files")
	}
	for _, file := range []string{f.Key, f.Cert, f.CA} { // before the invitation is used up
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			return nil, err
		}
	}
	path := f.Key
	if _, err := os.Lstat(f.nextKey()); replace || err == nil {
		path = f.nextKey()
	}
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		if err := createKey(path); err != nil {
			return nil, fmt.Errorf("write %s: %w", path, err)
		}
	}
	return readKey(path)
}

func createKey(path string) error {
	key, err := cert.GenerateKey(cert.Ed25519)
	if err != nil {
		return err
	}
	data, err := cert.EncodeKey(key)
	if err != nil {
		return err
	}
	if err := atomicfile.Create(path, data, 0o600); !errors.Is(err, fs.ErrExist) { // else another process was faster
		return err
	}
	return nil
}

func readKey(path string) (ed25519.PrivateKey, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	key, err := cert.DecodeKey(data)
	if ed, ok := key.(ed25519.PrivateKey); ok {
		return ed, nil
	}
	if err == nil {
		err = errors.New("an invitation needs an ed25519 key; move this file away to get a new one")
	}
	return nil, &cert.LoadError{Problems: []*cert.FileError{{File: path, Err: err}}}
}

// Install writes the certificates for the key from NewKey. known are the result of CAs: that file is left
// alone if it suffices, because it may be read-only.
func (f Files) Install(g *invite.Grant, known []*x509.Certificate) error {
	if trust, err := cert.NewTrust(known, nil); err != nil || trust.Verify(g.Chain, time.Now()) != nil {
		if err := write(f.CA, cert.EncodeCerts(union(g.CAs, known)...)); err != nil {
			return err
		}
	}
	if _, err := os.Lstat(f.nextKey()); err == nil {
		for _, path := range []string{f.Cert, f.State, f.Extended} {
			if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
		if err := os.Rename(f.nextKey(), f.Key); err != nil {
			return err
		}
	}
	return write(f.Cert, cert.EncodeCerts(g.Chain...))
}

func write(path string, data []byte) error {
	if err := atomicfile.Write(path, data, 0o644); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}
