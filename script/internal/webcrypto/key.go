package webcrypto

import (
	"cmp"
	"crypto"
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strings"
)

// Private keys are PKCS #8, and public ones SPKI, wherever a script keeps them.

func private(der []byte) (crypto.PrivateKey, error) {
	key, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, fmt.Errorf("crypto: private key: %w", err)
	}
	return key, nil
}

func public(der []byte) (crypto.PublicKey, error) {
	key, err := x509.ParsePKIXPublicKey(der)
	if err != nil {
		return nil, fmt.Errorf("crypto: public key: %w", err)
	}
	return key, nil
}

// A described key is what scripts know of it.
type described struct {
	DER     []byte `json:"der"` // base64 in JSON
	Private bool   `json:"private"`
	Type    string `json:"type"` // "rsa", "ec", "ed25519" or "x25519"
	Curve   string `json:"curve,omitempty"`
	Bits    int    `json:"bits,omitempty"`
	E       int    `json:"e,omitempty"`
}

func describe(key any) (*described, error) {
	d := new(described)
	pub := key
	if owner, ok := key.(interface{ Public() crypto.PublicKey }); ok {
		d.Private, pub = true, owner.Public()
	}
	switch k := pub.(type) {
	case *rsa.PublicKey:
		d.Type, d.Bits, d.E = "rsa", k.N.BitLen(), k.E
	case *ecdsa.PublicKey:
		d.Type, d.Curve = "ec", k.Params().Name
	case ed25519.PublicKey:
		d.Type = "ed25519"
	case *ecdh.PublicKey:
		d.Type = "x25519"
	default:
		return nil, errors.New("crypto: this type of key is not supported: use RSA, P-256, P-384, P-521, Ed25519 or X25519")
	}
	var err error
	if d.Private {
		d.DER, err = x509.MarshalPKCS8PrivateKey(key)
	} else {
		d.DER, err = x509.MarshalPKIXPublicKey(pub)
	}
	return d, err
}

func fromDER(format string, der []byte) (*described, error) {
	var key any
	var err error
	switch format {
	case "pkcs8":
		key, err = x509.ParsePKCS8PrivateKey(der)
	case "spki":
		key, err = x509.ParsePKIXPublicKey(der)
	case "pkcs1":
		if key, err = x509.ParsePKCS1PrivateKey(der); err != nil {
			if pub, notPublic := x509.ParsePKCS1PublicKey(der); notPublic == nil {
				key, err = pub, nil
			}
		}
	case "sec1":
		key, err = x509.ParseECPrivateKey(der)
	case "certificate":
		var cert *x509.Certificate
		if cert, err = x509.ParseCertificate(der); err == nil {
			key = cert.PublicKey
		}
	default:
		err = fmt.Errorf("there is no format %q", format)
	}
	if err != nil {
		return nil, fmt.Errorf("crypto: parse the key: %w", err)
	}
	return describe(key)
}

// publicKey returns the public key of a private one.
func publicKey(_ *Params, in [][]byte) (any, error) {
	key, err := private(in[0])
	if err != nil {
		return nil, err
	}
	return describe(key.(interface{ Public() crypto.PublicKey }).Public())
}

var curves = map[string]elliptic.Curve{"P-256": elliptic.P256(), "P-384": elliptic.P384(), "P-521": elliptic.P521()}

const (
	minBits       = 1024 // package rsa rejects smaller keys
	maxBits       = 4096 // limits the time for a new RSA key to some seconds
	usualExponent = 65537
)

func generateKey(p *Params, _ [][]byte) (any, error) {
	var key any
	var err error
	switch p.Key {
	case "rsa":
		key, err = generateRSA(p.Bits, cmp.Or(p.Exponent, usualExponent))
	case "ec":
		curve := curves[p.Curve]
		if curve == nil {
			return nil, errCurve(p.Curve)
		}
		key, err = ecdsa.GenerateKey(curve, rand.Reader)
	case "ed25519":
		_, key, err = ed25519.GenerateKey(rand.Reader)
	case "x25519":
		key, err = ecdh.X25519().GenerateKey(rand.Reader)
	default:
		err = fmt.Errorf("crypto: new key: there is no type %q", p.Key)
	}
	if err != nil {
		return nil, err
	}
	return describe(key)
}

