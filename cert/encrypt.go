package cert

import (
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"

	"kith/internal/pkcs8"
)

var (
	// ErrEncrypted means that a passphrase is needed to read a private key.
	ErrEncrypted = errors.New("the key is encrypted with a passphrase")
	// ErrPassphrase means that the passphrase of a private key is wrong.
	ErrPassphrase = errors.New("wrong passphrase")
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
		return nil, fmt.Errorf("cert: encode key: %w", err)
	}
	if der, err = pkcs8.Encrypt(der, passphrase, 32, iterations); err != nil {
		return nil, fmt.Errorf("cert: encrypt key: %w", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: pkcs8.BlockType, Bytes: der}), nil
}

func decryptKey(der []byte, passphrase string) (crypto.Signer, error) {
	der, err := pkcs8.Decrypt(der, passphrase)
	if errors.Is(err, pkcs8.ErrPassphrase) {
		return nil, fmt.Errorf("cert: %w", ErrPassphrase)
	}
	if err != nil {
		return nil, fmt.Errorf("cert: encrypted key: %w", err)
	}
	return parseKey(&pem.Block{Type: blockKey, Bytes: der}, "")
}
