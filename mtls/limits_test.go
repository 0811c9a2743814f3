package mtls

import (
	"crypto/x509"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/access"
)

// Otherwise a former member would keep its protocols with the certificate of a guest.
func TestRenewal_WithOtherLimitsNeedsANewSession(t *testing.T) {
	for _, limits := range []access.Limits{{}, {Only: []string{"b:80"}}} {
		synctest.Test(t, func(t *testing.T) {
			f := &forger{world: newWorld(t)}
			key := f.key()
			brief := f.leaf(func(c *x509.Certificate) { c.NotAfter = time.Now().Add(time.Minute) })
			next := f.leaf(func(c *x509.Certificate) { c.Subject.OrganizationalUnit = limits.Units() })
			creds := rotatingOn(f.holder(key, f.sign(brief, f.root(), key)))
			x, y := pipe(t, &Transport{Credentials: creds, Logger: quiet()}, f.transport("b"))
			defer closeBoth(x, y)
			openBoth(t, x, y, twoChannels)
			creds.now.Store(f.holder(key, f.sign(next, f.root(), key)))
			time.Sleep(2 * time.Minute)
			if err := y.Err(); (err != nil) != limits.IsGuest() {
				t.Errorf("after a renewal with the limits %q, Err = %v", limits, err)
			}
		})
	}
}
