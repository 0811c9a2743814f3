package crypto

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"
)

// ErrBadKey is wrapped by every error about an invalid private key.
var ErrBadKey = errors.New("not a private key")

var (
	// ErrBadPublicKey is wrapped by every error about the bytes of a public key.
	ErrBadPublicKey = errors.New("not a public key")
	// ErrBadSignature is wrapped by the errors of Recover and AgreeSigner.
	ErrBadSignature = errors.New("not a signature")
)

// A PrivateKey is the secret key of a node. It is immutable and safe for concurrent use. Sign,
// Agree and AgreeSigner panic if it is the zero value.
//
// Printing one, with any verb, shows the public key. In JSON it is an empty object, which is read as
// the zero value. Only Save, Hex and Bytes reveal the secret.
type PrivateKey struct {
	secret scalar // never 0
	// public computes the public key on first use, because that takes as long as a signature, and a
	// key for one handshake may not need it.
	public func() *PublicKey
}

// GenerateKey returns a new random key. It fails only if rand.Reader does.
func GenerateKey() (*PrivateKey, error) {
	for range 8 { // 1 in 2^127 numbers is not a valid key
		var b [32]byte
		if _, err := io.ReadFull(rand.Reader, b[:]); err != nil {
			return nil, fmt.Errorf("crypto: generate key: %w", err)
		}
		k, err := parseKey(b[:])
		switch {
		case err == nil:
			return k, nil
		case !errors.Is(err, ErrBadKey):
			return nil, fmt.Errorf("crypto: generate key: %w", err)
		}
	}
	return nil, errors.New("crypto: generate key: rand.Reader returns no random data")
}

// ParseKey parses the 32 bytes that Bytes returns. It does not keep b.
func ParseKey(b []byte) (*PrivateKey, error) {
	k, err := parseKey(b)
	if err != nil {
		return nil, fmt.Errorf("crypto: parse key: %w", err)
	}
	return k, nil
}

// ParseKeyHex parses the 64 digits that Hex returns, in upper or lower case. Its errors do not
// contain the text.
func ParseKeyHex(text string) (*PrivateKey, error) {
	k, err := parseKeyHex(text)
	if err != nil {
		return nil, fmt.Errorf("crypto: parse key: %w", err)
	}
	return k, nil
}

func parseKeyHex(text string) (*PrivateKey, error) {
	const want = "want 64 hexadecimal digits"
	switch {
	case text == "":
		return nil, fmt.Errorf("empty, %s: %w", want, ErrBadKey)
	case strings.HasPrefix(text, "0x"):
		return nil, fmt.Errorf("begins with 0x, %s and nothing else: %w", want, ErrBadKey)
	case strings.HasPrefix(text, "-----BEGIN"):
		return nil, fmt.Errorf("PEM, %s: %w", want, ErrBadKey)
	case len(text) != 64:
		return nil, fmt.Errorf("%d characters, %s: %w", len(text), want, ErrBadKey)
	}
	var b [32]byte
	if n, err := hex.Decode(b[:], []byte(text)); err != nil { // err would reveal a character
		return nil, fmt.Errorf("character %d or %d is not a hexadecimal digit: %w", 2*n+1, 2*n+2, ErrBadKey)
	}
	return parseKey(b[:])
}

// Bytes returns the secret: 32 bytes, big endian.
func (k *PrivateKey) Bytes() []byte { return k.secret.Bytes() }

// Hex returns the secret as 64 hexadecimal digits.
func (k *PrivateKey) Hex() string { return hex.EncodeToString(k.Bytes()) }

// Public returns the public key, always the same pointer.
func (k *PrivateKey) Public() *PublicKey {
	if k.public == nil {
		return new(PublicKey)
	}
	return k.public()
}

// Format keeps the secret out of logs. Its value receiver also protects copies of the key.
func (k PrivateKey) Format(f fmt.State, _ rune) {
	_, _ = io.WriteString(f, "private key of "+k.Public().String())
}

// A PublicKey identifies a node. It is immutable and safe for concurrent use, and can be compared
// with == and used as a map key. Verify and Agree panic if it is the zero value.
type PublicKey struct {
	xy [64]byte // a point of the curve, never the one at infinity
}

// Bytes returns the key in the format of devp2p: x and y, both big endian.
func (p *PublicKey) Bytes() [64]byte { return p.xy }

// Compressed returns the compressed format of SEC 1: 02 if y is even or 03 if it is odd, then x.
func (p *PublicKey) Compressed() [33]byte {
	var b [33]byte
	b[0] = 2 | p.xy[63]&1
	copy(b[1:], p.xy[:32])
	return b
}

// IsZero reports whether p is nil or the zero value, neither of which is a key.
func (p *PublicKey) IsZero() bool { return p == nil || *p == PublicKey{} }

// Equal reports whether the keys are the same.
func (p *PublicKey) Equal(other *PublicKey) bool { return *p == *other }

// String returns the 64 bytes in hexadecimal, as in an enode URL.
func (p *PublicKey) String() string { return hex.EncodeToString(p.xy[:]) }
