package cert

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/tier"
)

func TestExtend_ChangesOnlyTheValidity(t *testing.T) {
	ca := newCA(t, "ours")
	rsaKey := must[*rsa.PrivateKey](t)(rsa.GenerateKey(rand.Reader, 2048))
	rsaCA := made{key: rsaKey, edit: func(c *x509.Certificate) { asCA(c); c.NotAfter = noon.Add(3650 * day) }}.make(t, "rsa")
	for _, c := range []struct {
		name string
		ca   *CA
		old  *x509.Certificate
	}{
		{"issued by Kith", ca, must[*Pair](t)(ca.Issue(NodeOptions{Name: "a", Hosts: []string{"a.example", "10.0.0.7"}, Now: noon})).Cert},
		{"P-384", ca, must[*Pair](t)(ca.Issue(NodeOptions{Name: "b", Kind: P384, Now: noon, Validity: time.Minute})).Cert},
		{"without identifiers", rsaCA, made{by: &CA{Cert: withoutKeyID(rsaCA.Cert), Key: rsaKey}, edit: func(c *x509.Certificate) {
			c.SignatureAlgorithm, c.EmailAddresses = x509.SHA384WithRSA, []string{"c@example.com"}
		}}.make(t, "c").Cert},
	} {
		now := ExtendAt(c.old)
		next, err := c.ca.Extend(c.old, now)
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		if err := checkExtended(c.old, next); err != nil || next.SignatureAlgorithm != c.old.SignatureAlgorithm {
			t.Errorf("%s: the extended certificate, signed with %v: %v", c.name, next.SignatureAlgorithm, err)
		}
		if lifetime(next) != lifetime(c.old) || next.NotAfter.Sub(now) < term(c.old)*9/10 {
			t.Errorf("%s: valid from %v to %v, want the lifetime %v from %v", c.name, next.NotBefore, next.NotAfter, lifetime(c.old), now)
		}
		if err := trustIn(t, nil, c.ca).Verify([]*x509.Certificate{next}, now); err != nil {
			t.Errorf("%s: peers would reject it: %v", c.name, err)
		}
		revoked := trustIn(t, []*x509.RevocationList{listOf(t, c.ca, 1, nil, c.old)}, c.ca)
		if err := revoked.Verify([]*x509.Certificate{next}, now); ReasonOf(err) != Revoked {
			t.Errorf("%s: after the revocation of the old certificate: %v, want the reason %v", c.name, err, Revoked)
		}
	}
}

func TestExtend_DoesNotLengthen(t *testing.T) {
	ca := newCA(t, "ours")
	for _, validity := range []time.Duration{time.Minute, 10 * time.Minute, 44 * time.Minute, 45 * time.Minute, day} {
		now := noon
		c := must[*Pair](t)(ca.Issue(NodeOptions{Name: "a", Now: now, Validity: validity})).Cert
		for range 3 {
			due := ExtendAt(c)
			if _, err := ca.Extend(c, now); err == nil || due.Sub(now) < validity/2 || warningStep(c, due) >= 0 {
				t.Errorf("%v: due after %v, Extend at once = %v, warning %d; want no renewal before half of it, and no warning",
					validity, due.Sub(now), err, warningStep(c, due))
			}
			now = due
			c = must[*x509.Certificate](t)(ca.Extend(c, now))
			if left := c.NotAfter.Sub(now); left > validity || left < validity*9/10 {
				t.Errorf("a certificate for %v is renewed for %v", validity, left)
			}
		}
	}
}

func withoutKeyID(c *x509.Certificate) *x509.Certificate {
	copied := *c
	copied.SubjectKeyId = nil
	return &copied
}

func TestExtend_Rejects(t *testing.T) {
	ca, other := newCA(t, "ours"), newCA(t, "ours")
	old := must[*Pair](t)(ca.Issue(NodeOptions{Name: "a", Now: noon})).Cert
	short := must[*CA](t)(CreateCA(CAOptions{Now: noon, Validity: 90 * day}))
	last := must[*Pair](t)(short.Issue(NodeOptions{Name: "a", Now: noon})).Cert
	for _, c := range []struct {
		name string
		ca   *CA
		old  *x509.Certificate
		at   time.Time
		want Reason
	}{
		{"another CA with the same name", other, old, noon.Add(80 * day), UnknownAuthority},
		{"expired", ca, old, noon.Add(91 * day), Expired},
		{"not yet valid", ca, old, noon.Add(-day), NotYetValid},
		{"too early", ca, old, noon.Add(44 * day), Invalid},
		{"the CA ends", short, last, noon.Add(80 * day), Invalid},
	} {
		if next, err := c.ca.Extend(c.old, c.at); next != nil || ReasonOf(err) != c.want {
			t.Errorf("%s: Extend = %v, want the reason %v", c.name, err, c.want)
		}
	}
}

