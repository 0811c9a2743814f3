package mesh

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"math/big"
	"slices"
	"time"

	"kith/cert"
	"kith/crypto"
	"kith/internal/optional"
	"kith/mtls"
	"kith/node"
	"kith/p2p"
)

// TLS 1.3 has no secp256k1, so it uses an Ed25519 key. The only extension of the certificate is the subject key
// identifier, which binds that key to the node:
//
//	64 bytes  the public key of the node
//	64 bytes  its signature of bindingDigest
const (
	keySize      = 64
	bindingSize  = keySize + 64
	bindingLabel = "kith mesh tls key 1"
)

var errBinding = errors.New("the certificate is not bound to the key of a node in an open network")

// bindingDigest uses SHA-256 and a label, so that no signature for discovery or a record is a binding.
func bindingDigest(key ed25519.PublicKey) [32]byte {
	return sha256.Sum256(slices.Concat([]byte(bindingLabel), key))
}

// An identity is a cert.Source that never changes and has no CA.
type identity struct{ *cert.Snapshot }

var _ optional.Binder[*x509.Certificate] = identity{}

// newIdentity creates the certificate of a node. It derives the key of TLS from that of the node, so that the
// stateless resets of QUIC work after a restart.
func newIdentity(key *crypto.PrivateKey) (identity, error) {
	seed, err := hkdf.Key(sha256.New, key.Bytes(), nil, bindingLabel, ed25519.SeedSize)
	if err != nil {
		return identity{}, err
	}
	private := ed25519.NewKeyFromSeed(seed)
	public := key.Public().Bytes()
	signature := key.Sign(bindingDigest(private.Public().(ed25519.PublicKey)))
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1),
		NotBefore:    time.Unix(0, 0),
		NotAfter:     time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC), // no expiry: RFC 5280, section 4.1.2.5
		SubjectKeyId: slices.Concat(public[:], signature[:])[:bindingSize],
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		return identity{}, err
	}
	return identity{&cert.Snapshot{ID: node.V4ID(key.Public()), TLS: tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}}}, nil
}

// CheckBinding verifies that a node has signed the key of the certificate. It rejects names and further extensions,
// because code for clusters assumes that a CA has vouched for them.
func (identity) CheckBinding(chain []*x509.Certificate) error {
	if len(chain) != 1 {
		return errBinding
	}
	leaf := chain[0]
	named := len(leaf.Subject.Names) > 0 || len(leaf.Issuer.Names) > 0
	public, ok := leaf.PublicKey.(ed25519.PublicKey)
	if named || !ok || len(leaf.Extensions) != 1 || len(leaf.SubjectKeyId) != bindingSize {
		return errBinding
	}
	key := boundKey(leaf)
	if key == nil || !key.Verify(bindingDigest(public), leaf.SubjectKeyId[keySize:]) {
		return errBinding
	}
	return nil
}

func (identity) BoundID(leaf *x509.Certificate) [32]byte { return node.V4ID(boundKey(leaf)) }

// boundKey returns the node's key in a certificate, or nil if that is not on the curve.
func boundKey(leaf *x509.Certificate) *crypto.PublicKey {
	key, err := crypto.ParsePublicKey(leaf.SubjectKeyId[:keySize])
	if err != nil {
		return nil
	}
	return key
}

func keyOf(p *p2p.Peer) *crypto.PublicKey {
	return boundKey(p.Session().(mtls.Certified).PeerCertificate())
}
