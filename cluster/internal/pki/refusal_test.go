package pki

import (
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster/internal/invite"
)

// The machines in this file ignore a refusal and ask again.

// insists asks at once, after the limits of a minute have passed, and after a restart of the signer.
func (o *office) insists(r invite.Request, want invite.Reason) {
	o.rig.t.Helper()
	for attempt, before := range []func(){func() {}, func() {}, func() { time.Sleep(2 * time.Minute) }, func() { o.switchOff(time.Second) }} {
		before()
		if c, err := o.Issue(&r, time.Now()); c != nil || reasonOf(err) != want {
			o.rig.t.Errorf("attempt %d has a certificate: %v, and the error %v; want the refusal %s", attempt, c != nil, err, want)
		}
	}
}

// The signer has no record of a certificate that was issued elsewhere, so only the list shows its revocation.
func TestRefusal_OfARevokedExpiredCertificate(t *testing.T) {
	withListRig(t, func(r *listRig) {
		a := r.office("a")
		lost := must(r.ca.Issue(cert.NodeOptions{Name: "lost", Validity: oneDay})).Cert
		kept := must(r.ca.Issue(cert.NodeOptions{Name: "kept", Validity: oneDay})).Cert
		r.check(a.withdraw(r.ca, time.Now(), []*big.Int{lost.SerialNumber}))
		a.limit = 30 * oneDay
		a.switchOff(2 * oneDay)
		a.insists(invite.Request{Expired: []*x509.Certificate{lost}}, invite.Revoked)
		if _, err := a.Issue(&invite.Request{Expired: []*x509.Certificate{kept}}, time.Now()); err != nil {
			t.Errorf("Issue for a certificate that is not revoked = %v", err)
		}
	})
}

// Revoking a node covers its key, also with a certificate that no list names.
func TestRefusal_OfAnotherCertificateOfARevokedNode(t *testing.T) {
	withListRig(t, func(r *listRig) {
		a := r.office("a")
		key := must(a.dir.Issue(cert.NodeOptions{Name: "lost"})).Key
		other := must(r.ca.Issue(cert.NodeOptions{Name: "other", Key: key, Validity: oneDay})).Cert
		a.revokes("lost")
		a.limit = 30 * oneDay
		a.switchOff(2 * oneDay)
		a.insists(invite.Request{Expired: []*x509.Certificate{other}}, invite.Revoked)
	})
}

func TestRefusal_OfRenewalsBeyondTheLimit(t *testing.T) {
	recent, now, signed := make(signatures), time.Now(), 0
	sign := func(old *x509.Certificate, _ time.Time) (*x509.Certificate, error) {
		signed++
		return old, nil
	}
	for i := range 2 * maxRecent {
		old := &x509.Certificate{Raw: fmt.Append(nil, i)}
		if _, _, err := recent.extend(sign, old, now); errors.Is(err, errBusy) != (i >= maxRecent) {
			t.Fatalf("renewal %d = %v", i, err)
		}
	}
	if signed != maxRecent {
		t.Errorf("%d certificates were signed, want %d", signed, maxRecent)
	}
}

func TestRefusal_OfAnInvitation(t *testing.T) {
	for want, spoil := range map[invite.Reason]func(*office, *invite.Request){
		invite.Unknown: func(_ *office, r *invite.Request) { r.Invitation[31]++ },
		invite.Used:    func(o *office, r *invite.Request) { o.admits(r.Invitation, newKey(), "") },
		invite.Expired: func(o *office, _ *invite.Request) { o.switchOff(2 * time.Hour) },
		invite.BadName: func(_ *office, r *invite.Request) { r.Name = "admin" },
		invite.Cancelled: func(o *office, r *invite.Request) {
			o.rig.check(o.withdraw(o.rig.ca, time.Now(), []*big.Int{o.lookUp(r.Invitation).cancellation()}))
		},
		invite.Revoked: func(o *office, r *invite.Request) {
			o.admits(o.invite(Options{Name: "earlier"}), r.Node, "")
			o.revokes("earlier")
		},
	} {
		t.Run(string(want), func(t *testing.T) {
			withListRig(t, func(r *listRig) {
				a := r.office("a")
				request := invite.Request{Invitation: a.invite(Options{Name: "laptop"}), Node: newKey()}
				spoil(a, &request)
				a.insists(request, want)
			})
		})
	}
}
