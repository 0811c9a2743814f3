package certhint

import (
	"errors"
	"io/fs"
	"path/filepath"
	"time"

	"kith/cert"
)

// CA returns the hint if the CA in a directory is missing or has expired, otherwise "".
func CA(dir cert.Dir) string {
	flags := " --dir " + quote(dir.Path)
	switch ca, err := dir.CA(); {
	case !exists(dir.CAPath()) && !exists(dir.CAKeyPath()):
		return "name the directory of the CA with --dir; if there is none yet, kith certs ca" + flags + " creates one"
	case !exists(dir.CAKeyPath()):
		return "run this command on the machine that has ca.key"
	case !exists(dir.CAPath()):
		return "copy ca.pem from any member to " + dir.CAPath()
	case err == nil && time.Now().After(ca.Cert.NotAfter) && isRoot(ca.Cert):
		return "kith certs renew ca" + flags + " extends the CA"
	}
	return ""
}

// CreateCA returns the hint for an error of dir.CreateCA, or "". It does not offer --replace as a command,
// because that destroys the key of the CA.
func CreateCA(err error, dir cert.Dir) string {
	switch {
	case !errors.Is(err, fs.ErrExist):
		return ""
	case exists(dir.CAPath()) && exists(dir.CAKeyPath()):
		return "the directory has a CA already, and kith certs node NAME --dir " + quote(dir.Path) +
			" uses it; a second CA needs another --dir, because --replace would destroy this one"
	}
	return "the directory has files of another CA; a new one needs another --dir"
}

// Issue returns the hint for an error of dir.Issue, or "".
func Issue(err error, dir cert.Dir, name string) string {
	switch {
	case !errors.Is(err, fs.ErrExist):
		return CA(dir)
	case exists(dir.CertPath(name)):
		return "kith certs renew " + quote(name) + " --dir " + quote(dir.Path) + " keeps the key; --replace creates a new one, and thus a new id"
	}
	return "copy the certificate of this key to " + dir.CertPath(name) + ", or choose another name; --replace would destroy the key"
}

// Revoke returns the hint for an error of dir.Revoke, or "".
func Revoke(err error, dir cert.Dir) string {
	if !exists(dir.CAPath()) && !exists(dir.CAKeyPath()) { // a new CA could revoke nothing
		return "run this command on a signer, with sudo if that is the system service, or name the directory of the CA with --dir"
	}
	issued := filepath.Join(dir.Path, "issued.pem")
	if hint := CA(dir); hint != "" || !errors.Is(err, fs.ErrNotExist) || !exists(issued) {
		return hint
	}
	return "kith certs inspect " + quote(issued) + " shows the names of all certificates that were issued here"
}
