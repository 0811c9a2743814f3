package webcrypto

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"strings"
	"testing"
)

func run(t *testing.T, operation string, p Params, in ...[]byte) any {
	t.Helper()
	out, err := Run(operation, &p, in)
	if err != nil {
		t.Fatalf("Run(%s, %+v) = %v", operation, p, err)
	}
	return out
}

func fromHex(t *testing.T, text string) []byte {
	t.Helper()
	b, err := hex.DecodeString(text)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// The vector of RFC 3394, section 4.6.
func TestRun_KeyWrap(t *testing.T) {
	key := fromHex(t, "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f")
	data := fromHex(t, "00112233445566778899aabbccddeeff000102030405060708090a0b0c0d0e0f")
	want := fromHex(t, "28c9f404c4b810f4cbccb35cfb87f8263f5786e2d80ed326cbc7f0e71a99f43bfb988b9b7a02dd21")
	got := run(t, "encrypt", Params{Cipher: "kw"}, key, nil, nil, data).([]byte)
	if !bytes.Equal(got, want) {
		t.Errorf("wrapped key = %x, want %x", got, want)
	}
	if got := run(t, "decrypt", Params{Cipher: "kw"}, key, nil, nil, want).([]byte); !bytes.Equal(got, data) {
		t.Errorf("unwrapped key = %x, want %x", got, data)
	}
}

func TestRun_Errors(t *testing.T) {
	aes, iv := make([]byte, 16), make([]byte, 16)
	iv[15] = 0xff
	damaged := run(t, "encrypt", Params{Cipher: "cbc"}, aes, iv, nil, []byte("x")).([]byte)
	damaged[0] ^= 1
	for _, test := range []struct {
		operation string
		p         Params
		in        [][]byte
		want      string
	}{
		{"none", Params{}, nil, "no operation"},
		{"hash", Params{}, [][]byte{nil}, "with 1 inputs"},
		{"hash", Params{Hash: "md4"}, nil, `no hash "md4"`},
		{"update", Params{Hash: "sha256"}, [][]byte{nil, nil}, "invalid hash state"},
		{"parse", Params{}, [][]byte{[]byte("x")}, "no key in PEM format"},
		{"parse", Params{}, [][]byte{[]byte("-----BEGIN OPENSSH PRIVATE KEY-----\n-----END OPENSSH PRIVATE KEY-----\n")}, "OPENSSH PRIVATE KEY"},
		{"parse", Params{Format: "pkcs8"}, [][]byte{{0x30, 2, 0x30, 0}}, "pass it as { key, passphrase }"},
		{"import", Params{Format: "jwk"}, [][]byte{[]byte(`{"kty": "EC", "crv": "P-1"}`)}, "no curve"},
		{"generate", Params{Key: "rsa", Bits: 1 << 20}, nil, "at most 4096"},
		{"generate", Params{Key: "dsa"}, nil, `no type "dsa"`},
		{"pbkdf2", Params{Hash: "sha1", Iterations: 1 << 30, Length: 20}, [][]byte{nil, nil}, "iterations"},
		{"hkdf", Params{Hash: "sha1", Length: -1}, [][]byte{nil, nil, nil}, "length"},
		{"encrypt", Params{Cipher: "cbc"}, [][]byte{aes, aes[:3], nil, nil}, "initialization vector"},
		{"encrypt", Params{Cipher: "cbc"}, [][]byte{aes[:3], iv, nil, nil}, "AES key"},
		{"encrypt", Params{Cipher: "gcm", Tag: 3}, [][]byte{aes, iv[:12], nil, nil}, "tag"},
		{"encrypt", Params{Cipher: "ctr", Bits: 1}, [][]byte{aes, iv, nil, make([]byte, 33)}, "overflows"},
		{"decrypt", Params{Cipher: "cbc"}, [][]byte{aes, iv, nil, damaged[:15]}, ErrData.Error()},
		{"decrypt", Params{Cipher: "kw"}, [][]byte{aes, nil, nil, make([]byte, 24)}, ErrData.Error()},
	} {
		if out, err := Run(test.operation, &test.p, test.in); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("Run(%s, %+v) = %v, %v, want an error with %q", test.operation, test.p, out, err, test.want)
		}
	}
}

// Every key that is accepted has the same form after an export as a JSON Web Key.
func FuzzParseKey(f *testing.F) {
	for _, kind := range []string{"ec", "ed25519", "x25519"} {
		key, err := generateKey(&Params{Key: kind, Curve: "P-256"}, nil)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(key.(*described).DER, "pkcs8")
		j, err := exportKey(&Params{Format: "jwk"}, [][]byte{key.(*described).DER})
		if err != nil {
			f.Fatal(err)
		}
		text, _ := json.Marshal(j)
		f.Add(text, "jwk")
		for _, format := range []string{"pkcs8", "sec1"} {
			if file, err := exportKey(&Params{Format: format, PEM: true, Passphrase: []byte{}, Bits: 128}, [][]byte{key.(*described).DER}); err == nil {
				f.Add(file.([]byte), "")
			}
		}
	}
	f.Add([]byte("-----BEGIN PUBLIC KEY-----\nMCowBQYDK2VwAyEA\n-----END PUBLIC KEY-----"), "")
	f.Add([]byte{4, 1, 2}, "raw")
	f.Fuzz(func(t *testing.T, data []byte, format string) {
		operation := "parse"
		if format == "jwk" || format == "raw" {
			operation = "import"
		}
		found, err := Run(operation, &Params{Format: format, Key: "ec", Curve: "P-256", Passphrase: []byte{}}, [][]byte{data})
		if err != nil {
			return
		}
		key := found.(*described)
		j, err := Run("export", &Params{Format: "jwk"}, [][]byte{key.DER})
		if err != nil {
			return // RSA keys with more than two primes, and curves without a JSON Web Key
		}
		text, err := json.Marshal(j)
		if err != nil {
			t.Fatal(err)
		}
		again, err := Run("import", &Params{Format: "jwk"}, [][]byte{text})
		if err == nil && !bytes.Equal(again.(*described).DER, key.DER) {
			t.Errorf("%s = %x after the export, want %x", text, again.(*described).DER, key.DER)
		}
	})
}
