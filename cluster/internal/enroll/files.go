package enroll

import (
	"cmp"
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"kith/cert"
	"kith/cluster/internal/invite"
	"kith/cluster/internal/statefile"
	"kith/internal/atomicfile"
	"kith/internal/fallback"
	"kith/internal/wallclock"
	"kith/node"
)

// Files are those of the machine that joins. Each step below is atomic, and after a crash at any of them the
// same steps complete the join with the same key, which a signer answers with the same certificate:
//
//	first identity               replacing one
//	create Key                   create Key.new
//	        ask for the certificate, write CA
//	                             rename Cert and Key to *.old
//	                             rename Key.new to Key
//	        hand State over, write Cert
//
// So a machine that has Cert has a complete identity.
type Files struct {
	*cert.Files
	State string // may be empty

	substituteCA string // where to write instead of CA; see Substitute
}

func (f Files) nextKey() string { return f.Key + ".new" }

func (f Files) receivedLists() string { return f.State + ".crl" }

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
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
	return fallback.Advise(write(f.Extended, cert.EncodeCerts(union(g.Chain, g.CAs, cas)...)))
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
func (f Files) NewKey() (ed25519.PrivateKey, error) {
	if paths := unique([]string{filepath.Clean(f.CA), filepath.Clean(f.Cert), filepath.Clean(f.Key)}); len(paths) < 3 {
		return nil, errors.New("the CA, the certificate and the key need three different files")
	}
	if err := atomicfile.MkdirForKeys(filepath.Dir(f.Key), 0o700); err != nil {
		return nil, err
	}
	path := f.pendingKey()
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		if err := createKey(path); err != nil {
			return nil, fmt.Errorf("write %s: %w", path, err)
		}
	}
	return readKey(path)
}

func (f Files) pendingKey() string {
	if exists(f.Cert) || exists(f.nextKey()) {
		return f.nextKey()
	}
	return f.Key
}

// HasNextKey reports whether a replacement has been begun.
func (f Files) HasNextKey() bool { return exists(f.nextKey()) }

// RemoveNextKey undoes NewKey for a machine that keeps its identity.
func (f Files) RemoveNextKey() error {
	if !f.HasNextKey() {
		return nil
	}
	return os.Remove(f.nextKey())
}

// DiscardKey makes NewKey return another key.
func (f Files) DiscardKey() error { return setAside(f.pendingKey()) }

// Discard sets the identity aside, so that the next join is a first one.
func (f Files) Discard() error { return setAside(f.Cert, f.Key, f.nextKey()) }

// setAside renames those of the files that exist. Only the latest are kept, because a machine may join every day.
func setAside(paths ...string) error {
	for _, path := range paths {
		if !exists(path) {
			continue
		}
		if err := atomicfile.Rename(path, path+".old"); err != nil {
			return err
		}
	}
	return nil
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

// Install writes the certificates for the key from NewKey, whose id is self. known are the result of CAs.
func (f Files) Install(g *invite.Grant, self node.ID, known []*x509.Certificate) error {
	if err := f.installCAs(g, known); err != nil {
		return err
	}
	if exists(f.nextKey()) {
		if err := setAside(f.Cert, f.Key); err != nil {
			return err
		}
		if err := atomicfile.Rename(f.nextKey(), f.Key); err != nil {
			return err
		}
	}
	if err := f.handOver(self); err != nil {
		return err
	}
	return write(f.Cert, cert.EncodeCerts(g.Chain...))
}

// installCAs does not write a file that suffices, because it may be read-only. A machine that replaces its identity
// stops trusting the CAs that the cluster has given up.
func (f Files) installCAs(g *invite.Grant, known []*x509.Certificate) error {
	at := wallclock.Now()
	if CheckClock(g) != nil { // a wrong clock is no reason to replace the file
		at = g.Chain[0].NotBefore
	}
	trust, err := cert.NewTrust(known, nil)
	suffices := err == nil && trust.WithMissingEKU(f.AcceptMissingEKU).Verify(g.Chain, at) == nil
	if suffices && !f.hasFormerCA(g) {
		return nil
	}
	path := cmp.Or(f.substituteCA, f.CA)
	if known == nil || (!exists(f.nextKey()) && f.substituteCA == "") {
		return write(path, cert.EncodeCerts(union(g.CAs, known)...))
	}
	if err := write(path+".old", cert.EncodeCerts(known...)); err != nil {
		return err
	}
	if err := setAside(f.receivedLists()); err != nil {
		return err
	}
	return write(path, cert.EncodeCerts(g.CAs...))
}

// hasFormerCA reports whether the file CA has the issuer of the old certificate, although the cluster does not.
func (f Files) hasFormerCA(g *invite.Grant) bool {
	old, err := f.parse()
	if err != nil {
		return false
	}
	issuers := old.Issuers()
	isRoot := func(ca *x509.Certificate) bool {
		return invite.FingerprintOf(ca) == invite.FingerprintOf(issuers[len(issuers)-1])
	}
	return len(issuers) > 0 && !slices.ContainsFunc(g.CAs, isRoot)
}

// handOver gives the state file of an earlier identity to the new one, because its members may be the only ones whose
// addresses still work.
func (f Files) handOver(self node.ID) error {
	old := statefile.Peek(f.State)
	if old.Node.IsZero() || old.Node == self {
		return nil
	}
	if err := setAside(f.Extended); err != nil {
		return err
	}
	next := statefile.State{Node: self, Generation: old.Generation, Peers: old.Peers, Seeds: old.Seeds, CAs: old.CAs, HasLists: old.HasLists}
	return statefile.Write(f.State, &next)
}

func write(path string, data []byte) error {
	if err := atomicfile.Write(path, data, 0o644); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}
