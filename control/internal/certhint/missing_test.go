package certhint

import (
	"os"
	"path/filepath"
	"testing"

	"kith/cert"
)

func TestCreate(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	for _, name := range []string{"existing/ca.pem", "existing/ca.key", "member/ca.pem", "existing/a.crt", "existing/a.key"} {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, test := range []struct{ name, ca, cert, key, want string }{
		{"all exist", "existing/ca.pem", "existing/a.crt", "existing/a.key", ""},
		{
			"none exist", "pki/ca.pem", "pki/a.crt", "pki/a.key",
			"kith certs ca --dir pki && kith certs node a --dir pki",
		},
		{
			"node missing", "./existing/ca.pem", "./existing/b.crt", "./existing/b.key",
			"kith certs node b --dir existing",
		},
		{
			"other names", "./x/ca_cert.pem", "./y/a.crt", "./y/a.key",
			"kith certs ca --dir x && cp x/ca.pem x/ca_cert.pem && kith certs node a --dir x && " +
				"mkdir -p y && cp x/a.crt y/a.crt && cp x/a.key y/a.key",
		},
		{"only the key exists, which a new one would overwrite", "existing/ca.pem", "existing/cert.pem", "existing/a.key", ""},
		{"only the certificate exists", "existing/ca.pem", "existing/a.crt", "existing/key.pem", ""},
		{"only the CA is missing, and a new one would not fit", "pki/ca.pem", "existing/a.crt", "existing/a.key", ""},
		{"the key of the CA is elsewhere", "member/ca.pem", "member/b.crt", "member/b.key", ""},
		{"issued already", "existing/ca.pem", "a.crt", "a.key", "cp existing/a.crt a.crt && cp existing/a.key a.key"},
		{
			"one file", "existing/ca.pem", "b.pem", "b.pem",
			"kith certs node b --dir existing && (umask 077; cat existing/b.crt existing/b.key > b.pem)",
		},
		{
			"special characters", "my pki/ca.pem", "my pki/it's.crt", "my pki/it's.key",
			`kith certs ca --dir 'my pki' && kith certs node 'it'\''s' --dir 'my pki'`,
		},
		{"current directory", "ca.pem", "a.crt", "a.key", "kith certs ca --dir . && kith certs node a --dir ."},
	} {
		got := Create(&cert.Files{CA: test.ca, Cert: test.cert, Key: test.key})
		if got != filepath.FromSlash(test.want) {
			t.Errorf("%s: Create = %q, want %q", test.name, got, test.want)
		}
	}
}
