package cert

import (
	"bytes"
	"crypto/x509"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"testing"
	"time"
)

func dirWith(t *testing.T, o CAOptions, names ...string) (Dir, *lines) {
	t.Helper()
	log := new(lines)
	d := Dir{Path: t.TempDir(), Logger: slog.New(slog.NewTextHandler(log, nil))}
	must[*CA](t)(d.CreateCA(o))
	for _, name := range names {
		must[*Pair](t)(d.Issue(NodeOptions{Name: name}))
	}
	return d, log
}

func overwrite(t *testing.T, path string, parts ...[]byte) {
	t.Helper()
	if err := os.WriteFile(path, slices.Concat(parts...), 0o600); err != nil {
		t.Fatal(err)
	}
}

func loadNode(d Dir, name string) (*Snapshot, error) {
	return (&Files{CA: d.CAPath(), Cert: d.CertPath(name), Key: d.KeyPath(name), CRL: d.CRLPath()}).Load()
}

func TestDir_RenewCA(t *testing.T) {
	d, _ := dirWith(t, CAOptions{Validity: 10 * day}, "a", "b")
	must[*x509.RevocationList](t)(d.Revoke("b"))
	old, other := must[*CA](t)(d.CA()).Cert, EncodeCerts(caNow(t, "other").Cert)
	overwrite(t, d.CAPath(), other, EncodeCerts(old))
	if _, err := d.RenewCA(9 * day); !errors.Is(err, ErrNotLater) {
		t.Errorf("RenewCA for less than is left = %v, want ErrNotLater", err)
	}
	next := must[*x509.Certificate](t)(d.RenewCA(0))
	if !sameContents(old, next) || !next.NotBefore.Equal(old.NotBefore) || time.Until(next.NotAfter) < caValidity-day {
		t.Errorf("the new certificate is valid from %v to %v, or has other contents", next.NotBefore, next.NotAfter)
	}
	if got := must[[]byte](t)(os.ReadFile(d.CAPath())); !bytes.Equal(got, append(other, EncodeCerts(next)...)) {
		t.Errorf("ca.pem has\n%s", got)
	}
	for name, want := range map[string]Reason{"a": "", "b": Revoked} {
		if _, err := loadNode(d, name); ReasonOf(err) != want || want == "" && err != nil {
			t.Errorf("load %s = %v, want the reason %q", name, err, want)
		}
	}
	sub := made{by: caNow(t, "root"), edit: until(day)}.make(t, "sub")
	if _, err := sub.ExtendSelf(0, time.Time{}); !errors.Is(err, ErrNotRoot) {
		t.Errorf("ExtendSelf of an intermediate = %v, want ErrNotRoot", err)
	}
}

func TestDir_RenewFrom(t *testing.T) {
	old, _ := dirWith(t, CAOptions{}, "a", "revoked", "taken", "later")
	next, log := dirWith(t, CAOptions{}, "taken")
	long := must[*Pair](t)(old.Issue(NodeOptions{Name: "long", Validity: 400 * day}))
	must[*x509.RevocationList](t)(old.Revoke("revoked"))
	overwrite(t, old.CertPath("foreign"), must[[]byte](t)(os.ReadFile(next.CertPath("taken"))))
	if err := os.Remove(old.CAKeyPath()); err != nil {
		t.Fatal(err)
	}
	must[*x509.Certificate](t)(next.RenewFrom(old, "a", 0))
	if _, err := (&Files{CA: next.CAPath(), Cert: next.CertPath("a"), Key: old.KeyPath("a")}).Load(); err != nil {
		t.Errorf("the new certificate with the old key: %v", err)
	}
	if c := must[*x509.Certificate](t)(next.RenewFrom(old, "long", 0)); !c.NotAfter.After(long.Cert.NotAfter) || log.count("WARN") > 0 {
		t.Errorf("the new certificate expires at %v, the old one at %v; log:\n%s", c.NotAfter, long.Cert.NotAfter, log.take())
	}
	if must[*x509.Certificate](t)(next.RenewFrom(old, "later", day)); log.count("does not expire later") != 1 {
		t.Errorf("no warning about a shorter certificate:\n%s", log.take())
	}
	must[*x509.RevocationList](t)(next.Revoke("later"))
	for name, want := range map[string]Reason{"revoked": Revoked, "later": Revoked, "foreign": UnknownAuthority} {
		if _, err := next.RenewFrom(old, name, 0); ReasonOf(err) != want {
			t.Errorf("RenewFrom(%s) = %v, want the reason %v", name, err, want)
		}
	}
	for name, want := range map[string]error{"taken": fs.ErrExist, "missing": fs.ErrNotExist} {
		if _, err := next.RenewFrom(old, name, 0); !errors.Is(err, want) {
			t.Errorf("RenewFrom(%s) = %v, want %v", name, err, want)
		}
	}
}

func TestDir_RenewKeepsAKeyInTheSameFile(t *testing.T) {
	d, _ := dirWith(t, CAOptions{}, "a")
	key := must[[]byte](t)(os.ReadFile(d.KeyPath("a")))
	overwrite(t, d.KeyPath("a"), key, must[[]byte](t)(os.ReadFile(d.CertPath("a"))))
	if err := os.Rename(d.KeyPath("a"), d.CertPath("a")); err != nil {
		t.Fatal(err)
	}
	before := must[fs.FileInfo](t)(os.Stat(d.CertPath("a"))).Mode()
	next := must[*x509.Certificate](t)(d.Renew("a", 0))
	got, mode := must[[]byte](t)(os.ReadFile(d.CertPath("a"))), must[fs.FileInfo](t)(os.Stat(d.CertPath("a"))).Mode()
	if !bytes.Equal(got, append(EncodeCerts(next), key...)) || mode != before {
		t.Errorf("a.crt has the mode %v, want %v, and\n%s", mode, before, got)
	}
}
