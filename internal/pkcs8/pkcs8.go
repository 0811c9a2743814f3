// Package pkcs8 encrypts and decrypts private keys with a passphrase, in the form that OpenSSL and
// Node.js write: PKCS #8 with PBKDF2 and AES-CBC.
package pkcs8

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"hash"
	"slices"
)

// ErrPassphrase means that the passphrase of a private key is wrong.
var ErrPassphrase = errors.New("wrong passphrase")

// BlockType is the type of a PEM block with an encrypted key.
const BlockType = "ENCRYPTED PRIVATE KEY"

// The formats of RFC 5958 (EncryptedPrivateKeyInfo) and RFC 8018 (PBES2, PBKDF2), which openssl
// uses too.
type (
	encryptedKey struct {
		Algorithm pkix.AlgorithmIdentifier
		Data      []byte
	}
	pbes2Params struct {
		KDF    pkix.AlgorithmIdentifier
		Cipher pkix.AlgorithmIdentifier
	}
	pbkdf2Params struct {
		Salt       []byte
		Iterations int
		KeyLength  int                      `asn1:"optional"`
		PRF        pkix.AlgorithmIdentifier `asn1:"optional"`
	}
)

var (
	oidPBES2      = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 5, 13}
	oidPBKDF2     = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 5, 12}
	oidHMACSHA256 = asn1.ObjectIdentifier{1, 2, 840, 113549, 2, 9}
)

// hashes are the functions that PBKDF2 can use, by the OID of their HMAC. SHA-1 is the default of
// the format.
var hashes = map[string]func() hash.Hash{
	"":                     sha1.New,
	"1.2.840.113549.2.7":   sha1.New,
	oidHMACSHA256.String(): sha256.New,
	"1.2.840.113549.2.10":  sha512.New384,
	"1.2.840.113549.2.11":  sha512.New,
}

// ciphers are the OIDs of AES-CBC, by the size of the key in bytes.
var ciphers = map[int]asn1.ObjectIdentifier{
	16: {2, 16, 840, 1, 101, 3, 4, 1, 2},
	24: {2, 16, 840, 1, 101, 3, 4, 1, 22},
	32: {2, 16, 840, 1, 101, 3, 4, 1, 42},
}

// maxIterations limits the time for an untrusted file to seconds.
const maxIterations = 10_000_000

// Encrypt encrypts the PKCS #8 encoding of a key. keySize is that of AES: 16, 24 or 32 bytes.
func Encrypt(der []byte, passphrase string, keySize, iterations int) ([]byte, error) {
	e := &encryption{hash: sha256.New, salt: make([]byte, 16), iterations: iterations, keySize: keySize, iv: make([]byte, aes.BlockSize)}
	rand.Read(e.salt) // never fails
	rand.Read(e.iv)
	block, err := e.cipher(passphrase)
	if err != nil {
		return nil, err
	}
	pad := aes.BlockSize - len(der)%aes.BlockSize
	e.data = slices.Concat(der, bytes.Repeat([]byte{byte(pad)}, pad))
	cipher.NewCBCEncrypter(block, e.iv).CryptBlocks(e.data, e.data)
	return e.marshal()
}

func (e *encryption) cipher(passphrase string) (cipher.Block, error) {
	secret, err := pbkdf2.Key(e.hash, passphrase, e.salt, e.iterations, e.keySize)
	if err != nil {
		return nil, err
	}
	return aes.NewCipher(secret)
}

// marshal encodes an encryption whose hash is SHA-256.
func (e *encryption) marshal() ([]byte, error) {
	prf := pkix.AlgorithmIdentifier{Algorithm: oidHMACSHA256, Parameters: asn1.NullRawValue}
	kdf, err := asn1.Marshal(pbkdf2Params{Salt: e.salt, Iterations: e.iterations, PRF: prf})
	if err != nil {
		return nil, err
	}
	ivDER, err := asn1.Marshal(e.iv)
	if err != nil {
		return nil, err
	}
	params, err := asn1.Marshal(pbes2Params{
		KDF:    pkix.AlgorithmIdentifier{Algorithm: oidPBKDF2, Parameters: asn1.RawValue{FullBytes: kdf}},
		Cipher: pkix.AlgorithmIdentifier{Algorithm: ciphers[e.keySize], Parameters: asn1.RawValue{FullBytes: ivDER}},
	})
	if err != nil {
		return nil, err
	}
	return asn1.Marshal(encryptedKey{pkix.AlgorithmIdentifier{Algorithm: oidPBES2, Parameters: asn1.RawValue{FullBytes: params}}, e.data})
}

// An encryption has what is needed besides the passphrase to decrypt a key.
type encryption struct {
	hash       func() hash.Hash
	salt       []byte
	iterations int
	keySize    int
	iv, data   []byte
}

func parseEncryption(der []byte) (*encryption, error) {
	var k encryptedKey
	var p pbes2Params
	var kdf pbkdf2Params
	var iv []byte
	if err := unmarshal(der, &k); err != nil {
		return nil, err
	}
	if !k.Algorithm.Algorithm.Equal(oidPBES2) {
		return nil, unsupported(k.Algorithm)
	}
	if err := unmarshal(k.Algorithm.Parameters.FullBytes, &p); err != nil {
		return nil, err
	}
	if !p.KDF.Algorithm.Equal(oidPBKDF2) {
		return nil, unsupported(p.KDF)
	}
	if err := unmarshal(p.KDF.Parameters.FullBytes, &kdf); err != nil {
		return nil, err
	}
	e := &encryption{hashes[kdf.PRF.Algorithm.String()], kdf.Salt, kdf.Iterations, 0, nil, k.Data}
	for size, oid := range ciphers {
		if oid.Equal(p.Cipher.Algorithm) {
			e.keySize = size
		}
	}
	if e.hash == nil {
		return nil, unsupported(kdf.PRF)
	}
	if e.keySize == 0 {
		return nil, unsupported(p.Cipher)
	}
	if err := unmarshal(p.Cipher.Parameters.FullBytes, &iv); err != nil {
		return nil, err
	}
	if e.iv = iv; len(iv) != aes.BlockSize || len(e.data) == 0 || len(e.data)%aes.BlockSize != 0 || e.iterations < 1 || e.iterations > maxIterations {
		return nil, errors.New("invalid parameters")
	}
	return e, nil
}

// Decrypt returns the PKCS #8 encoding of an encrypted key.
func Decrypt(der []byte, passphrase string) ([]byte, error) {
	e, err := parseEncryption(der)
	if err != nil {
		return nil, err
	}
	block, err := e.cipher(passphrase)
	if err != nil {
		return nil, err
	}
	out := make([]byte, len(e.data))
	cipher.NewCBCDecrypter(block, e.iv).CryptBlocks(out, e.data)
	pad := int(out[len(out)-1])
	var key struct { // one wrong passphrase in 256 decrypts to valid padding
		Version   int
		Algorithm pkix.AlgorithmIdentifier
	}
	if pad == 0 || pad > aes.BlockSize || unmarshal(out[:len(out)-pad], &key) != nil {
		return nil, ErrPassphrase
	}
	return out[:len(out)-pad], nil
}

func unmarshal(der []byte, to any) error {
	rest, err := asn1.Unmarshal(der, to)
	if err == nil && len(rest) > 0 {
		err = errors.New("trailing data")
	}
	return err
}
