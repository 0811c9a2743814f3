package invite

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"testing"
	"time"

	"kith/cert"
	"kith/internal/joinrules"
)

func TestOpenRequest_WithAnInvitation(t *testing.T) {
	w := newWorld(newCA(cert.Ed25519))
	request := w.token.Request(w.key, "db-0")
	r, refusal := OpenRequest(request, w.signer.Trust, time.Now())
	if refusal != nil || r.Node != w.id || r.Invitation != w.token.Key() || r.Name != "db-0" || r.Signer != "pub" || r.Expired != nil {
		t.Fatalf("OpenRequest = %+v, %v", r, refusal)
	}
	if bytes.Contains(request, w.token.secret[:]) {
		t.Error("the request contains the secret")
	}
	accepted := func(b []byte) bool { _, refusal := OpenRequest(b, w.signer.Trust, time.Now()); return refusal == nil }
	eachChange(t, request, 1, accepted)

	// A member can sign for a key of its own, but not for the invitation.
	own := ed25519.NewKeyFromSeed(make([]byte, 32))
	substituted := bytes.Replace(request[:len(request)-128], w.id[:], own.Public().(ed25519.PublicKey), 1)
	signature := ed25519.Sign(own, append([]byte(forRequest), substituted...))
	if accepted(append(append(substituted, request[len(substituted):][:64]...), signature...)) {
		t.Error("accepted with another node key")
	}
	if accepted(w.token.Request(w.key, "../ca")) {
		t.Error("accepted with an invalid name")
	}
}

func TestOpenRequest_Automatic(t *testing.T) {
	w := newWorld(newCA(cert.Ed25519))
	for _, previous := range []*x509.Certificate{nil, w.signer.Leaf} {
		r, refusal := OpenRequest(w.token.AutomaticRequest(w.key, "db-0", previous), w.signer.Trust, time.Now())
		if refusal != nil || !r.Automatic || r.Signer != "pub" || (r.Previous == nil) != (previous == nil) {
			t.Fatalf("OpenRequest = %+v, %v", r, refusal)
		}
		if previous != nil && r.Previous.Cmp(previous.SerialNumber) != 0 {
			t.Errorf("Previous = %x, want %x", r.Previous, previous.SerialNumber)
		}
	}
}

func TestOpenRequest_WithAnExpiredCertificate(t *testing.T) {
	w := newWorld(newCA(cert.Ed25519))
	for _, kind := range []cert.Kind{cert.Ed25519, cert.P256} {
		own := w.expired(kind)
		request := must(ReturnRequest(own))
		if r, refusal := OpenRequest(request, w.signer.Trust, time.Now()); refusal != nil || r.Node != own.ID || !r.Expired[0].Equal(own.Leaf) {
			t.Fatalf("%v: OpenRequest = %+v, %v", kind, r, refusal)
		}
		eachChange(t, request, 3, func(b []byte) bool { _, refusal := OpenRequest(b, w.signer.Trust, time.Now()); return refusal == nil })
	}
	revoked := w.expired(cert.Ed25519)
	trust := must(cert.NewTrust([]*x509.Certificate{w.ca.Cert}, []*x509.RevocationList{must(w.ca.Revoke(nil, time.Now(), revoked.Leaf))}))
	for want, own := range map[Reason]*cert.Snapshot{Revoked: revoked, NotRenewed: newWorld(newCA(cert.Ed25519)).expired(cert.Ed25519), Clock: w.signer} {
		if _, refusal := OpenRequest(must(ReturnRequest(own)), trust, time.Now()); refusal == nil || refusal.Reason != want || refusal.Temporary {
			t.Errorf("OpenRequest = %+v, want the final reason %s", refusal, want)
		}
	}
}

func FuzzOpenRequest(f *testing.F) {
	w := newWorld(newCA(cert.Ed25519))
	valid := map[bool][]byte{false: w.request, true: must(ReturnRequest(w.expired(cert.Ed25519)))}
	f.Add(false, uint16(0), uint16(0), []byte{})
	f.Add(true, uint16(100), uint16(1), []byte{0})
	f.Add(true, uint16(0), uint16(joinrules.MaxRequest), []byte{kindReturn, 0, 1, 0x30})
	f.Fuzz(func(t *testing.T, returns bool, at, n uint16, data []byte) {
		b := splice(valid[returns], at, n, data)
		r, refusal := OpenRequest(b, w.signer.Trust, time.Now())
		if (r == nil) == (refusal == nil) {
			t.Fatalf("OpenRequest = %v, %v", r, refusal)
		}
		if r != nil && !bytes.Equal(b, valid[returns]) {
			t.Errorf("accepted a changed request: %+v", r)
		}
	})
}
