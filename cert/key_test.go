package cert

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/mldsa"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"slices"
	"testing"
)

func TestDescribeKey_MLDSA(t *testing.T) {
	key := must[*mldsa.PrivateKey](t)(mldsa.GenerateKey(mldsa.MLDSA44()))
	if got := describeKey(key.Public()); got != "ML-DSA-44" {
		t.Errorf("describeKey = %q, want ML-DSA-44", got)
	}
}

func TestID(t *testing.T) {
	seed := sha256Of("a fixed key")
	key := ed25519.NewKeyFromSeed(seed[:])
	if id, err := ID(key.Public()); err != nil || !bytes.Equal(id[:], key.Public().(ed25519.PublicKey)) {
		t.Errorf("ID = %x, %v, want the raw key", id, err)
	}
	for _, kind := range []Kind{P256, P384} {
		pub := newKey(t, kind).Public()
		spki := must[[]byte](t)(x509.MarshalPKIXPublicKey(pub))
		if id, err := ID(pub); err != nil || id != sha256Of(string(spki)) {
			t.Errorf("ID of a %v key = %x, %v, want the SHA-256 of its SubjectPublicKeyInfo", kind, id, err)
		}
	}
	for _, pub := range []crypto.PublicKey{
		must[*rsa.PrivateKey](t)(rsa.GenerateKey(rand.Reader, 2048)).Public(),
		must[*ecdsa.PrivateKey](t)(ecdsa.GenerateKey(elliptic.P224(), rand.Reader)).Public(),
		must[*ecdsa.PrivateKey](t)(ecdsa.GenerateKey(elliptic.P521(), rand.Reader)).Public(),
		ed25519.PublicKey{1, 2, 3},
		nil,
	} {
		if _, err := ID(pub); !errors.Is(err, ErrKey) {
			t.Errorf("ID of %s = %v, want %v", describeKey(pub), err, ErrKey)
		}
	}
}

func TestSign(t *testing.T) {
	msg := []byte("kith test message")
	for _, kind := range []Kind{Ed25519, P256, P384} {
		key, other := newKey(t, kind), newKey(t, kind)
		for range 20 {
			sig := must[[]byte](t)(Sign(key, msg))
			if len(sig) > MaxSignature {
				t.Errorf("%v: %d bytes, want at most %d", kind, len(sig), MaxSignature)
			}
			if err := VerifySignature(key.Public(), msg, sig); err != nil {
				t.Errorf("%v: VerifySignature = %v", kind, err)
			}
			for name, err := range map[string]error{
				"another message": VerifySignature(key.Public(), msg[1:], sig),
				"another key":     VerifySignature(other.Public(), msg, sig),
				"cut off":         VerifySignature(key.Public(), msg, sig[:len(sig)-1]),
				"longer":          VerifySignature(key.Public(), msg, append(slices.Clone(sig), 0)),
				"empty":           VerifySignature(key.Public(), msg, nil),
			} {
				if err != ErrSignature {
					t.Errorf("%v, %s: VerifySignature = %v, want %v", kind, name, err, ErrSignature)
				}
			}
		}
	}
	rsaKey := must[*rsa.PrivateKey](t)(rsa.GenerateKey(rand.Reader, 2048))
	if _, err := Sign(rsaKey, msg); !errors.Is(err, ErrKey) {
		t.Errorf("Sign with RSA = %v, want %v", err, ErrKey)
	}
	if err := VerifySignature(rsaKey.Public(), msg, nil); !errors.Is(err, ErrKey) {
		t.Errorf("VerifySignature with RSA = %v, want %v", err, ErrKey)
	}
}

func TestParseKind(t *testing.T) {
	for text, want := range map[string]Kind{"": Ed25519, "ed25519": Ed25519, "Ed25519": Ed25519, "P-256": P256, "p256": P256, "P-384": P384} {
		if got, err := ParseKind(text); got != want || err != nil {
			t.Errorf("ParseKind(%q) = %v, %v, want %v", text, got, err, want)
		}
	}
	if _, err := ParseKind("rsa"); !errors.Is(err, ErrKey) {
		t.Errorf("ParseKind(rsa) = %v, want %v", err, ErrKey)
	}
}

func FuzzParsePublic(f *testing.F) {
	for _, kind := range []Kind{Ed25519, P256, P384} {
		f.Add(must[[]byte](f)(MarshalPublic(newKey(f, kind).Public())), []byte("msg"), []byte("sig"))
	}
	f.Fuzz(func(t *testing.T, spki, msg, sig []byte) {
		pub, err := ParsePublic(spki)
		if err != nil {
			return
		}
		again, err := MarshalPublic(pub)
		if err != nil || !bytes.Equal(again, spki) {
			t.Errorf("%x came back as %x, %v", spki, again, err)
		}
		if _, err := ID(pub); err != nil {
			t.Errorf("ID = %v", err)
		}
		_ = VerifySignature(pub, msg, sig)
	})
}
