package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/iotest"

	"kith/crypto"
	"kith/internal/tier"
	"kith/mesh"
	"kith/p2p"
)

// transfer runs a relay and both sides. Without an address to listen on, the session stays on the relay.
func transfer(t *testing.T, listen string, in io.Reader, out io.Writer) (sent, received error) {
	t.Helper()
	key, err := crypto.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	relay := &p2p.Server{PrivateKey: key, ListenAddr: "127.0.0.1:0", Mesh: &mesh.Network{Serve: &mesh.Limits{Rate: -1}}}
	if err := relay.Start(); err != nil {
		t.Fatal(err)
	}
	defer relay.Close()
	relays := []string{relay.Self().String()}
	screen, notes := io.Pipe()
	result := make(chan error, 1)
	go func() {
		defer notes.Close()
		result <- run(listen, "", relays, nil, out, notes)
	}()
	var id string
	if _, err := fmt.Fscanf(screen, "send with -to %s\n", &id); err != nil {
		t.Fatalf("the receiver has printed no ID: %v", err)
	}
	screen.Close()
	sent = run(listen, id, relays, in, nil, nil)
	return sent, <-result
}

func TestFileArrives(t *testing.T) {
	tier.Slow(t)
	for _, listen := range []string{"127.0.0.1:0", ""} {
		for _, size := range []int{0, 2 << 20} {
			file := make([]byte, size)
			rand.NewChaCha8([32]byte{}).Read(file)
			var got bytes.Buffer
			sent, received := transfer(t, listen, bytes.NewReader(file), &got)
			if sent != nil || received != nil || !bytes.Equal(got.Bytes(), file) {
				t.Errorf("-listen=%q: sender %v, receiver %v, with %d bytes; want the same %d", listen, sent, received, got.Len(), size)
			}
		}
	}
}

func TestFailureReachesBothSides(t *testing.T) {
	tier.Slow(t)
	errDisk := errors.New("the disk has failed")
	unreadable := io.MultiReader(bytes.NewReader(make([]byte, 1<<20)), iotest.ErrReader(errDisk))
	if sent, received := transfer(t, "127.0.0.1:0", unreadable, io.Discard); !errors.Is(sent, errDisk) || received == nil {
		t.Errorf("unreadable input: sender %v, receiver %v; want two errors", sent, received)
	}
	disk, unwritable := io.Pipe()
	disk.CloseWithError(errDisk)
	if sent, received := transfer(t, "127.0.0.1:0", strings.NewReader("text"), unwritable); sent == nil || !errors.Is(received, errDisk) {
		t.Errorf("unwritable output: sender %v, receiver %v; want two errors", sent, received)
	}
}
