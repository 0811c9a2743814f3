package invite

import (
	"testing"
	"time"

	"kith/cert"
)

func TestProof(t *testing.T) {
	w := newWorld(newCA(cert.Ed25519))
	own := w.expired(cert.Ed25519)
	request := must(ProofRequest(own))
	if r, _ := OpenRequest(request, w.signer.Trust, time.Now()); r != nil {
		t.Error("a signer would prove the revocation of a certificate that has only expired")
	}
	informed := must(w.signer.WithLists(must(w.ca.Revoke(nil, time.Now(), own.Leaf))))
	if r, refusal := OpenRequest(request, informed.Trust, time.Now()); refusal != nil || !r.WantsProof {
		t.Errorf("OpenRequest = %+v, %v", r, refusal)
	}
	for name, reply := range map[string][]byte{
		"valid":               must(SealProof(request, w.ca.Key)),
		"of a member":         must(SealProof(request, w.key)),
		"for another machine": must(SealProof(must(ProofRequest(w.signer)), w.ca.Key)),
		"unsigned":            {kindGrant},
		"empty":               nil,
	} {
		if got := IsProof(request, reply, own); got != (name == "valid") {
			t.Errorf("IsProof(%s) = %v", name, got)
		}
	}
}
