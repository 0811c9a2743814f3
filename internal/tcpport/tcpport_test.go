package tcpport

import (
	"errors"
	"fmt"
	"net"
	"runtime"
	"syscall"
	"testing"
)

func TestListen_BesideAListenerAtAllAddresses(t *testing.T) {
	other, err := Listen("tcp4", ":0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	address := fmt.Sprint("127.0.0.1:", other.Addr().(*net.TCPAddr).Port)
	if tcp, udp := isServed("tcp4", address), isServed("udp4", address); !tcp || udp {
		t.Errorf("isServed = %v for TCP and %v for UDP, want true and false", tcp, udp)
	}
	ln, err := Listen("tcp", address)
	if err == nil {
		ln.Close()
	}
	if runtime.GOOS != "windows" && !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("Listen(%s) = %v, want EADDRINUSE", address, err)
	}

	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if isServed("tcp4", c.LocalAddr().String()) {
		t.Error("isServed = true for a port that has only a connection")
	}
}
