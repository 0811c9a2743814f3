package pki

import (
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"kith/cert"
	"kith/internal/smallsort"
	"kith/internal/textfile"
	"kith/node"
)

// A Signer renews the certificates of members with the key of the authority.
type Signer struct {
	ca    *cert.CA
	files cert.Source
	log   *slog.Logger

	mu     sync.Mutex // protects recent; never held while waiting
	recent map[[sha256.Size]byte]signature
}

// A signature is the answer to a request, which is repeated if the member has not received it.
type signature struct {
	next *x509.Certificate
	at   time.Time
}

const (
	// recentTime is how long the answer to a request is repeated, and maxRecent the most certificates
	// that are signed in that time.
	recentTime = time.Minute
	maxRecent  = 600
)

// errBusy means that the limit of renewals is reached.
var errBusy = fmt.Errorf("%d certificates have been renewed in the last minute; try again later", maxRecent)

// NewSigner reads the key of the CA and the file with its passphrase, if there is one. It returns nil if
// keyFile is empty.
func NewSigner(files cert.Source, keyFile, passphraseFile string, log *slog.Logger) (*Signer, error) {
	if keyFile == "" {
		return nil, nil
	}
	ca, err := loadCA(files.Current(), keyFile, passphraseFile)
	if err != nil {
		return nil, fmt.Errorf("cluster: start: %w", err)
	}
	return &Signer{ca: ca, files: files, log: log, recent: make(map[[sha256.Size]byte]signature)}, nil
}

// loadCA reads a key and, unless its path is empty, the file with the passphrase in the first line. The error
// is a *cert.LoadError.
func loadCA(now *cert.Snapshot, keyFile, passphraseFile string) (*cert.CA, error) {
	key, err := os.ReadFile(keyFile)
	if err != nil {
		return nil, loadError(keyFile, err)
	}
	passphrase := ""
	if passphraseFile != "" {
		text, err := os.ReadFile(passphraseFile)
		if err != nil {
			return nil, loadError(passphraseFile, err)
		}
		if passphrase = textfile.FirstLine(text); passphrase == "" {
			return nil, loadError(passphraseFile, errors.New("the first line is empty"))
		}
	}
	chain, _, err := cert.ParseChain(now.Chain())
	if err != nil {
		return nil, err
	}
	// Of several certificates for the key, the one that ends last.
	authorities := slices.Concat(now.Trust.Authorities(), chain[1:])
	smallsort.Stable(authorities, func(a, b *x509.Certificate) int { return b.NotAfter.Compare(a.NotAfter) })
	ca, err := cert.ParseEncryptedCA(cert.EncodeCerts(authorities...), key, passphrase)
	if errors.Is(err, cert.ErrEncrypted) {
		err = fmt.Errorf("%w; the key ca_passphrase_file of a configuration, or Node.CAPassphrase, names a file with its passphrase", cert.ErrEncrypted)
	}
	if err != nil {
		return nil, loadError(keyFile, err)
	}
	return ca, nil
}

func loadError(file string, err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		err = e.Err // the path is in the error already
	}
	return &cert.LoadError{Problems: []*cert.FileError{{File: file, Err: err}}}
}

// renew returns a new certificate for the member with the given id. The error may be sent to it.
func (s *Signer) renew(id node.ID, der []byte, now time.Time) (*x509.Certificate, error) {
	old, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, errors.New("malformed certificate")
	}
	if err := cert.CheckID(old, id); err != nil {
		return nil, err
	}
	if problems := s.files.Current().Trust.Problems([]*x509.Certificate{old, s.ca.Cert}, now); len(problems) > 0 {
		return nil, problems[0]
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.recent, func(_ [sha256.Size]byte, r signature) bool { return now.Sub(r.at) > recentTime })
	request := sha256.Sum256(der)
	if r, ok := s.recent[request]; ok {
		return r.next, nil
	}
	if len(s.recent) >= maxRecent {
		return nil, errBusy
	}
	next, err := s.ca.Extend(old, now)
	if err != nil {
		return nil, err
	}
	s.recent[request] = signature{next, now}
	s.log.Info("certificate of a member renewed", "peer", id.Short(), "name", cert.Name(next), "until", next.NotAfter)
	return next, nil
}
