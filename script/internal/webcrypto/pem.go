package webcrypto

import (
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"kith/internal/pkcs8"
)

var errNoPassphrase = errors.New("crypto: the key is encrypted; pass it as { key, passphrase }")

// formats are the formats of the PEM blocks that contain a key.
var formats = map[string]string{
	"PRIVATE KEY": "pkcs8", pkcs8.BlockType: "pkcs8", "PUBLIC KEY": "spki", "RSA PRIVATE KEY": "pkcs1", "RSA PUBLIC KEY": "pkcs1",
	"EC PRIVATE KEY": "sec1", "CERTIFICATE": "certificate",
}

// iterations of PBKDF2 are those of Node.js. The VM waits for them at each use of an encrypted key, so
// the 600,000 of package cert would cost 0.2 s for each signature.
const iterations = 2048

// parseKey reads a PEM file, or DER of the type Format.
func parseKey(p *Params, in [][]byte) (any, error) {
	block := &pem.Block{Bytes: in[0]}
	format := p.Format
	if format == "" {
		var err error
		if block, err = findBlock(in[0], p.Private); err != nil {
			return nil, err
		}
		format = formats[block.Type]
	}
	traditional := block.Headers["DEK-Info"] != ""
	switch {
	case !traditional && (format != "pkcs8" || !isEncrypted(block.Bytes)):
		return fromDER(format, block.Bytes)
	case p.Passphrase == nil:
		return nil, errNoPassphrase
	case traditional:
		return fromTraditional(format, block, p.Passphrase)
	}
	der, err := pkcs8.Decrypt(block.Bytes, string(p.Passphrase))
	if err != nil {
		return nil, fmt.Errorf("crypto: decrypt the key: %w", err)
	}
	return fromDER(format, der)
}

// findBlock returns the first block with a key. A file can also have parameters and certificates.
func findBlock(data []byte, private bool) (*pem.Block, error) {
	var types []string
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		if formats[block.Type] != "" && (!private || strings.HasSuffix(block.Type, "PRIVATE KEY")) {
			return block, nil
		}
		types = append(types, block.Type)
	}
	switch {
	case types == nil:
		return nil, errors.New("crypto: this is no key in PEM format")
	case private:
		return nil, fmt.Errorf("crypto: no private key in a supported format, only %q", types)
	}
	return nil, fmt.Errorf("crypto: no key in a supported format, only %q", types)
}

// isEncrypted reports whether PKCS #8 begins with an algorithm. A plain key begins with its version.
func isEncrypted(der []byte) bool {
	var key struct{ First asn1.RawValue }
	_, err := asn1.Unmarshal(der, &key)
	return err == nil && key.First.Tag == asn1.TagSequence
}

// fromTraditional decrypts the form of RFC 1423, which Node.js uses for pkcs1 and sec1.
func fromTraditional(format string, block *pem.Block, passphrase []byte) (*described, error) {
	//lint:ignore SA1019 the format is weak, but such files exist
	der, err := x509.DecryptPEMBlock(block, passphrase)
	if err == nil {
		if rest, invalid := asn1.Unmarshal(der, &struct{ Version int }{}); invalid == nil && len(rest) == 0 {
			return fromDER(format, der)
		}
	}
	if err == nil || errors.Is(err, x509.IncorrectPasswordError) {
		err = pkcs8.ErrPassphrase
	}
	return nil, fmt.Errorf("crypto: decrypt the key: %w", err)
}

func toBlock(key any, format string) (*pem.Block, error) {
	rsaPrivate, _ := key.(*rsa.PrivateKey)
	rsaPublic, _ := key.(*rsa.PublicKey)
	ecPrivate, _ := key.(*ecdsa.PrivateKey)
	block := new(pem.Block)
	var err error
	switch {
	case format == "pkcs8":
		block.Type = "PRIVATE KEY"
		block.Bytes, err = x509.MarshalPKCS8PrivateKey(key)
	case format == "spki":
		block.Type = "PUBLIC KEY"
		block.Bytes, err = x509.MarshalPKIXPublicKey(key)
	case format == "pkcs1" && rsaPrivate != nil:
		block.Type, block.Bytes = "RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(rsaPrivate)
	case format == "pkcs1" && rsaPublic != nil:
		block.Type, block.Bytes = "RSA PUBLIC KEY", x509.MarshalPKCS1PublicKey(rsaPublic)
	case format == "sec1" && ecPrivate != nil:
		block.Type = "EC PRIVATE KEY"
		block.Bytes, err = x509.MarshalECPrivateKey(ecPrivate)
	default:
		err = fmt.Errorf("crypto: this key cannot be exported as %q", format)
	}
	return block, err
}

var traditionalCiphers = map[int]x509.PEMCipher{128: x509.PEMCipherAES128, 192: x509.PEMCipherAES192, 256: x509.PEMCipherAES256}

// encodeBlock returns DER or PEM, encrypted if there is a passphrase.
func encodeBlock(p *Params, block *pem.Block) (out []byte, err error) {
	switch {
	case p.Passphrase == nil:
	case p.Format == "pkcs8":
		block.Type = pkcs8.BlockType
		block.Bytes, err = pkcs8.Encrypt(block.Bytes, string(p.Passphrase), p.Bits/8, iterations)
	case p.PEM:
		//lint:ignore SA1019 the script has asked for a type that has no other encryption
		block, err = x509.EncryptPEMBlock(rand.Reader, block.Type, block.Bytes, p.Passphrase, traditionalCiphers[p.Bits])
	default:
		err = fmt.Errorf("DER of the type %s has no encryption", p.Format)
	}
	if err != nil {
		return nil, fmt.Errorf("crypto: encrypt the key: %w", err)
	}
	if p.PEM {
		return pem.EncodeToMemory(block), nil
	}
	return block.Bytes, nil
}
