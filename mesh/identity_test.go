//go:build !nosecp256k1

package mesh

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"strings"
	"testing"
	"time"

	"kith/cert"
	"kith/crypto"
	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/mtls"
	"kith/node"
	"kith/p2p"
)

func leafOf(id identity) *x509.Certificate { return must(x509.ParseCertificate(id.TLS.Certificate[0])) }

func TestBinding_Vector(t *testing.T) {
	const (
		tlsKey    = "23bcaee7549cd2606f9818d82be6dd808fae0925355d21a4e1923786a0c3e129"
		signature = "2ed8c49eb765c27f96e630a8e8ddb82cc810cb55e28ec44934d491fd7bc793577271be3231b1cb13c745fa0810ec859d25476904677a65c3f7073ca46f2f1812"
	)
	leaf := leafOf(must(newIdentity(must(crypto.ParseKeyHex(strings.Repeat("01", 32))))))
	if got := fmt.Sprintf("%x", leaf.PublicKey); got != tlsKey {
		t.Fatalf("the key of TLS is %s with the signature %x, want %s", got, leaf.SubjectKeyId[keySize:], tlsKey)
	}
	copy(leaf.SubjectKeyId[keySize:], must(hex.DecodeString(signature)))
	if err := (identity{}).CheckBinding([]*x509.Certificate{leaf}); err != nil {
		t.Error(err)
	}
}

// checkConnects dials in both directions, over TCP and over QUIC.
func checkConnects(t *testing.T, a, b cert.Source, want bool) {
	t.Helper()
	for _, quic := range []bool{false, true} {
		for direction, ends := range [][2]cert.Source{{a, b}, {b, a}} {
			from := start(t, &p2p.Server{Transport: &mtls.Transport{Credentials: ends[0], NoTCP: quic}})
			to := start(t, &p2p.Server{Transport: &mtls.Transport{Credentials: ends[1], NoTCP: quic}})
			if _, err := from.Dial(t.Context(), &node.Node{Hosts: to.Self().Hosts}); (err == nil) != want {
				t.Errorf("QUIC %v, direction %d: Dial = %v, want a session: %v", quic, direction, err, want)
			}
		}
	}
}

func TestBinding_Faults(t *testing.T) {
	tier.Slow(t)
	other := testKey(t, "other").Public().Bytes()
	for name, fault := range map[string]func(*x509.Certificate, ed25519.PrivateKey){
		"none":           func(*x509.Certificate, ed25519.PrivateKey) {},
		"copied binding": func(_ *x509.Certificate, key ed25519.PrivateKey) { copy(key, seeded.Key(t, "thief")) },
		"other node":     func(c *x509.Certificate, _ ed25519.PrivateKey) { copy(c.SubjectKeyId, other[:]) },
		"not on curve":   func(c *x509.Certificate, _ ed25519.PrivateKey) { clear(c.SubjectKeyId[:keySize]) },
		"short binding":  func(c *x509.Certificate, _ ed25519.PrivateKey) { c.SubjectKeyId = c.SubjectKeyId[:20] },
		"no binding":     func(c *x509.Certificate, _ ed25519.PrivateKey) { c.SubjectKeyId = nil },
		"common name":    func(c *x509.Certificate, _ ed25519.PrivateKey) { c.Subject.CommonName = "db" },
		"DNS name":       func(c *x509.Certificate, _ ed25519.PrivateKey) { c.DNSNames = []string{"db"} },
	} {
		t.Run(name, func(t *testing.T) {
			bad := must(newIdentity(testKey(t, "bad")))
			template, key := &x509.Certificate{SubjectKeyId: leafOf(bad).SubjectKeyId}, bad.TLS.PrivateKey.(ed25519.PrivateKey)
			fault(template, key)
			der := must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))
			bad.TLS = tls.Certificate{PrivateKey: key, Certificate: [][]byte{der}}
			checkConnects(t, bad, must(newIdentity(testKey(t, "good"))), name == "none")
		})
	}
}

// Each side must reject the other by itself, so the other accepts it here.
func TestBinding_ExcludesClusters(t *testing.T) {
	ca := must(cert.CreateCA(cert.CAOptions{Name: "test"}))
	pair := must(ca.Issue(cert.NodeOptions{Name: "db"}))
	files := cert.Material{CA: cert.EncodeCerts(ca.Cert), Cert: cert.EncodeCerts(pair.Cert), Key: must(cert.EncodeKey(pair.Key))}
	member := must(files.Load(time.Now()))
	open := must(newIdentity(testKey(t, "open")))
	checkConnects(t, member, &cert.Snapshot{ID: open.ID, TLS: open.TLS, Trust: member.Trust}, false)
	checkConnects(t, open, identity{member}, false)
}

func FuzzBinding(f *testing.F) {
	id := must(newIdentity(testKey(f, "node")))
	f.Add(id.TLS.Certificate[0])
	f.Fuzz(func(t *testing.T, der []byte) {
		chain, err := x509.ParseCertificates(der)
		if err != nil || id.CheckBinding(chain) != nil || id.BoundID(chain[0]) != id.ID {
			return
		}
		if !leafOf(id).PublicKey.(ed25519.PublicKey).Equal(chain[0].PublicKey) {
			t.Errorf("the key %x is accepted, which the node has not signed", chain[0].PublicKey)
		}
	})
}
