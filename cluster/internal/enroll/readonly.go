package enroll

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"kith/cert"
	"kith/internal/atomicfile"
)

// An identity on a read-only disk cannot be created or replaced there, so its substitute is kept beside the state file.
// The names have a hash of the read-only certificate, or of nothing: when the operator provides another one, the
// substitute is no longer found.

// Substitute returns the files that stand in for those of f. It reports false if there is no other place for them.
func (f Files) Substitute() (Files, bool) {
	if f.State == "" || f.Cert == "" || filepath.Dir(f.State) == filepath.Dir(f.Key) {
		return f, false
	}
	if info, err := os.Stat(f.Cert); err == nil && !info.Mode().IsRegular() {
		return f, false
	}
	original, err := os.ReadFile(f.Cert)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return f, false
	}
	base := fmt.Sprintf("%s.%.*x", f.State, substituteDigits/2, sha256.Sum256(original))
	return f.movedTo(base, f.State, f.Extended), true
}

// substituteDigits is the length of the hash in the names of a substitute.
const substituteDigits = 8

// movedTo returns files whose names begin with base. They share the file CA with f for as long as it suffices.
func (f Files) movedTo(base, state, extended string) Files {
	s := Files{
		State: state, substituteCA: base + ".ca.pem",
		Files: &cert.Files{CA: f.CA, Cert: base + ".crt", Key: base + ".key", CRL: f.CRL, Extended: extended, Logger: f.Logger},
	}
	s.AcceptMissingEKU = f.AcceptMissingEKU
	if exists(s.substituteCA) {
		s.CA = s.substituteCA
	}
	return s
}

// InUse returns the substitute of f if it has a certificate, and otherwise f.
func (f Files) InUse() Files {
	if s, ok := f.Substitute(); ok && exists(s.Cert) {
		return s
	}
	return f
}

// Writable returns the files for a first identity: f, or else its substitute. That begins with the key of f, if there
// is one, because it may be revoked.
func (f Files) Writable() (Files, error) {
	if !exists(f.CA) && probe(f.CA) == nil { // processes that join at the same time also share it
		f.substituteCA = ""
	}
	err := probe(f.Key, f.Cert, cmp.Or(f.substituteCA, f.CA))
	s, ok := f.Substitute()
	if err == nil || !ok {
		return f, err
	}
	if err := probe(s.Cert); err != nil {
		return f, err
	}
	if !exists(f.Key) || exists(s.Key) {
		return s, nil
	}
	key, err := os.ReadFile(f.Key)
	if err != nil {
		return f, err
	}
	return s, atomicfile.Write(s.Key, key, 0o600)
}

// probe returns an error unless the missing ones of the files can be created.
func probe(paths ...string) error {
	for _, path := range paths {
		if exists(path) {
			continue
		}
		dir := filepath.Dir(path)
		if err := atomicfile.MkdirForKeys(dir, 0o700); err != nil {
			return err
		}
		file, err := os.CreateTemp(dir, ".probe")
		if err != nil {
			return err
		}
		if err := errors.Join(file.Close(), os.Remove(file.Name())); err != nil {
			return err
		}
	}
	return nil
}
