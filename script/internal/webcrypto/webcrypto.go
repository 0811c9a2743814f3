// Package webcrypto implements the functions behind the module crypto and crypto.subtle with the
// standard library.
//
// Scripts call [Run] with the name of an operation, its parameters and bytes. The functions keep no
// state: keys are passed as DER, and the state of an unfinished hash as bytes, so that a script's
// garbage collector frees everything.
//
//	hash.go    hashes and HMAC
//	key.go     the formats of keys, and new keys
//	pem.go     PEM files and passphrases
//	sign.go    signatures
//	cipher.go  encryption
//	derive.go  keys from passwords and from other keys
package webcrypto

import (
	"crypto"
	"errors"
	"fmt"
	"slices"

	"kith/internal/pkcs8"
)

// Params are the parameters of an operation. Each operation reads only some of them.
type Params struct {
	Hash       string // as in Node.js or in crypto.subtle
	Key        string // type of the key: "rsa", "ec", "ed25519" or "x25519"
	Curve      string // "P-256", "P-384" or "P-521"
	Format     string // of a key: "pkcs8", "spki", "pkcs1", "sec1", "raw" or "jwk"
	PEM        bool   // a key is exported as PEM, not as DER
	Private    bool   // of several PEM blocks, that with the private key is wanted
	Passphrase []byte // of a private key; nil if there is none, which differs from an empty one
	Cipher     string // "gcm", "cbc", "ctr", "kw" or "oaep"
	PSS        bool   // RSA-PSS instead of PKCS #1 v1.5
	DER        bool   // ECDSA signatures are DER, not two numbers of equal length
	Salt       int    // length of the salt for RSA-PSS; -1: that of the hash; -2: the longest
	Bits       int    // size of an RSA key, of the counter of AES-CTR, or of the AES key for a passphrase
	Exponent   int    // of a new RSA key; 0 means 65537
	Tag        int    // bytes of the tag of AES-GCM
	Length     int    // bytes to derive
	Iterations int

	hash crypto.Hash // set by Run for the operations that always need Hash
}

// ErrData is returned for data that does not fit the operation, for example a wrong key or a
// damaged message.
var ErrData = errors.New("crypto: the data does not match the key or is damaged")

// Code returns the code that Node.js gives an error, or "".
func Code(err error) string {
	switch {
	case errors.Is(err, errNoPassphrase):
		return "ERR_MISSING_PASSPHRASE"
	case errors.Is(err, pkcs8.ErrPassphrase):
		return "ERR_OSSL_BAD_DECRYPT"
	}
	return ""
}

var operations = map[string]func(p *Params, in [][]byte) (any, error){
	"hash": newHash, "update": updateHash, "digest": digestHash, "hmac": newHMAC, "digestHMAC": digestHMAC,
	"parse": parseKey, "import": importKey, "export": exportKey, "public": publicKey, "generate": generateKey,
	"sign": sign, "verify": verify, "encrypt": encrypt, "decrypt": decrypt,
	"pbkdf2": derivePBKDF2, "hkdf": deriveHKDF, "ecdh": deriveECDH,
}

// inputs is the number of arguments of type []byte, if it is not 1.
var inputs = map[string]int{
	"hash": 0, "generate": 0, "update": 2, "digestHMAC": 2, "sign": 2, "verify": 3, "encrypt": 4, "decrypt": 4,
	"pbkdf2": 2, "hkdf": 3, "ecdh": 2,
}

// Run runs an operation. The result is a []byte, a bool or a value for JSON.
func Run(operation string, p *Params, in [][]byte) (any, error) {
	run := operations[operation]
	want, ok := inputs[operation]
	if !ok {
		want = 1
	}
	if run == nil || len(in) != want {
		return nil, fmt.Errorf("crypto: no operation %q with %d inputs", operation, len(in))
	}
	hashes := slices.Contains([]string{"hash", "update", "digest", "hmac", "digestHMAC", "pbkdf2", "hkdf"}, operation)
	if hashes || p.Cipher == "oaep" {
		var err error
		if p.hash, err = hashOf(p.Hash); err != nil {
			return nil, err
		}
	}
	return run(p, in)
}
