// Package crypto implements the cryptography of open networks: secp256k1 keys, which sign and agree
// on secrets, and the hash function Keccak-256.
//
//	key, err := crypto.GenerateKey()
//	if err != nil {
//		return err
//	}
//	digest := crypto.Keccak256([]byte("hello"))
//	signer, err := crypto.Recover(digest, key.Sign(digest)) // equal to key.Public()
//
// Start with [GenerateKey] or [LoadKey]. A [PrivateKey] signs with Sign and agrees on a shared
// secret with Agree. [Recover] returns the [PublicKey] that belongs to a signature. [Keccak256]
// hashes complete data, a [Keccak] data in pieces.
//
// Computations with a secret take constant time. Keys from peers are validated when they are
// parsed: a PublicKey is always a point on the curve.
//
// The build tag nosecp256k1 omits the curve, but not Keccak, for small programs that use only
// private clusters. Functions that would return a key then return an error that wraps
// errors.ErrUnsupported.
package crypto

// internal/keccakgen generates the permutation of Keccak in Go, and in assembly for amd64
// processors with BMI1 and BMI2, where it takes a fifth less time. The build tag purego omits the
// assembly.