// generateRSA finds the primes itself for other exponents than 65537, which rsa.GenerateKey lacks.
func generateRSA(bits, exponent int) (*rsa.PrivateKey, error) {
	switch {
	case bits < minBits || bits > maxBits:
		return nil, fmt.Errorf("crypto: new RSA key: modulusLength is %d, want at least %d and at most %d", bits, minBits, maxBits)
	case exponent < 3 || exponent%2 == 0 || exponent > math.MaxInt32:
		return nil, fmt.Errorf("crypto: new RSA key: publicExponent is %d, want an odd number from 3 to %d", exponent, math.MaxInt32)
	case exponent == usualExponent:
		return rsa.GenerateKey(rand.Reader, bits)
	}
	e, one := big.NewInt(int64(exponent)), big.NewInt(1)
	n, totient := big.NewInt(1), big.NewInt(1)
	var primes []*big.Int
	for len(primes) < 2 {
		// Prime sets the two highest bits, so the product has exactly the sum of the sizes.
		prime, err := rand.Prime(rand.Reader, (bits+len(primes))/2)
		if err != nil {
			return nil, err
		}
		if order := new(big.Int).Sub(prime, one); new(big.Int).GCD(nil, nil, e, order).Cmp(one) == 0 {
			primes = append(primes, prime)
			n.Mul(n, prime)
			totient.Mul(totient, order)
		}
	}
	key := &rsa.PrivateKey{N: n, E: exponent, D: new(big.Int).ModInverse(e, totient), Primes: primes}
	key.Precompute()
	return key, key.Validate()
}

func errCurve(name string) error {
	return fmt.Errorf("crypto: there is no curve %q: use P-256, P-384 or P-521", name)
}

// A jwk is a JSON Web Key (RFC 7517, 7518 and 8037).
type jwk struct {
	Kty string `json:"kty"`
	X   text   `json:"x,omitempty"`
	Y   text   `json:"y,omitempty"`
	Crv string `json:"crv,omitempty"`
	N   text   `json:"n,omitempty"`
	E   text   `json:"e,omitempty"`
	D   text   `json:"d,omitempty"`
	P   text   `json:"p,omitempty"`
	Q   text   `json:"q,omitempty"`
	DP  text   `json:"dp,omitempty"`
	DQ  text   `json:"dq,omitempty"`
	QI  text   `json:"qi,omitempty"`
}

// text is base64url without padding.
type text []byte

func (t text) MarshalText() ([]byte, error) {
	return []byte(base64.RawURLEncoding.EncodeToString(t)), nil
}

func (t *text) UnmarshalText(s []byte) (err error) {
	*t, err = base64.RawURLEncoding.DecodeString(strings.TrimRight(string(s), "="))
	return err
}

func (t text) number() *big.Int { return new(big.Int).SetBytes(t) }

// importKey reads a JSON Web Key, or a raw public key of the type Key.
func importKey(p *Params, in [][]byte) (any, error) {
	var key any
	var err error
	if p.Format == "jwk" {
		var j jwk
		if err := json.Unmarshal(in[0], &j); err != nil {
			return nil, fmt.Errorf("crypto: JSON Web Key: %w", err)
		}
		key, err = j.key()
	} else {
		key, err = rawPublic(p.Key, p.Curve, in[0])
	}
	if err != nil {
		return nil, fmt.Errorf("crypto: import the key: %w", err)
	}
	return describe(key)
}

func rawPublic(kind, curve string, b []byte) (any, error) {
	switch kind {
	case "ec":
		if curves[curve] == nil {
			return nil, errCurve(curve)
		}
		return ecdsa.ParseUncompressedPublicKey(curves[curve], b)
	case "ed25519":
		if len(b) != ed25519.PublicKeySize {
			return nil, ErrData
		}
		return ed25519.PublicKey(b), nil
	case "x25519":
		return ecdh.X25519().NewPublicKey(b)
	}
	return nil, fmt.Errorf("a key of the type %q has no raw form", kind)
}

func (j *jwk) key() (any, error) {
	switch {
	case j.Kty == "RSA":
		return j.rsa()
	case j.Kty == "EC" && j.D != nil:
		return j.ecPrivate()
	case j.Kty == "EC":
		return rawPublic("ec", j.Crv, slices.Concat([]byte{4}, j.X, j.Y))
	case j.Kty == "OKP" && j.D != nil && j.Crv == "Ed25519" && len(j.D) == ed25519.SeedSize:
		return ed25519.NewKeyFromSeed(j.D), nil
	case j.Kty == "OKP" && j.D != nil && j.Crv == "X25519":
		return ecdh.X25519().NewPrivateKey(j.D)
	case j.Kty == "OKP":
		return rawPublic(strings.ToLower(j.Crv), "", j.X)
	}
	return nil, fmt.Errorf("there is no key type %q with the curve %q", j.Kty, j.Crv)
}

