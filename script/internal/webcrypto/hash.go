package webcrypto

import (
	"crypto"
	_ "crypto/md5"
	_ "crypto/sha1"
	_ "crypto/sha256"
	_ "crypto/sha3"
	_ "crypto/sha512"
	"encoding"
	"fmt"
	"hash"
	"strings"
)

var hashes = map[string]crypto.Hash{
	"md5": crypto.MD5, "sha1": crypto.SHA1, "sha224": crypto.SHA224, "sha256": crypto.SHA256, "sha384": crypto.SHA384,
	"sha512": crypto.SHA512, "sha512-224": crypto.SHA512_224, "sha512-256": crypto.SHA512_256,
	"sha3-224": crypto.SHA3_224, "sha3-256": crypto.SHA3_256, "sha3-384": crypto.SHA3_384, "sha3-512": crypto.SHA3_512,
}

// hashOf finds a hash by a name such as sha256, SHA-256 or RSA-SHA256.
func hashOf(name string) (crypto.Hash, error) {
	short := strings.TrimPrefix(strings.ToLower(name), "rsa-")
	if h, ok := hashes[short]; ok {
		return h, nil
	}
	if h, ok := hashes[strings.Replace(short, "sha-", "sha", 1)]; ok {
		return h, nil
	}
	return 0, fmt.Errorf("crypto: no hash %q", name)
}

// state returns the state of an unfinished hash; resume continues with it.
func state(h hash.Hash) (any, error) { return h.(encoding.BinaryMarshaler).MarshalBinary() }

func (p *Params) resume(state []byte) (hash.Hash, error) {
	h := p.hash.New()
	return h, h.(encoding.BinaryUnmarshaler).UnmarshalBinary(state)
}

func newHash(p *Params, _ [][]byte) (any, error) { return state(p.hash.New()) }

func updateHash(p *Params, in [][]byte) (any, error) {
	h, err := p.resume(in[0])
	if err != nil {
		return nil, err
	}
	h.Write(in[1])
	return state(h)
}

func digestHash(p *Params, in [][]byte) (any, error) {
	h, err := p.resume(in[0])
	if err != nil {
		return nil, err
	}
	return h.Sum(nil), nil
}

// pad returns a new hash that has begun with the key, as RFC 2104 defines for the inner hash (0x36)
// and the outer hash (0x5c).
func (p *Params) pad(key []byte, with byte) hash.Hash {
	h := p.hash.New()
	if len(key) > h.BlockSize() {
		h.Write(key)
		key = h.Sum(nil)
		h.Reset()
	}
	block := make([]byte, h.BlockSize())
	copy(block, key)
	for i := range block {
		block[i] ^= with
	}
	h.Write(block)
	return h
}

func newHMAC(p *Params, in [][]byte) (any, error) { return state(p.pad(in[0], 0x36)) }

func digestHMAC(p *Params, in [][]byte) (any, error) {
	inner, err := p.resume(in[0])
	if err != nil {
		return nil, err
	}
	outer := p.pad(in[1], 0x5c)
	outer.Write(inner.Sum(nil))
	return outer.Sum(nil), nil
}
