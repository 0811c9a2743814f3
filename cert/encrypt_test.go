package cert

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kith/internal/tier"
)

func TestDir_Passphrase(t *testing.T) {
	tier.Integration(t)
	d := Dir{Path: t.TempDir()}
	ca := must[*CA](t)(d.CreateCA(CAOptions{Passphrase: "Grüße 1"}))
	if _, err := d.Issue(NodeOptions{Name: "a"}); !errors.Is(err, ErrEncrypted) {
		t.Errorf("Issue without the passphrase = %v, want %v", err, ErrEncrypted)
	}
	for _, wrong := range []string{"Grüße 2", "x"} {
		if _, err := d.Unlock(wrong); !errors.Is(err, ErrPassphrase) {
			t.Errorf("Unlock(%q) = %v, want %v", wrong, err, ErrPassphrase)
		}
	}
	open := must[Dir](t)(d.Unlock("Grüße 1"))
	must[*Pair](t)(open.Issue(NodeOptions{Name: "a"}))
	if err := open.SetPassphrase("new"); err != nil {
		t.Fatal(err)
	}
	open = must[Dir](t)(d.Unlock("new"))
	if err := open.SetPassphrase(""); err != nil {
		t.Fatal(err)
	}
	if again := must[*CA](t)(d.CA()); !samePublic(again.Key, ca.Cert.PublicKey) {
		t.Error("another key after the passphrase was removed")
	}
	if got := must[Dir](t)(d.Unlock("not needed")); got.unlocked == nil {
		t.Error("Unlock of a key without a passphrase failed")
	}
}

func TestOpenSSL_EncryptedKeys(t *testing.T) {
	tier.Integration(t)
	o := newOpenSSL(t)
	key := newKey(t, P256)
	if err := os.WriteFile(filepath.Join(o.dir, "ours"), must[[]byte](t)(encryptKey(key, "secret")), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, options := range []string{
		"pkey", // without a new passphrase
		"pkcs8 -topk8 -passout pass:other",
		"pkcs8 -topk8 -passout pass:other -v2 aes-128-cbc -v2prf hmacWithSHA512 -iter 10",
		"pkcs8 -topk8 -passout pass:other -v2 aes-192-cbc -v2prf hmacWithSHA1",
	} {
		o.run(options + " -in ours -passin pass:secret -out theirs")
		got, err := decodeKey(must[[]byte](t)(os.ReadFile(filepath.Join(o.dir, "theirs"))), "other")
		if err != nil || !samePublic(got, key.Public()) {
			t.Errorf("key from openssl %s = %v, want ours", options, err)
		}
	}
	o.run("pkcs8 -topk8 -scrypt -passout pass:other -in ours -passin pass:secret -out theirs")
	if _, err := decodeKey(must[[]byte](t)(os.ReadFile(filepath.Join(o.dir, "theirs"))), "other"); err == nil || !strings.Contains(err.Error(), "openssl pkcs8 -topk8") {
		t.Errorf("key with scrypt = %v, want an error with the command that converts it", err)
	}
}
