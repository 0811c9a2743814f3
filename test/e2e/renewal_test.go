package e2e

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kith/cert"
	"kith/internal/tier"
)

// A member renews its certificate while it runs. With KITH_LONG the test continues until the first
// certificate has expired.
func TestRenewal(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	w := newTestCluster(t, nil, t.TempDir())
	w.run("", "certs", "ca", "--dir", w.dir).want(t, "certs ca", 0)
	w.run("", "certs", "node", "signer", "--dir", w.dir).want(t, "certs node", 0)
	dir := cert.Dir{Path: w.dir}
	secret := filepath.Join(w.dir, "passphrase")
	if err := os.WriteFile(secret, []byte("correct horse\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	w.run("", "certs", "protect", "--dir", w.dir, "--new-passphrase-file", secret).want(t, "certs protect", 0)

	signer := w.startMember("signer", map[string]any{"ca_key_file": dir.CAKeyPath(), "ca_passphrase_file": secret})
	dir, err := dir.Unlock("correct horse")
	if err != nil {
		t.Fatal(err)
	}
	// Of this lifetime less than a third is left already. It is issued last, because the node warns
	// when only a fifth is left.
	first, err := dir.Issue(cert.NodeOptions{Name: "a", Now: time.Now().Add(-5 * time.Minute), Validity: 7 * time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	a := w.startMember("a", nil, signer)
	var now *x509.Certificate
	renewed := func(before *x509.Certificate) func() bool {
		return func() bool {
			if now, err = dir.Cert("a"); err != nil {
				t.Fatal(err)
			}
			return now.NotAfter.After(before.NotAfter)
		}
	}
	eventually(t, maxWait, "a renews its certificate", renewed(first.Cert))
	w.run("", "certs", "verify", dir.CertPath("a")).want(t, "certs verify", 0, "ok")
	a.run("status").want(t, "status", 0, now.NotAfter.UTC().Format("2006-01-02"))
	if log := signer.log.String() + a.log.String(); strings.Contains(log, "level=") {
		t.Errorf("the members have logged warnings:\n%s", log)
	}
	if !long() {
		return
	}
	eventually(t, 10*time.Minute, "a renews its certificate again", renewed(now))
	if time.Now().Before(first.Cert.NotAfter) {
		t.Error("the first certificate is still valid")
	}
	signer.waitState("alive", "a")
	if events := signer.events("a", "suspect", "dead", "left"); len(events) > 0 {
		t.Errorf("events about a: %v", events)
	}
}
