package invite

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"kith/cert"
	"kith/internal/cursor"
	"kith/internal/joinrules"
	"kith/internal/timetext"
	"kith/node"
)

const (
	kindJoin   = 1
	kindReturn = 2

	// forRequest and forReply precede what is signed, so that a signature has no other use.
	forRequest = "kith-join/1 request\x00"
	forReply   = "kith-join/1 reply\x00"
)

// A Request asks for a certificate, with an invitation or with an expired certificate:
//
//	1 · invitation key 32 · node key 32 · length 1 · name · length 1 · signer · two signatures, 64 each
//	2 · length 2 · certificates · signature
type Request struct {
	// Node is the id of the machine, which has proved that it has the key. With an invitation it is an
	// ed25519 public key.
	Node node.ID
	// Invitation is the key of an invitation whose secret the machine has. It is zero if Expired is set.
	Invitation Key
	// Name is the name that the machine requests, for which joinrules.ValidName is true, or empty.
	Name string
	// Signer is Token.Signer. It only decides which signer is asked first.
	Signer string
	// Expired is the certificate of a machine that returns, followed by its intermediates, or nil.
	Expired []*x509.Certificate
}

// An Issuer decides the requests that reach a signer. It is called concurrently.
type Issuer interface {
	// Issue returns a certificate for r.Node that is valid now, after it has stored whatever must survive a
	// crash. An error that is not a *Refusal is logged, and the machine tries again.
	Issue(r *Request, now time.Time) (*x509.Certificate, error)
}

// Request returns the request of the machine with the given key. The name is empty or valid.
func (t *Token) Request(key ed25519.PrivateKey, name string) []byte {
	invitation := t.key()
	b := append([]byte{kindJoin}, invitation.Public().(ed25519.PublicKey)...)
	b = appendText(appendText(append(b, key.Public().(ed25519.PublicKey)...), name), t.Signer)
	signed := append([]byte(forRequest), b...)
	return append(append(b, ed25519.Sign(invitation, signed)...), ed25519.Sign(key, signed)...)
}

// ReturnRequest returns the request of a machine whose certificate has expired.
func ReturnRequest(own *cert.Snapshot) ([]byte, error) {
	chain := own.Chain()
	if room := joinrules.MaxRequest - 3 - cert.MaxSignature; len(chain) > room {
		return nil, fmt.Errorf("the certificates have %d bytes, and a request has room for %d", len(chain), room)
	}
	b := appendBlock([]byte{kindReturn}, chain)
	signature, err := own.Sign(append([]byte(forRequest), b...))
	return append(b, signature...), err
}

var errRequest = errors.New("malformed request")

// OpenRequest parses a request and verifies its signatures. It also verifies that an expired certificate has
// no other problem for a member with the given Trust. A nil Refusal means success.
func OpenRequest(b []byte, trust *cert.Trust, now time.Time) (*Request, *Refusal) {
	r, err := parseRequest(b)
	if err != nil {
		return nil, Refuse(Invalid, "", "the request is invalid: %s", cert.Describe(err))
	}
	if r.Expired == nil {
		return r, nil
	}
	leaf := r.Expired[0]
	for _, p := range trust.Problems(r.Expired, now) {
		switch p.Reason {
		case cert.Expired:
		case cert.Revoked:
			return nil, Refuse(Revoked, p.Name, "%s", p.Text)
		default:
			return nil, Refuse(NotRenewed, p.Name, "%s", p.Text)
		}
	}
	if !now.After(leaf.NotAfter) {
		return nil, Refuse(Clock, cert.Name(leaf), "the certificate is valid until %s, and the clock of the cluster says %s", timetext.Date(leaf.NotAfter), timetext.Date(now))
	}
	return r, nil
}

func parseRequest(b []byte) (*Request, error) {
	if len(b) > joinrules.MaxRequest {
		return nil, errRequest
	}
	c := cursor.New(b)
	signed := func() []byte { return append([]byte(forRequest), b[:c.Offset()]...) }
	switch kind := c.Uint8(); kind {
	case kindJoin:
		r := &Request{Invitation: Key(c.Fixed(32)), Node: node.ID(c.Fixed(32)), Name: string(c.Bytes8()), Signer: string(c.Bytes8())}
		if c.Failed() || c.Len() != 2*ed25519.SignatureSize || r.Name != "" && !joinrules.ValidName(r.Name) || r.Node.IsZero() {
			return nil, errRequest
		}
		if !ed25519.Verify(r.Invitation[:], signed(), c.Rest()[:ed25519.SignatureSize]) || !ed25519.Verify(r.Node[:], signed(), c.Rest()[ed25519.SignatureSize:]) {
			return nil, cert.ErrSignature
		}
		return r, nil
	case kindReturn:
		chain, id, err := cert.ParseChain(bytes.Clone(c.Bytes16()))
		if err != nil {
			return nil, errRequest
		}
		return &Request{Node: id, Expired: chain}, cert.VerifySignature(chain[0].PublicKey, signed(), c.Rest())
	default:
		return nil, fmt.Errorf("unknown kind %d", kind)
	}
}
