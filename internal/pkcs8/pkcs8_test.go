package pkcs8

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"strconv"
	"testing"
)

// The tests of the packages cert and script exchange keys with OpenSSL and Node.js.

func encrypted(t testing.TB, keySize int) (plain, der []byte) {
	t.Helper()
	plain, err := x509.MarshalPKCS8PrivateKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	if err != nil {
		t.Fatal(err)
	}
	if der, err = Encrypt(plain, "secret", keySize, 1); err != nil {
		t.Fatal(err)
	}
	return plain, der
}

func TestDecrypt(t *testing.T) {
	for size := range ciphers {
		plain, der := encrypted(t, size)
		if got, err := Decrypt(der, "secret"); err != nil || !bytes.Equal(got, plain) {
			t.Errorf("Decrypt with AES-%d = %x, %v, want %x", 8*size, got, err, plain)
		}
		for i := range 1000 { // enough that some have valid padding
			if _, err := Decrypt(der, strconv.Itoa(i)); !errors.Is(err, ErrPassphrase) {
				t.Fatalf("Decrypt with the passphrase %d = %v, want %v", i, err, ErrPassphrase)
			}
		}
	}
}

func FuzzParseEncryption(f *testing.F) {
	_, der := encrypted(f, 32)
	f.Add(der)
	f.Fuzz(func(t *testing.T, der []byte) {
		if e, err := parseEncryption(der); err == nil && (len(e.data)%16 != 0 || e.iterations > maxIterations) {
			t.Errorf("parseEncryption accepted %d bytes with %d iterations", len(e.data), e.iterations)
		}
	})
}
