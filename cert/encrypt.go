package cert

import (
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/text/unicode/norm"

	"kith/internal/pkcs8"
	"kith/internal/safetext"
)

var (
	// ErrEncrypted means that a passphrase is needed to read a private key.
	ErrEncrypted = errors.New("the key is encrypted with a passphrase")
	// ErrPassphrase means that the passphrase of a private key is wrong.
	ErrPassphrase = errors.New("wrong passphrase")
	// ErrEncryption means that a private key is encrypted in a way that this package cannot read, whatever
	// the passphrase. The error names the method, and a command that converts the key.
	ErrEncryption = errors.New("unsupported encryption")
)

// iterations is what OWASP recommends for PBKDF2 with HMAC-SHA256. It takes about 0.2 s.
const iterations = 600_000

// encryptKey encodes a private key in PEM (PKCS#8), encrypted with AES-256 unless the passphrase is
// empty.
func encryptKey(key crypto.Signer, passphrase string) ([]byte, error) {
	if passphrase == "" {
		return EncodeKey(key)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, errorf("encode key: %w", err)
	}
	if der, err = pkcs8.Encrypt(der, passphrase, 32, iterations); err != nil {
		return nil, errorf("encrypt key: %w", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: pkcs8.BlockType, Bytes: der}), nil
}

// decryptKey reads an encrypted key, or says how OpenSSL converts it.
func decryptKey(b *pem.Block, passphrase string) (crypto.Signer, error) {
	method := unsupportedMethod(b)
	switch {
	case passphrase == "":
		return nil, &formatError{
			err: ErrEncrypted, purpose: "write a copy of the key without one", suffix: ".plain",
			command: "openssl pkey -in FILE -out NEW" + method.Options(),
		}
	case method != nil:
		return nil, &formatError{
			err: fmt.Errorf("%w: %s", ErrEncryption, method.Name), purpose: "write a copy of the key with AES-256 and PBKDF2", suffix: ".aes",
			command: fmt.Sprintf("openssl pkcs8 -topk8 -v2 aes-256-cbc -iter %d -in FILE -out NEW%s", iterations, method.Options()),
		}
	}
	der, err := pkcs8.Decrypt(b.Bytes, passphrase)
	if errors.Is(err, pkcs8.ErrPassphrase) {
		return nil, wrongPassphrase(b.Bytes, passphrase)
	}
	if err != nil {
		return nil, errorf("encrypted key: %w", err)
	}
	return parseKey(&pem.Block{Type: blockKey, Bytes: der}, "")
}

// wrongPassphrase finds out whether only the Unicode form is wrong, which a person cannot see. The other form is
// not accepted, because other programs would not open the key with it.
func wrongPassphrase(encrypted []byte, passphrase string) error {
	for form, name := range map[norm.Form]string{norm.NFC: "composed characters (NFC)", norm.NFD: "decomposed characters (NFD)"} {
		if form.IsNormalString(passphrase) {
			continue
		}
		if _, err := pkcs8.Decrypt(encrypted, form.String(passphrase)); err == nil {
			return errorf("%w: it is the right text in another Unicode form; the key needs %s", ErrPassphrase, name)
		}
	}
	return errorf("%w", ErrPassphrase)
}

// unsupportedMethod returns nil unless the encryption of b is valid but not implemented. The traditional
// format is not, because it derives its key with one round of MD5.
func unsupportedMethod(b *pem.Block) *pkcs8.UnsupportedError {
	cipher, _, _ := strings.Cut(b.Headers["DEK-Info"], ",")
	if cipher == "" {
		return pkcs8.Unsupported(b.Bytes)
	}
	name := "the traditional format of OpenSSL (DEK-Info: " + safetext.Line(cipher, 40) + ")"
	return &pkcs8.UnsupportedError{Name: name, Legacy: cipher == "DES-CBC"}
}
