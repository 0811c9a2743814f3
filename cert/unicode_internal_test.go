package cert

import (
	"encoding/pem"
	"errors"
	"strings"
	"testing"

	"kith/internal/pkcs8"
)

func TestDecryptKey_UnicodeForms(t *testing.T) {
	key, err := GenerateKey(Ed25519)
	if err != nil {
		t.Fatal(err)
	}
	text, err := EncodeKey(key)
	if err != nil {
		t.Fatal(err)
	}
	plain, _ := pem.Decode(text)
	for _, c := range []struct{ right, typed, want string }{
		{"caf\u00e9", "cafe\u0301", "(NFC)"},
		{"cafe\u0301", "caf\u00e9", "(NFD)"},
		{"caf\u00e9", "the\u0301", "wrong passphrase"},
	} {
		der, err := pkcs8.Encrypt(plain.Bytes, c.right, 32, 1000)
		if err != nil {
			t.Fatal(err)
		}
		_, err = decryptKey(&pem.Block{Type: pkcs8.BlockType, Bytes: der}, c.typed)
		if !errors.Is(err, ErrPassphrase) || !strings.HasSuffix(err.Error(), c.want) {
			t.Errorf("decryptKey(%+q) = %v, want ErrPassphrase that ends with %q", c.typed, err, c.want)
		}
	}
}