func (j *jwk) ecPrivate() (any, error) {
	if curves[j.Crv] == nil {
		return nil, errCurve(j.Crv)
	}
	key, err := ecdsa.ParseRawPrivateKey(curves[j.Crv], j.D)
	if err != nil {
		return nil, err
	}
	pub, err := toJWK(&key.PublicKey)
	if err == nil && j.X != nil && (j.X.number().Cmp(pub.X.number()) != 0 || j.Y.number().Cmp(pub.Y.number()) != 0) {
		err = errors.New(`"x" and "y" are not the public key of "d"`)
	}
	return key, err
}

func (j *jwk) rsa() (any, error) {
	e := j.E.number()
	if !e.IsInt64() || e.Int64() >= 1<<31 || len(j.N) == 0 || len(j.N) > maxBits {
		return nil, ErrData
	}
	pub := rsa.PublicKey{N: j.N.number(), E: int(e.Int64())}
	if j.D == nil {
		return &pub, nil
	}
	key := &rsa.PrivateKey{PublicKey: pub, D: j.D.number(), Primes: []*big.Int{j.P.number(), j.Q.number()}}
	if err := key.Validate(); err != nil {
		return nil, err
	}
	key.Precompute()
	return key, nil
}

// exportKey returns a key in another format: DER or PEM, the raw public key, or a JSON Web Key.
func exportKey(p *Params, in [][]byte) (any, error) {
	var key any
	key, err := x509.ParsePKCS8PrivateKey(in[0])
	if err != nil {
		if key, err = public(in[0]); err != nil {
			return nil, err
		}
	}
	switch p.Format {
	case "jwk":
		return toJWK(key)
	case "raw":
		return toRaw(key)
	}
	block, err := toBlock(key, p.Format)
	if err != nil {
		return nil, err
	}
	return encodeBlock(p, block)
}

func toRaw(key any) ([]byte, error) {
	switch k := key.(type) {
	case *ecdsa.PublicKey:
		return k.Bytes()
	case ed25519.PublicKey:
		return k, nil
	case *ecdh.PublicKey:
		return k.Bytes(), nil
	}
	return nil, errors.New("crypto: only public keys of elliptic curves have a raw form")
}

func toJWK(key any) (*jwk, error) {
	switch k := key.(type) {
	case *rsa.PublicKey:
		return &jwk{Kty: "RSA", N: k.N.Bytes(), E: big.NewInt(int64(k.E)).Bytes()}, nil
	case *rsa.PrivateKey:
		k.Precompute()
		return &jwk{
			Kty: "RSA", N: k.N.Bytes(), E: big.NewInt(int64(k.E)).Bytes(), D: k.D.Bytes(), P: k.Primes[0].Bytes(), Q: k.Primes[1].Bytes(),
			DP: k.Precomputed.Dp.Bytes(), DQ: k.Precomputed.Dq.Bytes(), QI: k.Precomputed.Qinv.Bytes(),
		}, nil
	case *ecdsa.PublicKey:
		b, err := k.Bytes()
		if err != nil {
			return nil, err
		}
		size := coordinateSize(k)
		return &jwk{Kty: "EC", Crv: k.Params().Name, X: b[1 : 1+size], Y: b[1+size:]}, nil
	case ed25519.PublicKey:
		return &jwk{Kty: "OKP", Crv: "Ed25519", X: text(k)}, nil
	case *ecdh.PublicKey:
		return &jwk{Kty: "OKP", Crv: "X25519", X: k.Bytes()}, nil
	}
	j, err := toJWK(key.(interface{ Public() crypto.PublicKey }).Public())
	if err != nil {
		return nil, err
	}
	switch k := key.(type) {
	case *ecdsa.PrivateKey:
		j.D, err = k.Bytes()
	case ed25519.PrivateKey:
		j.D = k.Seed()
	case *ecdh.PrivateKey:
		j.D = k.Bytes()
	}
	return j, err
}
