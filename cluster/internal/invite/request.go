package invite

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"

	"kith/cert"
	"kith/internal/cursor"
	"kith/internal/joinrules"
	"kith/internal/timetext"
	"kith/node"
)

const (
	kindJoin       = 1
	kindReturn     = 2
	kindProof      = 3
	kindFinalProof = 4
	kindDisplaced  = 5

	// forRequest and forReply precede what is signed, so that a signature has no other use.
	forRequest = "kith-join/1 request\x00"
	forReply   = "kith-join/1 reply\x00"
)

// A Request asks for a certificate, with an invitation or with an expired certificate:
//
//	1 · invitation key 32 · node key 32 · length 1 · name · length 1 · signer · two signatures, 64 each
//	2 · length 2 · certificates · signature
//
// Kind 3 is like kind 2, and asks for the proof of a revocation instead. Kind 4 is like kind 3, but a hold does not count.
// Kind 5 asks for the proof that a rejoin was the only cause.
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
	// WantsProof means that Expired is revoked, whatever its dates, and that the reply is that of SealProof.
	WantsProof bool
	// ClaimsDisplaced means that the proof also needs Issuer.ConfirmDisplaced.
	ClaimsDisplaced bool
	// Automatic means that no person has asked for this join. Previous is then the serial number of the certificate
	// that the machine replaces, or nil.
	Automatic bool
	Previous  *big.Int
	// Rejoins means that Name is the name of Previous, and that the machine would accept another.
	Rejoins bool
	// Earlier is the id of an invitation in hexadecimal if this is a SuccessorRequest, and otherwise empty.
	Earlier string
}

// An Issuer decides the requests that reach a signer. It is called concurrently.
type Issuer interface {
	// Issue returns a certificate for r.Node that is valid now, after it has stored whatever must survive a
	// crash. An error that is not a *Refusal is logged, and the machine tries again.
	Issue(r *Request, now time.Time) (*x509.Certificate, error)
	// ConfirmDisplaced returns nil if the holder of a revoked certificate may join under another name, because a copy
	// of its disk has only taken its name. Errors are like those of Issue.
	ConfirmDisplaced(c *x509.Certificate) error
}

// Request returns the request of the machine with the given key. The name is empty or valid.
func (t *Token) Request(key ed25519.PrivateKey, name string) []byte {
	invitation := t.key()
	b := append([]byte{kindJoin}, invitation.Public().(ed25519.PublicKey)...)
	b = appendText(appendText(append(b, key.Public().(ed25519.PublicKey)...), name), t.Signer)
	signed := append([]byte(forRequest), b...)
	return append(append(b, ed25519.Sign(invitation, signed)...), ed25519.Sign(key, signed)...)
}

// automaticMark follows the name of the signer in an automatic request. Both keys sign that field, so no member
// can remove the mark.
const automaticMark = " auto="

// AutomaticRequest is like Request for a join that no person has asked for. previous is the certificate that the machine
// replaces, or nil.
func (t *Token) AutomaticRequest(key ed25519.PrivateKey, name string, previous *x509.Certificate) []byte {
	if previous == nil && name == "" { // no signer could recognize the machine
		return t.Request(key, name)
	}
	return t.markedRequest(key, name, markOf(previous))
}

// formerMark precedes automaticMark. The field of the name stays empty, because a request for a name revokes the
// previous certificate, and so would lock out a machine that starts with it again, as from an overlay root.
const formerMark = " former="

// RejoinRequest is an AutomaticRequest for the name of the previous certificate. The name must be valid.
func (t *Token) RejoinRequest(key ed25519.PrivateKey, name string, previous *x509.Certificate) []byte {
	return t.markedRequest(key, "", formerMark+name+markOf(previous))
}

// earlierMark precedes the id of an invitation, after the name of the signer.
const earlierMark = " earlier="

// SuccessorRequest asks whom an invitation is for, and whether it replaces an earlier one. It requests a name that no
// invitation allows, because it is random and has no hyphen. So every signer answers BadName with the name or the pattern.
// If the answer is no, it also calls MarkNoReplacement. For an automatic start, it is enough that both are of one fleet.
func (t *Token) SuccessorRequest(earlier ID, automatic bool) []byte {
	public, key, _ := ed25519.GenerateKey(nil) // never fails
	mark := earlierMark + earlier.String()
	if automatic {
		mark = automaticMark + mark
	}
	return t.markedRequest(key, fmt.Sprintf("x%.8x", []byte(public)), mark)
}

