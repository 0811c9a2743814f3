package webcrypto

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"encoding/asn1"
	"errors"
	"math/big"
)

var errSign = errors.New("crypto: this type of key cannot sign")

// hashed returns the hash of data that is signed.
func hashed(name string, data []byte) (crypto.Hash, []byte, error) {
	kind, err := hashOf(name)
	if err != nil {
		return 0, nil, err
	}
	h := kind.New()
	h.Write(data)
	return kind, h.Sum(nil), nil
}

// pssOptions translates the length of the salt. Package rsa has no value for an empty one: its 0 means
// any length.
func (p *Params) pssOptions() *rsa.PSSOptions {
	if p.Salt == -2 {
		return &rsa.PSSOptions{SaltLength: rsa.PSSSaltLengthAuto}
	}
	return &rsa.PSSOptions{SaltLength: p.Salt}
}

// isUnsalted reports whether a valid PSS signature has an empty salt. Then the encoded message ends
// with the hash of eight zeros and sum, and with one more byte (RFC 8017, section 9.1.1).
func isUnsalted(key *rsa.PublicKey, kind crypto.Hash, sum, signature []byte) bool {
	h := kind.New()
	h.Write(make([]byte, 8))
	h.Write(sum)
	encoded := new(big.Int).Exp(new(big.Int).SetBytes(signature), big.NewInt(int64(key.E)), key.N)
	return bytes.HasSuffix(encoded.Bytes(), append(h.Sum(nil), 0xbc))
}

// sign signs in[1] with the private key in[0].
func sign(p *Params, in [][]byte) (any, error) {
	key, err := private(in[0])
	if err != nil {
		return nil, err
	}
	if k, ok := key.(ed25519.PrivateKey); ok {
		return ed25519.Sign(k, in[1]), nil
	}
	kind, sum, err := hashed(p.Hash, in[1])
	if err != nil {
		return nil, err
	}
	switch k := key.(type) {
	case *rsa.PrivateKey:
		if p.PSS && p.Salt == 0 {
			return nil, errors.New("crypto: signing with a saltLength of 0 is not supported in scripts")
		}
		if p.PSS {
			return rsa.SignPSS(rand.Reader, k, kind, sum, p.pssOptions())
		}
		return rsa.SignPKCS1v15(nil, k, kind, sum)
	case *ecdsa.PrivateKey:
		der, err := ecdsa.SignASN1(rand.Reader, k, sum)
		if err != nil || p.DER {
			return der, err
		}
		var pair signature
		if _, err := asn1.Unmarshal(der, &pair); err != nil {
			return nil, err
		}
		size := coordinateSize(&k.PublicKey)
		out := make([]byte, 2*size)
		pair.R.FillBytes(out[:size])
		pair.S.FillBytes(out[size:])
		return out, nil
	}
	return nil, errSign
}

// A signature of ECDSA.
type signature struct{ R, S *big.Int }

// verify reports whether in[2] is the signature of in[1] with the public key in[0].
func verify(p *Params, in [][]byte) (any, error) {
	key, err := public(in[0])
	if err != nil {
		return nil, err
	}
	if k, ok := key.(ed25519.PublicKey); ok {
		return ed25519.Verify(k, in[1], in[2]), nil
	}
	kind, sum, err := hashed(p.Hash, in[1])
	if err != nil {
		return nil, err
	}
	switch k := key.(type) {
	case *rsa.PublicKey:
		if p.PSS {
			return rsa.VerifyPSS(k, kind, sum, in[2], p.pssOptions()) == nil && (p.Salt != 0 || isUnsalted(k, kind, sum, in[2])), nil
		}
		return rsa.VerifyPKCS1v15(k, kind, sum, in[2]) == nil, nil
	case *ecdsa.PublicKey:
		if p.DER {
			return ecdsa.VerifyASN1(k, sum, in[2]), nil
		}
		size := coordinateSize(k)
		if len(in[2]) != 2*size {
			return false, nil
		}
		der, err := asn1.Marshal(signature{new(big.Int).SetBytes(in[2][:size]), new(big.Int).SetBytes(in[2][size:])})
		return err == nil && ecdsa.VerifyASN1(k, sum, der), nil
	}
	return nil, errSign
}

func coordinateSize(k *ecdsa.PublicKey) int { return (k.Curve.Params().BitSize + 7) / 8 }
