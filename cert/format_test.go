//go:build unix

package cert

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"kith/internal/tier"
)

// shell runs a command line without a terminal, so that OpenSSL reads the passphrase from standard input.
func (o openssl) shell(line string) {
	o.t.Helper()
	cmd := exec.Command("sh", "-ec", line)
	cmd.Dir, cmd.Stdin, cmd.SysProcAttr = o.dir, strings.NewReader(strings.Repeat("secret\n", 3)), &syscall.SysProcAttr{Setsid: true}
	if out, err := cmd.CombinedOutput(); err != nil {
		o.t.Fatalf("%s: %v\n%s", line, err, out)
	}
}

// follow runs the command at the end of an error, checks that it has not changed the file, and returns the
// path of the copy.
func (o openssl) follow(err error, file, want string) (copied string) {
	o.t.Helper()
	e, ok := errors.AsType[*formatError](err)
	if !ok || !strings.Contains(err.Error(), want) {
		o.t.Fatalf("error = %v, want %q and a command", err, want)
	}
	before := must[[]byte](o.t)(os.ReadFile(file))
	_, command, _ := strings.Cut(err.Error(), " and use that: ")
	o.shell(command)
	if !bytes.Equal(must[[]byte](o.t)(os.ReadFile(file)), before) {
		o.t.Fatalf("%s has changed its input", command)
	}
	copied = file + e.suffix
	hasKey := bytes.Contains(must[[]byte](o.t)(os.ReadFile(copied)), []byte(blockKey))
	if mode := must[os.FileInfo](o.t)(os.Stat(copied)).Mode().Perm(); hasKey && mode != keyMode {
		o.t.Errorf("%s has written a key with mode %v", command, mode)
	}
	return copied
}

// The file "it's $x" shows that the commands quote their paths.
func TestOpenSSL_SuggestedCommandsConvertFiles(t *testing.T) {
	tier.Integration(t)
	const pass, legacy = " -passout pass:secret", " -provider default -provider legacy"
	for _, c := range []struct{ field, make, want string }{
		{"Cert", "openssl x509 -in a.crt -outform der", "DER, a certificate"},
		{"CA", "openssl x509 -in ca.pem -outform der", "DER, a certificate"},
		{"Cert", "openssl crl2pkcs7 -nocrl -certfile a.crt -outform der", "PKCS #7"},
		{"CA", "openssl crl2pkcs7 -nocrl -certfile ca.pem", "PKCS7 instead of CERTIFICATE"},
		{"Key", "openssl pkcs8 -topk8 -nocrypt -in a.key -outform der", "DER, a private key"},
		{"Key", "openssl ec -in a.key -outform der", "DER, a private key"},
		{"Key", "openssl pkcs8 -topk8 -in a.key -outform der" + pass, "DER, an encrypted private key"},
		{"Key", "openssl pkcs12 -export -in a.crt -inkey a.key" + pass, "PKCS #12"},
		{"Cert", "openssl pkcs12 -export -legacy -in a.crt -inkey a.key" + pass, "PKCS #12 with RC2"},
		{"Key", "base64 < a.key", "base64 once more"},
		{"Key", "openssl pkcs8 -topk8 -in a.key" + pass, "encrypted with a passphrase"},
		{"Key", "cat a.crt; openssl ec -aes256 -in a.key" + pass, "encrypted with a passphrase"},
		{"Key", "openssl pkcs8 -topk8 -v1 PBE-MD5-DES -in a.key" + pass + legacy, "encrypted with a passphrase"},
	} {
		t.Run(c.make, func(t *testing.T) {
			o := newOpenSSL(t)
			d := Dir{Path: o.dir}
			must[*CA](t)(d.CreateCA(CAOptions{}))
			pair := must[*Pair](t)(d.Issue(NodeOptions{Name: "a", Kind: P256}))
			o.shell("(" + c.make + `) > it\'s\ \$x`)
			f := o.files("a")
			path := map[string]*string{"CA": &f.CA, "Cert": &f.Cert, "Key": &f.Key}[c.field]
			*path = o.path("it's $x")
			_, err := f.Load()
			*path = o.follow(err, *path, c.want)
			if s, err := f.Load(); err != nil || !s.Leaf.Equal(pair.Cert) {
				t.Errorf("Load of the copy = %v, want the certificate of a", err)
			}
		})
	}
}

func TestOpenSSL_SuggestedCommandConvertsList(t *testing.T) {
	tier.Integration(t)
	o := newOpenSSL(t)
	must[*CA](t)(Dir{Path: o.dir}.CreateCA(CAOptions{}))
	o.run("crl -in ca.crl -outform der -out list")
	err := &FileError{o.path("list"), formatProblem(must[[]byte](t)(os.ReadFile(o.path("list"))))}
	if _, err := (&Files{CA: o.path("ca.pem"), CRL: o.follow(err, err.File, "DER, a revocation list")}).LoadTrust(); err != nil {
		t.Errorf("LoadTrust of the copy = %v", err)
	}
}

func TestOpenSSL_UnsupportedEncryptionIsNamed(t *testing.T) {
	tier.Integration(t)
	const legacy = " -provider default -provider legacy"
	for _, c := range []struct{ make, want string }{
		{"ec -aes256", "the traditional format of OpenSSL (DEK-Info: AES-256-CBC)"},
		{"ec -des" + legacy, "(DEK-Info: DES-CBC)"},
		{"pkcs8 -topk8 -v2 des3", "3DES"},
		{"pkcs8 -topk8 -scrypt", "scrypt"},
		{"pkcs8 -topk8 -v2 camellia256", "Camellia"},
		{"pkcs8 -topk8 -v2 aria256", "ARIA"},
		{"pkcs8 -topk8 -v2 aes256 -v2prf hmacWithSHA224", "PBKDF2 with another hash"},
		{"pkcs8 -topk8 -v1 PBE-SHA1-3DES", "3DES with the key derivation of PKCS #12"},
		{"pkcs8 -topk8 -v1 PBE-SHA1-RC2-40" + legacy, "RC2 or RC4"},
		{"pkcs8 -topk8 -v1 PBE-MD5-DES" + legacy, "PBKDF1"},
	} {
		t.Run(c.make, func(t *testing.T) {
			o := newOpenSSL(t)
			d := Dir{Path: o.dir}
			ca := must[*CA](t)(d.CreateCA(CAOptions{Kind: P256}))
			o.shell("openssl " + c.make + " -in ca.key -passout pass:secret -out new; mv new ca.key")
			_, err := d.Unlock("secret")
			if !errors.Is(err, ErrEncryption) || errors.Is(err, ErrEncrypted) || !strings.Contains(err.Error(), c.want) {
				t.Fatalf("Unlock = %v, want only %v, with %q", err, ErrEncryption, c.want)
			}
			// Each conversion derives two keys with 600,000 iterations. One of each command is enough.
			if !slices.Contains([]string{"3DES", "PBKDF1", "(DEK-Info: DES-CBC)"}, c.want) {
				return
			}
			if err := os.Rename(o.follow(err, d.CAKeyPath(), c.want), d.CAKeyPath()); err != nil {
				t.Fatal(err)
			}
			if _, err := d.CA(); !errors.Is(err, ErrEncrypted) {
				t.Errorf("CA after the conversion = %v, want %v", err, ErrEncrypted)
			}
			if open := must[Dir](t)(d.Unlock("secret")); !samePublic(open.unlocked.Key, ca.Cert.PublicKey) {
				t.Error("the copy has another key")
			}
		})
	}
}
