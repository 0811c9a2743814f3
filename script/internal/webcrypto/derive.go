package webcrypto

import (
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/hkdf"
	"crypto/pbkdf2"
	"fmt"
)

// maxIterations and maxDerived limit the time of pbkdf2, which cannot be interrupted, to some seconds.
const (
	maxIterations = 10_000_000
	maxDerived    = 1 << 10
)

// derivePBKDF2 derives a key from the password in[0] and the salt in[1].
func derivePBKDF2(p *Params, in [][]byte) (any, error) {
	blocks := (p.Length + p.hash.Size() - 1) / p.hash.Size()
	if p.Iterations < 1 || p.Length < 0 || p.Length > maxDerived || p.Iterations > maxIterations/max(blocks, 1) {
		return nil, fmt.Errorf("crypto: pbkdf2: %d iterations for %d bytes: want 1 to %d iterations for each %d bytes, and at most %d bytes",
			p.Iterations, p.Length, maxIterations, p.hash.Size(), maxDerived)
	}
	if p.Length == 0 {
		return []byte{}, nil
	}
	return pbkdf2.Key(p.hash.New, string(in[0]), in[1], p.Iterations, p.Length)
}

// deriveHKDF derives a key from the secret in[0], the salt in[1] and the info in[2].
func deriveHKDF(p *Params, in [][]byte) (any, error) {
	if p.Length < 0 {
		return nil, fmt.Errorf("crypto: hkdf: the length %d is negative", p.Length)
	}
	return hkdf.Key(p.hash.New, in[0], in[1], string(in[2]), p.Length)
}

// deriveECDH returns the secret that the private key in[0] and the public key in[1] share.
func deriveECDH(_ *Params, in [][]byte) (any, error) {
	mine, err := private(in[0])
	if err != nil {
		return nil, err
	}
	theirs, err := public(in[1])
	if err != nil {
		return nil, err
	}
	if k, ok := mine.(*ecdsa.PrivateKey); ok {
		if mine, err = k.ECDH(); err != nil {
			return nil, err
		}
	}
	if k, ok := theirs.(*ecdsa.PublicKey); ok {
		if theirs, err = k.ECDH(); err != nil {
			return nil, err
		}
	}
	a, ok := mine.(*ecdh.PrivateKey)
	b, ok2 := theirs.(*ecdh.PublicKey)
	if !ok || !ok2 {
		return nil, ErrData
	}
	return a.ECDH(b)
}
