package endorsement

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/binary"
	"errors"
	"math/big"
	"slices"
	"time"

	"kith/internal/disconnect"
)

// Name marks an endorsement.
const Name = disconnect.ProcessKeyPhrase

// Patience divides the lifetime of an endorsing certificate wherever its expiry is reported, so warnings begin with 4 %
// left instead of 20 %. Its issuer chooses when to renew it, and Vault Agent waits until about a tenth is left.
const Patience = 5

// Leads reports whether a chain begins with what claims to be an endorsement of the second certificate.
func Leads(chain []*x509.Certificate) bool {
	return len(chain) > 1 && chain[0] != nil && is(chain[0])
}

func is(c *x509.Certificate) bool { return c.Subject.CommonName == Name && c.Issuer.CommonName == Name }

// Strip returns the real certificates of a chain.
func Strip(chain []*x509.Certificate) []*x509.Certificate {
	if Leads(chain) {
		return chain[1:]
	}
	return chain
}

// Sequence returns the number of the endorsement of a verified chain, or 0 if it has none.
func Sequence(chain []*x509.Certificate) uint64 {
	if Leads(chain) {
		return chain[0].SerialNumber.Uint64()
	}
	return 0
}

// New uses signer, the key of leaf, once. The result adds about 380 bytes to the certificates of a member's record, or
// 580 with RSA-2048.
func New(process ed25519.PrivateKey, sequence uint64, leaf *x509.Certificate, signer crypto.Signer) (*x509.Certificate, error) {
	public := process.Public().(ed25519.PublicKey)
	_, options := algorithmOf(leaf)
	signature, err := crypto.SignMessage(signer, rand.Reader, statement(public, sequence, leaf), options)
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(leaf.Raw)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: Name}, SerialNumber: new(big.Int).SetUint64(sequence), AuthorityKeyId: sum[:], SubjectKeyId: signature,
		NotBefore: time.Unix(0, 0), NotAfter: time.Unix(0, 0), // never valid as an ordinary certificate
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, process)
	if err != nil {
		return nil, err
	}
	e, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}
	return e, Verify(e, leaf) // signer may have another key
}

// statement begins like the messages that TLS 1.3 signs (RFC 8446, section 4.4.3), but has its own context. So a TLS
// server with the same key cannot be made to sign it.
func statement(process ed25519.PublicKey, sequence uint64, leaf *x509.Certificate) []byte {
	return slices.Concat(bytes.Repeat([]byte{' '}, 64), []byte("kith endorsement 1\x00"), process, binary.BigEndian.AppendUint64(nil, sequence), leaf.Raw)
}

// algorithmOf returns what TLS 1.3 uses for the key, so that hardware that can do TLS can also endorse.
func algorithmOf(leaf *x509.Certificate) (x509.SignatureAlgorithm, crypto.SignerOpts) {
	switch key := leaf.PublicKey.(type) {
	case *rsa.PublicKey:
		return x509.SHA256WithRSAPSS, &rsa.PSSOptions{Hash: crypto.SHA256, SaltLength: rsa.PSSSaltLengthEqualsHash}
	case *ecdsa.PublicKey:
		if key.Curve == elliptic.P384() {
			return x509.ECDSAWithSHA384, crypto.SHA384
		}
		return x509.ECDSAWithSHA256, crypto.SHA256
	}
	return x509.PureEd25519, crypto.Hash(0)
}

// Verify checks that both keys have signed e for leaf. It does not verify leaf, whose key size the caller must limit.
func Verify(e, leaf *x509.Certificate) error {
	process, isEd25519 := e.PublicKey.(ed25519.PublicKey)
	sum := sha256.Sum256(leaf.Raw)
	algorithm, _ := algorithmOf(leaf)
	switch {
	case is(leaf):
		return errors.New("it is nested")
	case !isEd25519:
		return errors.New("its key is not ed25519")
	case len(e.Subject.Names) != 1 || len(e.Extensions) > 2:
		return errors.New("it has further names or extensions")
	case e.SerialNumber.Sign() <= 0 || !e.SerialNumber.IsUint64():
		return errors.New("its number is out of range")
	case !bytes.Equal(e.AuthorityKeyId, sum[:]):
		return errors.New("it is for another certificate")
	case !ed25519.Verify(process, e.RawTBSCertificate, e.Signature):
		return errors.New("the process key has not signed it")
	case leaf.CheckSignature(algorithm, statement(process, e.SerialNumber.Uint64(), leaf), e.SubjectKeyId) != nil:
		return errors.New("the certificate's key has not signed it")
	}
	return nil
}
