package secret

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"os"
	"strings"
	"testing"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// keys returns the forms in which users keep private keys in variables.
func keys() (all []string) {
	p256, p384 := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), must(ecdsa.GenerateKey(elliptic.P384(), rand.Reader))
	for _, b := range []*pem.Block{
		{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(ed25519.NewKeyFromSeed([]byte(rand.Text() + "123456"))))},
		{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(p256))},
		{Type: "EC PRIVATE KEY", Bytes: must(x509.MarshalECPrivateKey(p256))},
		{Type: "EC PRIVATE KEY", Bytes: must(x509.MarshalECPrivateKey(p384))},
	} {
		text := string(pem.EncodeToMemory(b))
		lines := strings.Split(text, "\n")
		all = append(all, text, strings.ReplaceAll(text, "\n", " "), strings.ReplaceAll(text, "\n", `\n`), strings.Join(lines[1:len(lines)-2], "\n"),
			base64.StdEncoding.EncodeToString([]byte(text)), base64.StdEncoding.EncodeToString(b.Bytes))
	}
	return all
}

func TestHide(t *testing.T) {
	for _, key := range keys() {
		if !IsKey(key) || KeyPath(key) != Hidden || Path("./"+key) != Hidden {
			t.Errorf("%q is not recognized as a key", key)
		}
		for _, format := range []string{"open %s: no such file", "%q is unknown", "--set key_file=%s", "pki/%s.crt", "%[1]s and %[1]s", "%.80s…"} {
			if got := Hide(fmt.Sprintf(format, key)); hasWord(got) || !strings.Contains(got, Hidden) {
				t.Errorf("Hide(%q of %q) = %q", format, key, got)
			}
		}
	}
	for _, text := range []string{
		"", "pki/a.key: PRIVATE KEY instead of CERTIFICATE", "begins with -----BEGIN PRIVATE KEY-----",
		"kith://MIGJ8w3XPdY5hRk2vQn7tBcZ4sLfA9mUe6TgKx1DpWoN@10.0.0.1:24080", strings.Repeat("3f", 32),
	} {
		if got := Hide(text); got != text {
			t.Errorf("Hide(%q) = %q, want no change", text, got)
		}
	}
}

func TestPaths(t *testing.T) {
	t.Chdir(t.TempDir())
	hexName := strings.Repeat("ab", 32)
	for _, name := range []string{hexName, "pass", "Zk3v9QpL2mXw8RtY5nBc"} {
		if err := os.WriteFile(name, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Mkdir("run", 0o700); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		path                string
		key, hidden, tokens bool
	}{
		{"pass", false, false, false},
		{"run/missing-file-with-a-long-name", false, false, false},
		{"./missing", false, false, false},
		{"missing.txt", false, false, false},
		{"hunter2", false, true, false},
		{"correct/horse battery", false, true, true},
		{"/k3v9QpL2mXw8RtY5nBc", false, true, true},
		{"Zk3v9QpL2mXw8RtY5nBc", false, false, true},
		{"my-dashboard.token", false, true, false},
		{"my-dashboard-token", false, true, false},
		{hexName, false, false, true},
		{strings.Repeat("cd", 32), true, true, true},
		{"0x" + strings.Repeat("cd", 32) + "\n", true, true, true},
	} {
		if key, hidden, token := IsKey(c.path), Path(c.path) == Hidden, IsToken(c.path); key != c.key || hidden != c.hidden || token != c.tokens {
			t.Errorf("%q: key %v, hidden %v, token %v, want %v, %v, %v", c.path, key, hidden, token, c.key, c.hidden, c.tokens)
		}
	}
}

func FuzzHide(f *testing.F) {
	key := keys()[0]
	f.Add("before ", " after")
	f.Add("PRIVATE KEY-----", "PRIVATE KEY-----")
	f.Fuzz(func(t *testing.T, before, after string) {
		if got := Hide(before + key + after); strings.Contains(got, strings.Split(key, "\n")[1]) {
			t.Errorf("Hide(%q + key + %q) = %q", before, after, got)
		}
	})
}
