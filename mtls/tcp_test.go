package mtls

import (
	"errors"
	"net"
	"testing"
)

func TestHandshake_LimitsUnverifiedBytes(t *testing.T) {
	tr := patient(newWorld(t).transport("a"))
	near, far := net.Pipe()
	go func() {
		defer near.Close()
		record := append([]byte{22, 3, 1, 0x40, 0}, make([]byte, 1<<14)...)
		copy(record[5:], []byte{1, 0, 0xff, 0xff}) // a ClientHello that needs five such records
		for range 5 {
			near.Write(record)
		}
	}()
	if _, err := (&tcpPending{tr, tr.mustConfig(t), far}).Handshake(t.Context()); !errors.Is(err, errLongHandshake) {
		t.Errorf("Handshake = %v, want %v", err, errLongHandshake)
	}
}
