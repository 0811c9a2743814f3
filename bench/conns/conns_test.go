package conns

import (
	"bytes"
	"crypto/rand"
	"io"
	"testing"

	"kith/bench/load"
)

// The cases only count bytes, so this test checks that each system carries them unchanged.
func TestSystems_CarryData(t *testing.T) {
	id, err := load.NewIdentity(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	want := make([]byte, 1<<20)
	rand.Read(want)
	for _, s := range systems {
		t.Run(s.name, func(t *testing.T) {
			p, err := s.start(id)
			if err != nil {
				t.Fatal(err)
			}
			defer p.stop()
			near, far, err := p.connect()
			if err != nil {
				t.Fatal(err)
			}
			defer near.Close()
			defer far.Close()
			go io.Copy(far, far)
			go near.Write(want)
			got := make([]byte, len(want))
			if n, err := io.ReadFull(near, got); !bytes.Equal(got, want) {
				t.Errorf("ReadFull = %d, %v, and the data differs", n, err)
			}
		})
	}
}