// The CA expires after nine years of renewals, and no certificate outlives it.
func TestExtend_UntilTheAuthorityEnds(t *testing.T) {
	ca := must[*CA](t)(CreateCA(CAOptions{Now: noon, Validity: 9 * 365 * day}))
	c, renewals := must[*Pair](t)(ca.Issue(NodeOptions{Name: "a", Now: noon})).Cert, 0
	for {
		next, err := ca.Extend(c, ExtendAt(c))
		if err != nil {
			if !strings.Contains(err.Error(), "expires at") {
				t.Error(err)
			}
			break
		}
		c = next
		renewals++
	}
	if !c.NotAfter.Equal(ca.Cert.NotAfter) || renewals < 53 || renewals > 57 {
		t.Errorf("after %d renewals the certificate ends at %v, want about 55, and the end of the CA, %v", renewals, c.NotAfter, ca.Cert.NotAfter)
	}
}

// hours is short because Files checks its files every two seconds of virtual time.
const hours = 5 * time.Hour

func TestFiles_Extend(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		ca := caNow(t, "ours")
		p := newPlace(t, material(t, ca, NodeOptions{Name: "a", Validity: hours}))
		original := must[[]byte](t)(os.ReadFile(p.path("a.crt")))
		f := p.files()
		start(t, f)
		for i := range 5 {
			time.Sleep(time.Until(ExtendAt(f.Current().Leaf)))
			next := must[*x509.Certificate](t)(ca.Extend(f.Current().Leaf, time.Now()))
			if err := f.Extend(t.Context(), next); err != nil {
				t.Fatal(err)
			}
			if !f.Current().Leaf.Equal(next) {
				t.Errorf("renewal %d: the new certificate is not in use", i)
			}
			if got := must[[]byte](t)(os.ReadFile(p.path("a.crt"))); !slices.Equal(got, EncodeCerts(next)) {
				t.Errorf("renewal %d: the file has\n%s", i, got)
			}
		}
		time.Sleep(time.Minute)
		if log := p.log.take(); strings.Count(log, "\n") != 5 || strings.Count(log, "certificate files reloaded") != 5 {
			t.Errorf("log of five renewals:\n%s", log)
		}
		// A program that deploys the original file, which has expired by now, does no harm.
		current := f.Current().Leaf
		p.write("a.crt", original)
		time.Sleep(time.Minute)
		if got := must[[]byte](t)(os.ReadFile(p.path("a.crt"))); !slices.Equal(got, EncodeCerts(current)) || f.Err() != nil || !f.Current().Leaf.Equal(current) {
			t.Errorf("after the original file was restored: Err = %v, the file has\n%s", f.Err(), got)
		}
		// A new certificate for the same key replaces it.
		renewed := must[*x509.Certificate](t)(ca.Renew(current, 0, time.Now()))
		p.write("a.crt", EncodeCerts(renewed))
		time.Sleep(time.Minute)
		if !f.Current().Leaf.Equal(renewed) {
			t.Error("a certificate from kith certs renew is not used after an automatic renewal")
		}
	})
}

func TestFiles_ExtendKeepsIntermediates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		root := caNow(t, "root")
		sub := made{by: root, edit: func(c *x509.Certificate) {
			asCA(c)
			c.NotBefore, c.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(365*day)
		}}.make(t, "sub")
		pair := must[*Pair](t)(sub.Issue(NodeOptions{Name: "a", Validity: hours}))
		p := newPlace(t, Material{CA: EncodeCerts(root.Cert), Cert: EncodeCerts(pair.Cert, sub.Cert), Key: keyPEM(t, pair.Key)})
		f := p.files()
		start(t, f)
		time.Sleep(hours * 2 / 3)
		next := must[*x509.Certificate](t)(sub.Extend(pair.Cert, time.Now()))
		if err := f.Extend(t.Context(), next); err != nil {
			t.Fatal(err)
		}
		if got := must[[]byte](t)(os.ReadFile(p.path("a.crt"))); !slices.Equal(got, EncodeCerts(next, sub.Cert)) {
			t.Errorf("the file has\n%s", got)
		}
	})
}

