package enroll

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"

	"kith/cert"
)

// An identity on a read-only disk cannot be replaced there, so its substitute is kept beside the state file. The names
// have a hash of the read-only certificate: when the operator provides another one, the substitute is no longer found.

// Substitute returns the files that stand in for those of f. It reports false if there is no other place for them.
func (f Files) Substitute() (Files, bool) {
	if f.State == "" || filepath.Dir(f.State) == filepath.Dir(f.Key) {
		return f, false
	}
	if info, err := os.Stat(f.Cert); err != nil || !info.Mode().IsRegular() {
		return f, false
	}
	original, err := os.ReadFile(f.Cert)
	if err != nil {
		return f, false
	}
	base := fmt.Sprintf("%s.%.4x", f.State, sha256.Sum256(original))
	s := Files{State: f.State, substituteCA: base + ".ca.pem"}
	s.Files = &cert.Files{CA: f.CA, Cert: base + ".crt", Key: base + ".key", CRL: f.CRL, Extended: f.Extended, Logger: f.Logger}
	if exists(s.substituteCA) {
		s.CA = s.substituteCA
	}
	return s, true
}

// InUse returns the substitute of f if it has a certificate, and otherwise f.
func (f Files) InUse() Files {
	if s, ok := f.Substitute(); ok && exists(s.Cert) {
		return s
	}
	return f
}
