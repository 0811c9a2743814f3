package gossip

import (
	"testing"

	"kith/cert"
)

// Certificates are public, so a member could invent others with those of a third, and repeat that until the cache
// of results has the wrong one.
func TestRefusal_OfTheCertificateOfAnotherNode(t *testing.T) {
	ca, err := cert.CreateCA(cert.CAOptions{})
	if err != nil {
		t.Fatal(err)
	}
	a, ours := issue(t, ca, "a")
	b, _ := issue(t, ca, "b")
	n := &notary{credentials: ours}
	for range 2 {
		if _, err := n.Certify(b.ID(), a.Cert.Raw); err == nil {
			t.Error("Certify with the certificate of another node = nil, want an error")
		}
		if _, err := n.Certify(a.ID(), a.Cert.Raw); err != nil {
			t.Errorf("Certify with the node's own certificate = %v", err)
		}
	}
}

// The tests of the machine have a notary of their own, so they do not cover the one that verifies real votes.
func TestRefusal_OfTheSignatureOfAnotherNode(t *testing.T) {
	ca, err := cert.CreateCA(cert.CAOptions{})
	if err != nil {
		t.Fatal(err)
	}
	a, _ := issue(t, ca, "a")
	b, _ := issue(t, ca, "b")
	n, vote := &notary{key: a.Key}, []byte("vote")
	signature, err := n.Sign(vote)
	if err != nil {
		t.Fatal(err)
	}
	if own, other := n.Verify(a.Key.Public(), vote, signature), n.Verify(b.Key.Public(), vote, signature); !own || other {
		t.Errorf("Verify = %v for the signer and %v for another node, want true and false", own, other)
	}
}