func TestFiles_ExtendRejects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, other := caNow(t, "ours"), caNow(t, "ours")
		p := newPlace(t, material(t, ca, NodeOptions{Name: "a", Validity: hours}))
		f := p.files()
		start(t, f)
		old := f.Current()
		time.Sleep(hours * 2 / 3)
		before := must[[]byte](t)(os.ReadFile(p.path("a.crt")))
		// changed returns a certificate like the right one, apart from what change does.
		changed := func(by *CA, change func(c *x509.Certificate)) *x509.Certificate {
			right := must[*x509.Certificate](t)(ca.Extend(old.Leaf, time.Now()))
			c := &x509.Certificate{
				SerialNumber: right.SerialNumber, RawSubject: right.RawSubject, ExtraExtensions: right.Extensions, PublicKey: right.PublicKey,
				NotBefore: right.NotBefore, NotAfter: right.NotAfter,
			}
			change(c)
			return must[*x509.Certificate](t)(sign(c, withoutKeyID(by.Cert), c.PublicKey, by.Key))
		}
		for _, c := range []struct {
			name string
			next *x509.Certificate
			want Reason
		}{
			{"the same", old.Leaf, Invalid},
			{"another name", changed(ca, func(c *x509.Certificate) {
				c.RawSubject = must[*Pair](t)(ca.Issue(NodeOptions{Name: "b"})).Cert.RawSubject
			}), Invalid},
			{"another key", changed(ca, func(c *x509.Certificate) { c.PublicKey = newKey(t, Ed25519).Public() }), KeyMismatch},
			{"another serial number", must[*x509.Certificate](t)(ca.Renew(old.Leaf, 0, time.Now())), Invalid},
			{"other usages", changed(ca, func(c *x509.Certificate) { c.ExtraExtensions = c.ExtraExtensions[1:] }), Invalid},
			{"a longer lifetime", changed(ca, func(c *x509.Certificate) { c.NotAfter = c.NotAfter.Add(time.Second) }), Invalid},
			{"an earlier end", changed(ca, func(c *x509.Certificate) { c.NotAfter = old.Leaf.NotAfter.Add(-time.Second) }), Invalid},
			{"not valid yet", changed(ca, func(c *x509.Certificate) {
				c.NotBefore, c.NotAfter = c.NotBefore.Add(time.Hour), c.NotAfter.Add(time.Hour)
			}), NotYetValid},
			{"another CA", changed(other, func(*x509.Certificate) {}), UnknownAuthority},
		} {
			if err := f.Extend(t.Context(), c.next); ReasonOf(err) != c.want {
				t.Errorf("%s: Extend = %v, want the reason %v", c.name, err, c.want)
			}
		}
		time.Sleep(time.Minute)
		if after := must[[]byte](t)(os.ReadFile(p.path("a.crt"))); !slices.Equal(after, before) || f.Current() != old {
			t.Error("a rejected certificate has changed the file or what is in use")
		}
	})
}

// A certificate whose file cannot be written is kept in another one, also for the next start.
func TestFiles_ExtendWithoutWriting(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		ca := caNow(t, "ours")
		p := newPlace(t, material(t, ca, NodeOptions{Name: "a", Validity: hours}))
		files := func() *Files {
			f := p.files()
			f.Cert = p.path(strings.Repeat("a", 250)) // leaves no room for the name of a temporary file
			f.Extended = p.path("kept.crt")
			return f
		}
		if err := os.Rename(p.path("a.crt"), files().Cert); err != nil {
			t.Fatal(err)
		}
		f := files()
		start(t, f)
		for range 3 {
			time.Sleep(time.Until(ExtendAt(f.Current().Leaf)))
			next := must[*x509.Certificate](t)(ca.Extend(f.Current().Leaf, time.Now()))
			if err := f.Extend(t.Context(), next); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Minute)
			if n := p.log.count("cannot write the renewed certificate to its file"); n != 1 || !f.Current().Leaf.Equal(next) {
				t.Errorf("%d messages in ten minutes, want 1; in use: %v", n, f.Current().Leaf.Equal(next))
			}
			p.log.take()
		}
		last := f.Current().Leaf
		f.Close()
		again := files()
		start(t, again) // although the certificate in the file has expired
		if loaded, err := files().Load(); err != nil || !loaded.Leaf.Equal(last) || !again.Current().Leaf.Equal(last) {
			t.Errorf("after a restart the renewed certificate is not used; Load = %v", err)
		}
		again.Close()
		p.write("kept.crt", EncodeCerts(must[*CA](t)(CreateCA(CAOptions{})).Cert))
		if _, err := files().Load(); ReasonOf(err) != Expired {
			t.Errorf("Load with another certificate in the file Extended = %v, want the reason %v", err, Expired)
		}
	})
}
