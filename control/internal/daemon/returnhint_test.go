package daemon

import (
	"crypto/x509/pkix"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster"
)

// The directory of the CA has no file for an invited node, so kith certs renew cannot help it.
func TestReturnHint(t *testing.T) {
	ca, errCA := cert.CreateCA(cert.CAOptions{})
	key, errKey := cert.GenerateKey(cert.Ed25519)
	if errCA != nil || errKey != nil {
		t.Fatal(errCA, errKey)
	}
	leaf, err := ca.Certify(key.Public(), pkix.Name{CommonName: "a", SerialNumber: strings.Repeat("0f", 16)}, nil, time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	conf := &cluster.Config{Cert: filepath.Join(t.TempDir(), "node.crt"), Key: "pki/node.key"}
	if err := os.WriteFile(conf.Cert, cert.EncodeCerts(leaf), 0o644); err != nil {
		t.Fatal(err)
	}
	for want, e := range map[string]*cluster.InvitationError{
		"run kith join with a valid token": {Reason: cluster.RefusedNotRenewed},
		"start the signer":                 {Reason: cluster.RefusedNoSigner, Temporary: true},
		"set the clock":                    {Reason: cluster.RefusedClock},
	} {
		if got := returnHint(e, conf); !strings.Contains(got, want) {
			t.Errorf("returnHint(%s) = %q, want %q", e.Reason, got, want)
		}
	}
}
