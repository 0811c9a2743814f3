package cert

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"math/big"
	"os"
	"testing"
	"time"
)

func TestCertify(t *testing.T) {
	ca, key := newCA(t, "ours"), newKey(t, Ed25519)
	c := must[*x509.Certificate](t)(ca.Certify(key.Public(), pkix.Name{CommonName: "a", SerialNumber: "01"}, big.NewInt(7), day, noon))
	if !samePublic(key, c.PublicKey) || c.SerialNumber.Int64() != 7 || c.Subject.SerialNumber != "01" || CheckName(c, "a") != nil {
		t.Errorf("certificate of %s with serial %v and the hosts %v, want those given", c.Subject, c.SerialNumber, c.DNSNames)
	}
	if _, err := ca.Certify(key.Public(), pkix.Name{}, nil, 0, noon); err == nil {
		t.Error("Certify accepts a subject without a name")
	}
	list := must[*x509.RevocationList](t)(ca.MergeSerials(trustIn(t, nil, ca), noon, big.NewInt(7)))
	if r := trustIn(t, []*x509.RevocationList{list}, ca).RevocationsOf(ca.Cert); !r.Revoked(c.SerialNumber) || r.Revoked(big.NewInt(8)) {
		t.Error("MergeSerials has not revoked exactly the given number")
	}
}

func TestCA_Revive(t *testing.T) {
	ca := newCA(t, "ours")
	old := must[*Pair](t)(ca.Issue(NodeOptions{Name: "a", Now: noon, Validity: day})).Cert
	for _, c := range []struct {
		by    *CA
		after time.Duration
		want  Reason
	}{{ca, 2 * day, ""}, {ca, day, Invalid}, {ca, 4000 * day, Expired}, {newCA(t, "other"), 2 * day, UnknownAuthority}} {
		next, err := c.by.Revive(old, noon.Add(c.after))
		if err == nil {
			err = errors.Join(checkExtended(old, next), trustIn(t, nil, ca).Verify([]*x509.Certificate{next}, noon.Add(c.after)))
		}
		if ReasonOf(err) != c.want || (err == nil) != (c.want == "") {
			t.Errorf("Revive after %v = %v, want the reason %q", c.after, err, c.want)
		}
	}
}

func TestFiles_Revive(t *testing.T) {
	ago := func(days time.Duration) time.Time { return time.Now().Add(-days * day) }
	ca := must[*CA](t)(CreateCA(CAOptions{Now: ago(100)}))
	m := material(t, ca, NodeOptions{Name: "a", Now: ago(50), Validity: 10 * day})
	p := newPlace(t, m)
	f := p.files()
	f.Extended = p.path("a.state.crt")
	first := must[[]*x509.Certificate](t)(DecodeCerts(m.Cert))[0]
	later := must[*x509.Certificate](t)(ca.Revive(first, ago(20)))
	p.write("a.state.crt", EncodeCerts(later))

	other := must[*Pair](t)(ca.Issue(NodeOptions{Name: "a"})).Cert
	for _, wrong := range [][]*x509.Certificate{nil, {other}, {later}} {
		err := f.Revive(func(*Snapshot) ([]*x509.Certificate, error) { return wrong, nil })
		if now, _ := os.ReadFile(f.Cert); err == nil || string(now) != string(m.Cert) {
			t.Errorf("Revive = %v, want an error and no change", err)
		}
	}
	calls := 0
	for range 2 {
		err := f.Revive(func(expired *Snapshot) ([]*x509.Certificate, error) {
			if calls++; !expired.Leaf.Equal(later) {
				t.Errorf("the certificate until %v is extended, want the latest one", expired.Leaf.NotAfter)
			}
			next, err := ca.Revive(expired.Leaf, time.Now())
			return []*x509.Certificate{next}, err
		})
		if _, errLoad := p.files().Load(); err != nil || errLoad != nil || calls != 1 {
			t.Errorf("Revive = %v after %d calls, and Load = %v; want one call and a valid file", err, calls, errLoad)
		}
	}
}
