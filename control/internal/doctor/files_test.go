package doctor

import (
	"os"
	"strings"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster"
)

// A node keeps a renewed certificate elsewhere if it cannot write the file, as with a secret of Kubernetes.
func TestCertificate_RenewedElsewhere(t *testing.T) {
	dir := cert.Dir{Path: t.TempDir()}
	issued := time.Now().AddDate(0, 0, -100)
	ca, err := cert.CreateCA(cert.CAOptions{Now: issued})
	if err != nil {
		t.Fatal(err)
	}
	a, err := ca.Issue(cert.NodeOptions{Name: "a", Now: issued}) // for 90 days
	if err != nil {
		t.Fatal(err)
	}
	next, err := ca.Extend(a.Cert, cert.ExtendAt(a.Cert))
	if err != nil {
		t.Fatal(err)
	}
	key, err := cert.EncodeKey(a.Key)
	if err != nil {
		t.Fatal(err)
	}
	for path, data := range map[string][]byte{
		dir.CAPath(): cert.EncodeCerts(ca.Cert), dir.CertPath("a"): cert.EncodeCerts(a.Cert), dir.KeyPath("a"): key,
		dir.KeyPath("a") + ".state.crt": cert.EncodeCerts(next),
	} {
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	n := &cluster.Node{CA: dir.CAPath(), Cert: dir.CertPath("a"), Key: dir.KeyPath("a")}
	if got := certificate(n, new(n.Status())); !got.OK || !strings.Contains(got.Found, next.NotAfter.Local().Format(time.DateOnly)) {
		t.Errorf("certificate = %+v, want the renewed one, until %v", got, next.NotAfter)
	}
	if _, err := n.CheckSeeds(t.Context()); err != nil {
		t.Errorf("CheckSeeds = %v, want no error", err)
	}
}
