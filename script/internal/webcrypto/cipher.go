package webcrypto

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/rsa"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"fmt"
	"math/big"
	"slices"
)

// encrypt encrypts in[3] with the key in[0]. in[1] is the initialization vector, or the label of
// RSA-OAEP, and in[2] the additional data of AES-GCM.
func encrypt(p *Params, in [][]byte) (any, error) {
	if p.Cipher == "oaep" {
		key, err := public(in[0])
		k, ok := key.(*rsa.PublicKey)
		if !ok {
			return nil, ErrData
		}
		if err != nil {
			return nil, err
		}
		return rsa.EncryptOAEP(p.hash.New(), rand.Reader, k, in[3], in[1])
	}
	return useAES(p, in, true)
}

func decrypt(p *Params, in [][]byte) (any, error) {
	if p.Cipher == "oaep" {
		key, err := private(in[0])
		if err != nil {
			return nil, err
		}
		k, ok := key.(*rsa.PrivateKey)
		if !ok {
			return nil, ErrData
		}
		out, err := rsa.DecryptOAEP(p.hash.New(), nil, k, in[3], in[1])
		if err != nil {
			return nil, ErrData
		}
		return out, nil
	}
	return useAES(p, in, false)
}

func useAES(p *Params, in [][]byte, seal bool) (any, error) {
	block, err := aes.NewCipher(in[0])
	if err != nil {
		return nil, fmt.Errorf("crypto: an AES key has 16, 24 or 32 bytes, not %d", len(in[0]))
	}
	iv, data := in[1], in[3]
	switch p.Cipher {
	case "gcm":
		return useGCM(p, block, iv, in[2], data, seal)
	case "kw":
		if seal {
			return wrap(block, data)
		}
		return unwrap(block, data)
	}
	if len(iv) != aes.BlockSize {
		return nil, fmt.Errorf("crypto: the initialization vector has %d bytes, want %d", len(iv), aes.BlockSize)
	}
	switch p.Cipher {
	case "cbc":
		return useCBC(block, iv, data, seal)
	case "ctr":
		return useCTR(block, iv, data, p.Bits)
	}
	return nil, fmt.Errorf("crypto: no cipher %q", p.Cipher)
}

// useGCM truncates the tag itself, because package cipher has short tags only from 12 bytes on, and only
// with an initialization vector of 12 bytes.
func useGCM(p *Params, block cipher.Block, iv, additional, data []byte, seal bool) (any, error) {
	if len(iv) == 0 {
		return nil, errors.New("crypto: AES-GCM needs an initialization vector")
	}
	if !slices.Contains([]int{4, 8, 12, 13, 14, 15, 16}, p.Tag) {
		return nil, fmt.Errorf("crypto: AES-GCM has no tag of %d bytes", p.Tag)
	}
	mode, err := cipher.NewGCMWithNonceSize(block, len(iv))
	switch {
	case err != nil:
		return nil, err
	case seal:
		return mode.Seal(nil, iv, data, additional)[:len(data)+p.Tag], nil
	case len(data) < p.Tag:
		return nil, ErrData
	case p.Tag == mode.Overhead():
		if out, err := mode.Open(nil, iv, data, additional); err == nil {
			return out, nil
		}
		return nil, ErrData
	}
	// GCM is a stream cipher, so encrypting again restores the plain text.
	n := len(data) - p.Tag
	out := mode.Seal(nil, iv, data[:n], nil)[:n]
	if subtle.ConstantTimeCompare(mode.Seal(nil, iv, out, additional)[n:len(data)], data[n:]) != 1 {
		return nil, ErrData
	}
	return out, nil
}

// useCBC pads the data as PKCS #7 defines.
func useCBC(block cipher.Block, iv, data []byte, seal bool) (any, error) {
	const size = aes.BlockSize
	if seal {
		n := size - len(data)%size
		out := append(bytes.Clone(data), bytes.Repeat([]byte{byte(n)}, n)...)
		cipher.NewCBCEncrypter(block, iv).CryptBlocks(out, out)
		return out, nil
	}
	if len(data) == 0 || len(data)%size != 0 {
		return nil, ErrData
	}
	out := make([]byte, len(data))
	cipher.NewCBCDecrypter(block, iv).CryptBlocks(out, data)
	n := int(out[len(out)-1])
	if n < 1 || n > size || !bytes.Equal(out[len(out)-n:], bytes.Repeat([]byte{byte(n)}, n)) {
		return nil, ErrData
	}
	return out[:len(out)-n], nil
}

// useCTR uses the last bits of iv as the counter. Go's counter always has 128 bits, so the data after an
// overflow needs a second stream, in which these bits start at 0.
func useCTR(block cipher.Block, iv, data []byte, bits int) (any, error) {
	if bits < 1 || bits > 128 {
		return nil, fmt.Errorf("crypto: AES-CTR: the length of a counter is 1 to 128 bits, not %d", bits)
	}
	values := new(big.Int).Lsh(big.NewInt(1), uint(bits))
	blocks := big.NewInt(int64(len(data)+aes.BlockSize-1) / aes.BlockSize)
	if blocks.Cmp(values) > 0 {
		return nil, fmt.Errorf("crypto: AES-CTR: a counter with a length of %d bits overflows and repeats in %d bytes", bits, len(data))
	}
	first := new(big.Int).SetBytes(iv)
	counter := new(big.Int).Mod(first, values)
	n := len(data)
	if left := values.Sub(values, counter); left.Cmp(blocks) < 0 {
		n = int(left.Int64()) * aes.BlockSize
	}
	out := make([]byte, len(data))
	cipher.NewCTR(block, iv).XORKeyStream(out, data[:n])
	cipher.NewCTR(block, first.Sub(first, counter).FillBytes(make([]byte, aes.BlockSize))).XORKeyStream(out[n:], data[n:])
	return out, nil
}

// wrap and unwrap implement the key wrap of RFC 3394.
var wrapIV = bytes.Repeat([]byte{0xa6}, 8)

func wrap(block cipher.Block, key []byte) (any, error) {
	if len(key) < 16 || len(key)%8 != 0 {
		return nil, fmt.Errorf("crypto: AES-KW: a key to wrap has a multiple of 8 bytes and at least 16, not %d", len(key))
	}
	out, n := append(bytes.Clone(wrapIV), key...), len(key)/8
	var b [aes.BlockSize]byte
	for step := 1; step <= 6*n; step++ {
		part := out[8+(step-1)%n*8:][:8]
		copy(b[:8], out)
		copy(b[8:], part)
		block.Encrypt(b[:], b[:])
		binary.BigEndian.PutUint64(out, binary.BigEndian.Uint64(b[:8])^uint64(step))
		copy(part, b[8:])
	}
	return out, nil
}

func unwrap(block cipher.Block, data []byte) (any, error) {
	if len(data) < 24 || len(data)%8 != 0 {
		return nil, ErrData
	}
	out, n := bytes.Clone(data), len(data)/8-1
	var b [aes.BlockSize]byte
	for step := 6 * n; step > 0; step-- {
		part := out[8+(step-1)%n*8:][:8]
		binary.BigEndian.PutUint64(b[:8], binary.BigEndian.Uint64(out)^uint64(step))
		copy(b[8:], part)
		block.Decrypt(b[:], b[:])
		copy(out, b[:8])
		copy(part, b[8:])
	}
	if subtle.ConstantTimeCompare(out[:8], wrapIV) != 1 {
		return nil, ErrData
	}
	return out[8:], nil
}
