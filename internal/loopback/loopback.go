// Package loopback gives tests addresses on this machine that depend neither on its configuration nor on the ports
// that other programs happen to take.
package loopback

import (
	"net"
	"testing"
)

// Has reports whether a program can listen at ip. Only 127.0.0.1 is certain: macOS has no 127.0.0.2, and many
// containers have no ::1.
func Has(ip string) bool {
	ln, err := net.Listen("tcp", net.JoinHostPort(ip, "0"))
	return err == nil && ln.Close() == nil
}

// Refusing returns an address that refuses TCP connections and UDP packets until the test ends. The address of a
// closed listener would not do, because the system may give its port to another test. Connected sockets keep
// the port, but receive nothing from others.
func Refusing(t testing.TB) string {
	t.Helper()
	var err error
	for range 100 {
		tcp := acceptedConn(t)
		addr := net.UDPAddrFromAddrPort(tcp.LocalAddr().(*net.TCPAddr).AddrPort())
		var udp net.Conn
		udp, err = net.DialUDP("udp", addr, addr)
		if err == nil {
			t.Cleanup(func() { udp.Close() })
			return addr.String()
		}
	}
	t.Fatalf("reserve a UDP port: %v", err)
	return ""
}

// acceptedConn returns a connection whose listener is closed.
func acceptedConn(t testing.TB) net.Conn {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatalf("reserve a TCP port: %v", err)
	}
	defer ln.Close()
	dialled, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatalf("reserve a TCP port: %v", err)
	}
	t.Cleanup(func() { dialled.Close() })
	accepted, err := ln.Accept()
	if err != nil {
		t.Fatalf("reserve a TCP port: %v", err)
	}
	t.Cleanup(func() { accepted.Close() })
	return accepted
}
