package gossip

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"testing"

	"kith/internal/seeded"
	"kith/node"
)

// A member keeps its ID when its certificate is replaced or revoked.
func TestLeafCache_FollowsTheChain(t *testing.T) {
	var cache leafCache
	key := seeded.Key(t, "member")
	for _, name := range []string{"old", "old", "new"} {
		template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}}
		der, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		leaf := cache.parse(node.ID{}, der)
		if leaf.Subject.CommonName != name {
			t.Errorf("the name is %q, want %q", leaf.Subject.CommonName, name)
		}
		leaf.Subject.CommonName = "changed by the caller"
	}
	if leaf := cache.parse(node.ID{}, nil); leaf != nil {
		t.Errorf("parse without a chain = %v, want nil", leaf.Subject)
	}
}
