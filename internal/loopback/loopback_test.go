package loopback

import (
	"net"
	"syscall"
	"testing"

	"kith/internal/sockerr"
)

func TestHas(t *testing.T) {
	if !Has("127.0.0.1") {
		t.Error("Has(127.0.0.1) = false")
	}
}

func TestRefusing(t *testing.T) {
	addr := Refusing(t)
	if _, err := net.Dial("tcp", addr); !sockerr.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("Dial over TCP = %v, want ECONNREFUSED", err)
	}
	if _, err := net.ListenPacket("udp", addr); !sockerr.Is(err, syscall.EADDRINUSE) {
		t.Errorf("ListenPacket = %v, want EADDRINUSE", err)
	}
}
