package crypto

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/decred/dcrd/dcrec/secp256k1/v4"
	"github.com/decred/dcrd/dcrec/secp256k1/v4/ecdsa"

	"kith/internal/seeded"
)

func random32(rng *rand.Rand) (b [32]byte) {
	for i := range b {
		b[i] = byte(rng.Uint32())
	}
	return b
}

// compact converts a signature to decred's format.
func compact(sig [65]byte) []byte { return append([]byte{27 + sig[64]}, sig[:64]...) }

func TestAgainstDecred(t *testing.T) {
	rng := seeded.Rand(t, 3)
	b := random32(rng)
	last, err := ParseKey(b[:])
	if err != nil {
		t.Fatal(err)
	}
	for range 100 {
		secret, digest := random32(rng), random32(rng)
		k, err := ParseKey(secret[:])
		if err != nil {
			t.Fatal(err)
		}
		other := secp256k1.PrivKeyFromBytes(secret[:])
		xy := k.Public().Bytes()
		if want := other.PubKey().SerializeUncompressed()[1:]; !bytes.Equal(xy[:], want) {
			t.Fatalf("key %x: public %x, want %x", secret, xy, want)
		}
		short := k.Public().Compressed()
		if want := other.PubKey().SerializeCompressed(); !bytes.Equal(short[:], want) {
			t.Errorf("key %x: Compressed() = %x, want %x", secret, short, want)
		}
		if got, want := k.Sign(digest), ecdsa.SignCompact(other, digest[:], false); !bytes.Equal(compact(got), want) {
			t.Errorf("key %x: Sign(%x) = %x, want %x", secret, digest, compact(got), want)
		}
		lastXY := last.Public().Bytes()
		point, err := secp256k1.ParsePubKey(append([]byte{4}, lastXY[:]...))
		if err != nil {
			t.Fatal(err)
		}
		if got, want := k.Agree(last.Public()), secp256k1.GenerateSharedSecret(other, point); !bytes.Equal(got[:], want) {
			t.Errorf("key %x: Agree(%v) = %x, want %x", secret, last.Public(), got, want)
		}
		last = k
	}
}

func BenchmarkKeys(b *testing.B) {
	k, peer, digest := testKey(b, 1), testKey(b, 2), Keccak256([]byte("text"))
	sig, xy := k.Sign(digest), peer.Public().Bytes()
	other := secp256k1.PrivKeyFromBytes(k.Bytes())
	otherPeer := secp256k1.PrivKeyFromBytes(peer.Bytes()).PubKey()
	for _, c := range []struct {
		name         string
		kith, decred func()
	}{
		{"agree", func() { k.Agree(peer.Public()) }, func() { secp256k1.GenerateSharedSecret(other, otherPeer) }},
		{"sign", func() { k.Sign(digest) }, func() { ecdsa.SignCompact(other, digest[:], false) }},
		{"recover", func() { _, _ = Recover(digest, sig) }, func() { _, _, _ = ecdsa.RecoverCompact(compact(sig), digest[:]) }},
		{"agree with a signer", func() { _, _ = k.AgreeSigner(digest, sig) }, func() {
			p, _, _ := ecdsa.RecoverCompact(compact(sig), digest[:])
			secp256k1.GenerateSharedSecret(other, p)
		}},
		{"parse", func() { _, _ = ParsePublicKey(xy[:]) }, func() { _, _ = secp256k1.ParsePubKey(append([]byte{4}, xy[:]...)) }},
		{"generate", func() { k, _ := GenerateKey(); k.Public() }, func() { p, _ := secp256k1.GeneratePrivateKey(); p.PubKey() }},
	} {
		for name, run := range map[string]func(){"kith": c.kith, "decred": c.decred} {
			b.Run(c.name+"/"+name, func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					run()
				}
			})
		}
	}
}
