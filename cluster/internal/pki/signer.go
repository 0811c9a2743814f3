package pki

import (
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	"kith/cert"
	"kith/node"
)

// A Signer renews the certificates of members with the key of the CA.
type Signer struct {
	caKey
	// Renewed receives each new certificate, and unverified ones of departed members. It may be nil, and is set
	// before the first session.
	Renewed func(*x509.Certificate)

	signing sync.Mutex // protects recent; never held while waiting
	recent  signatures
}

// NewSigner reads the key of the CA and the file with its passphrase, if there is one. It returns nil if
// keyFile is empty. The caller runs Watch.
func NewSigner(certs cert.Source, keyFile, passphraseFile string, log *slog.Logger) (*Signer, error) {
	if keyFile == "" {
		return nil, nil
	}
	s := &Signer{certs: certs, file: keyFile, passphraseFile: passphraseFile, log: log, recent: make(signatures)}
	if err := s.Reload(); err != nil {
		return nil, fmt.Errorf("cluster: start: %w", err)
	}
	return s, nil
}

// renew returns a new certificate for the member with the given id, followed by the current certificates
// of its CAs. The error may be sent to the member.
func (s *Signer) renew(id node.ID, der []byte, now time.Time) ([]*x509.Certificate, error) {
	old, cas, err := checkRequest(s.certs.Current(), id, der, now)
	if err != nil {
		return nil, err
	}
	ca := s.CA()
	s.signing.Lock()
	next, isNew, err := s.recent.extend(ca.Extend, old, now)
	s.signing.Unlock()
	if err != nil {
		return nil, err
	}
	if isNew {
		s.log.Info("certificate of a member renewed", "peer", id.Short(), "name", cert.Name(next), "until", next.NotAfter)
		if s.Renewed != nil {
			s.Renewed(next)
		}
	}
	return chainOf(next, cas), nil
}

func chainOf(leaf *x509.Certificate, cas []*x509.Certificate) []*x509.Certificate {
	return append([]*x509.Certificate{leaf}, cas...)
}

// checkRequest returns the certificate of a request if it is the valid one of the member with that id,
// and the latest certificates of its CAs, from its issuer up to the root.
func checkRequest(s *cert.Snapshot, id node.ID, der []byte, now time.Time) (old *x509.Certificate, cas []*x509.Certificate, err error) {
	if old, err = x509.ParseCertificate(der); err != nil {
		return nil, nil, errors.New("malformed certificate")
	}
	if err := cert.CheckID(old, id); err != nil {
		return nil, nil, err
	}
	cas = s.Trust.Issuers(chainOf(old, latestFirst(s, now)))
	if problems := s.Trust.Problems(chainOf(old, cas[:max(len(cas)-1, 0)]), now); len(problems) > 0 {
		return nil, nil, problems[0]
	}
	_, latest := currentCAs(s, now) // the node may trust a root and its extension
	for i, c := range cas {
		cas[i] = cmp.Or(latest[identify(c)], c)
	}
	return old, cas, nil
}

// signatures are the recent answers by the hash of the request. One is repeated if the member has not
// received it.
type signatures map[[sha256.Size]byte]signature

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

// An extender is cert.CA.Extend or Revive.
type extender = func(old *x509.Certificate, now time.Time) (*x509.Certificate, error)

// extend returns the extension of a certificate, and reports whether it has signed it just now.
func (recent signatures) extend(sign extender, old *x509.Certificate, now time.Time) (next *x509.Certificate, isNew bool, err error) {
	maps.DeleteFunc(recent, func(_ [sha256.Size]byte, r signature) bool { return now.Sub(r.at) > recentTime })
	request := sha256.Sum256(old.Raw)
	if r, ok := recent[request]; ok {
		return r.next, false, nil
	}
	if len(recent) >= maxRecent {
		return nil, false, errBusy
	}
	if next, err = sign(old, now); err != nil {
		return nil, false, err
	}
	recent[request] = signature{next, now}
	return next, true, nil
}
