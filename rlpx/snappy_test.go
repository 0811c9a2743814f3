package rlpx

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/golang/snappy"
)

// Peers of the last release decode with this library.
func TestLiteral_IsValidSnappy(t *testing.T) {
	for _, size := range []int{0, 1, 60, 61, 127, 128, 256, 257, 1 << 16, 1<<16 + 1, maxData} {
		data := bytes.Repeat([]byte("kith"), size/4+1)[:size]
		if got, err := snappy.Decode(nil, literal.append(nil, data)); err != nil || !bytes.Equal(got, data) {
			t.Errorf("a literal of %d bytes decodes to %d bytes, %v", size, len(got), err)
		}
	}
}

func TestSecretSession_SizeDoesNotConfirmAGuess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b, as, bs := sessionPair(t)
		defer closeBoth(a, b)
		token, other := noise(128)[:64], noise(128)[64:]
		sizeWith := func(guess []byte) uint64 {
			before, sent := a.Stats().BytesOut, slices.Concat(token, guess)
			if err := as[0].WriteMsg(Msg{1, sent}); err != nil {
				t.Fatal(err)
			}
			if m, err := bs[0].ReadMsg(); err != nil || !bytes.Equal(m.Payload, sent) {
				t.Fatalf("ReadMsg() = %x, %v; want %x", m.Payload, err, sent)
			}
			synctest.Wait()
			return a.Stats().BytesOut - before
		}
		if right, wrong := sizeWith(token), sizeWith(other); right != wrong {
			t.Errorf("%d bytes on the wire with the right guess, and %d with a wrong one", right, wrong)
		}
	})
}

func TestSetSnappy_CompressesUnlessSecret(t *testing.T) {
	const size = 10_000
	eachFraming(t, func(t *testing.T, frames framing) {
		n := len(frames.encrypted(t, true, make([]byte, size)))
		if got, want := n < size, frames == ctrFrames; got != want {
			t.Errorf("%d zeros take %d bytes; compressed = %v, want %v", size, n, got, want)
		}
	})
}