func markOf(previous *x509.Certificate) string {
	if previous == nil {
		return automaticMark
	}
	return fmt.Sprintf("%s%.128s", automaticMark, previous.SerialNumber.Text(16)) // RFC 5280 allows 40 digits
}

func (t *Token) markedRequest(key ed25519.PrivateKey, name, mark string) []byte {
	marked := *t
	marked.Signer = t.Signer[:min(len(t.Signer), 255-len(mark))] + mark
	return marked.Request(key, name)
}

// parseMark moves what markedRequest has added from Signer to its fields.
func (r *Request) parseMark() {
	r.Signer, r.Earlier, _ = strings.Cut(r.Signer, earlierMark)
	signer, previous, marked := strings.CutLast(r.Signer, automaticMark)
	if !marked {
		return
	}
	r.Signer, r.Automatic = signer, true
	r.Previous, _ = new(big.Int).SetString(previous, 16) // nil without digits
	if signer, name, _ := strings.Cut(r.Signer, formerMark); r.Name == "" && r.Previous != nil && joinrules.ValidName(name) {
		r.Signer, r.Name, r.Rejoins = signer, name, true
	}
}

// ReturnRequest returns the request of a machine whose certificate has expired.
func ReturnRequest(own *cert.Snapshot) ([]byte, error) { return showCertificate(kindReturn, own) }

func showCertificate(kind byte, own *cert.Snapshot) ([]byte, error) {
	chain := own.Chain()
	if room := joinrules.MaxRequest - 3 - cert.MaxSignature; len(chain) > room {
		return nil, fmt.Errorf("the certificates have %d bytes, and a request has room for %d", len(chain), room)
	}
	b := appendBlock([]byte{kind}, chain)
	signature, err := own.Sign(append([]byte(forRequest), b...))
	return append(b, signature...), err
}

var errRequest = errors.New("malformed request")

// OpenRequest parses a request and verifies its signatures. It also verifies that an expired certificate has
// no other problem for a member with the given Trust, or that one with WantsProof is revoked. A nil
// Refusal means success.
func OpenRequest(b []byte, trust *cert.Trust, now time.Time) (*Request, *Refusal) {
	r, err := parseRequest(b)
	if err != nil {
		return nil, Refuse(Invalid, "", "the request is invalid: %s", cert.Describe(err))
	}
	if r.Expired == nil {
		return r, nil
	}
	leaf := r.Expired[0]
	problems := trust.Problems(r.Expired, now)
	if r.WantsProof {
		if !slices.ContainsFunc(problems, func(p *cert.CheckError) bool { return p.Reason == cert.Revoked }) {
			return nil, Refuse(Unknown, "", "no revocation of the certificate is known")
		}
		if b[0] == kindFinalProof && !RevokedPermanently(problems) {
			return nil, Refuse(Unknown, "", "no permanent revocation of the certificate is known")
		}
		return r, nil
	}
	for _, p := range problems {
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
		if c.Failed() || c.Len() != 2*ed25519.SignatureSize || (r.Name != "" && !joinrules.ValidName(r.Name)) || r.Node.IsZero() {
			return nil, errRequest
		}
		if !ed25519.Verify(r.Invitation[:], signed(), c.Rest()[:ed25519.SignatureSize]) || !ed25519.Verify(r.Node[:], signed(), c.Rest()[ed25519.SignatureSize:]) {
			return nil, cert.ErrSignature
		}
		r.parseMark()
		return r, nil
	case kindReturn, kindProof, kindFinalProof, kindDisplaced:
		chain, id, err := cert.ParseChain(bytes.Clone(c.Bytes16()))
		if err != nil {
			return nil, errRequest
		}
		r := &Request{Node: id, Expired: chain, WantsProof: kind != kindReturn, ClaimsDisplaced: kind == kindDisplaced}
		return r, cert.VerifySignature(chain[0].PublicKey, signed(), c.Rest())
	default:
		return nil, fmt.Errorf("unknown kind %d", kind)
	}
}
