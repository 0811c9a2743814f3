package invite

import (
	"bytes"
	"crypto"
	"crypto/ed25519"
	"crypto/x509"
	"slices"
	"testing"
	"time"

	"kith/cert"
	"kith/node"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// A world has a CA, a signer's token and a machine that joins with it.
type world struct {
	ca      *cert.CA
	signer  *cert.Snapshot
	token   *Token
	key     ed25519.PrivateKey
	id      node.ID
	request []byte
}

func newWorld(ca *cert.CA) *world {
	w := &world{ca: ca, key: ed25519.NewKeyFromSeed(bytes.Repeat([]byte{7}, 32))}
	w.signer = w.member(cert.NodeOptions{Name: "pub"})
	w.token = must(NewToken(w.signer, false, []string{"203.0.113.7:24080"}))
	w.id, w.request = node.ID(w.key.Public().(ed25519.PublicKey)), w.token.Request(w.key, "")
	return w
}

// newCA returns a CA that has existed for a year, so that it can issue expired certificates.
func newCA(kind cert.Kind) *cert.CA {
	return must(cert.CreateCA(cert.CAOptions{Kind: kind, Now: time.Now().AddDate(-1, 0, 0)}))
}

func (w *world) member(o cert.NodeOptions) *cert.Snapshot {
	pair := must(w.ca.Issue(o))
	return must(cert.Material{CA: cert.EncodeCerts(w.ca.Cert), Cert: cert.EncodeCerts(pair.Cert), Key: must(cert.EncodeKey(pair.Key))}.Parse())
}

func (w *world) expired(kind cert.Kind) *cert.Snapshot {
	return w.member(cert.NodeOptions{Name: "laptop", Kind: kind, Now: time.Now().AddDate(0, -6, 0)})
}

func (w *world) grant(key crypto.Signer) *Grant {
	leaf := must(w.ca.Issue(cert.NodeOptions{Name: "laptop", Key: key})).Cert
	return &Grant{Chain: []*x509.Certificate{leaf}, CAs: []*x509.Certificate{w.ca.Cert}, Seeds: []string{"203.0.113.8:24080"}}
}

// splice replaces n bytes of a valid message, or all. The fuzzer supplies such edits instead of messages,
// because each of its processes has another CA.
func splice(valid []byte, at, n uint16, data []byte) []byte {
	from := min(int(at), len(valid))
	return slices.Concat(valid[:from], data, valid[min(from+int(n), len(valid)):])
}

// eachChange fails if b is accepted with a changed byte, truncated, or with a byte more.
func eachChange(t *testing.T, b []byte, step int, accepted func([]byte) bool) {
	t.Helper()
	for i := 0; i < len(b); i += step {
		changed := bytes.Clone(b)
		changed[i] ^= 1 << (i % 8)
		if accepted(changed) {
			t.Errorf("accepted with a change of byte %d of %d", i, len(b))
		}
		if accepted(b[:i]) {
			t.Errorf("accepted with only %d of %d bytes", i, len(b))
		}
	}
	if accepted(append(bytes.Clone(b), 0)) {
		t.Error("accepted with an additional byte")
	}
}
