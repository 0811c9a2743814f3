package tunnel

import (
	"errors"
	"net"
	"net/netip"
	"syscall"
	"testing"
)

// The system closes the connection before newSocket has seen it.
func TestListen_KilledJustAfterAccept(t *testing.T) {
	ln, err := listenTCP(netip.MustParseAddr("127.0.0.1"), 0)
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	client, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	accepted, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	accepted.Close()
	if _, err := client.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("Read = %v, want %v", err, syscall.ECONNRESET)
	}
}
