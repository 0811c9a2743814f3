package node

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/mr-tron/base58"

	"kith/crypto"
)

// An ID identifies a node. In a cluster it is the ed25519 public key of the node's certificate, or
// the SHA-256 of the SubjectPublicKeyInfo for other types of keys. In an open network it is the
// result of [V4ID]. The zero ID means "not known yet".
type ID [32]byte

// ErrBadID is wrapped by every error about the text of an ID.
var ErrBadID = errors.New("not a node id")

// ParseID parses the output of String (base58 with Bitcoin's alphabet) or of Hex (64 hexadecimal
// digits, which may follow 0x).
func ParseID(text string) (ID, error) {
	var id ID
	if digits := strings.TrimPrefix(text, "0x"); len(digits) == hex.EncodedLen(len(id)) {
		if _, err := hex.Decode(id[:], []byte(digits)); err != nil {
			return ID{}, fmt.Errorf("node: parse id %q: %v: %w", text, err, ErrBadID)
		}
		return id, nil
	}
	if len(text) > 44 { // 32 bytes never need more, and decoding takes quadratic time
		return id, fmt.Errorf("node: parse id of %d characters: too long: %w", len(text), ErrBadID)
	}
	b, err := base58.Decode(text)
	if err != nil {
		return id, fmt.Errorf("node: parse id %q: %v: %w", text, err, ErrBadID)
	}
	if len(b) != len(id) {
		return id, fmt.Errorf("node: parse id %q: %d bytes, want %d: %w", text, len(b), len(id), ErrBadID)
	}
	copy(id[:], b)
	return id, nil
}

// String returns the ID in base58, at most 44 characters.
func (id ID) String() string { return base58.Encode(id[:]) }

// Short returns the first eight characters of String, for logs and errors. For nodes of open
// networks use Node.Short or Scheme.Short.
func (id ID) Short() string { return id.String()[:8] }

// Hex returns the ID as 64 hexadecimal digits.
func (id ID) Hex() string { return hex.EncodeToString(id[:]) }

// IsZero reports whether the ID is zero.
func (id ID) IsZero() bool { return id == ID{} }

// MarshalText returns the same text as String.
func (id ID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText parses the text like ParseID.
func (id *ID) UnmarshalText(text []byte) (err error) {
	*id, err = ParseID(string(text))
	return err
}

// A Ref identifies a node or one generation of it. Its text form is "id/generation";
// "id" and "id/0" refer to any generation.
type Ref struct {
	ID ID
	// Generation is when the node started, in milliseconds since the Unix epoch. Zero refers to any
	// generation.
	Generation uint64
}

// ParseRef parses "id/generation", "id/0" or "id".
func ParseRef(text string) (Ref, error) {
	name, gen, found := strings.Cut(text, "/")
	id, err := ParseID(name)
	if err != nil || !found {
		return Ref{ID: id}, err
	}
	g, err := strconv.ParseUint(gen, 10, 64)
	if err != nil {
		return Ref{}, fmt.Errorf("node: parse %q: generation %q is not a number: %w", text, gen, ErrBadID)
	}
	return Ref{ID: id, Generation: g}, nil
}

// String returns "id/generation".
func (r Ref) String() string {
	return r.ID.String() + "/" + strconv.FormatUint(r.Generation, 10)
}

// Matches reports whether r includes the generation that other identifies.
func (r Ref) Matches(other Ref) bool {
	return r.ID == other.ID && (r.Generation == 0 || r.Generation == other.Generation)
}

// MarshalText returns the same text as String.
func (r Ref) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText parses the text like ParseRef.
func (r *Ref) UnmarshalText(text []byte) (err error) {
	*r, err = ParseRef(string(text))
	return err
}

// A Scheme determines how a node proves its ID.
type Scheme uint8

const (
	// Cert is used in clusters: the ID belongs to the key of a certificate.
	Cert Scheme = iota
	// V4 is used in open networks: the ID belongs to a secp256k1 key.
	V4
)

// String returns "cert" or "v4".
func (s Scheme) String() string {
	if s == V4 {
		return "v4"
	}
	return "cert"
}

// IDText returns the whole ID in hexadecimal for V4, and in base58 for Cert.
func (s Scheme) IDText(id ID) string {
	if s == V4 {
		return id.Hex()
	}
	return id.String()
}

// Short returns the first eight characters of IDText, for logs and errors.
func (s Scheme) Short(id ID) string {
	return s.IDText(id)[:8]
}

// V4ID returns the ID of a node in an open network: Keccak-256 of the 64 bytes of its public key.
func V4ID(key *crypto.PublicKey) ID {
	b := key.Bytes()
	return crypto.Keccak256(b[:])
}
