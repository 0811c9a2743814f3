package sockets

import (
	"fmt"
	"net"
	"testing"
)

func TestUDP_FindsTheServiceOfLocalhost(t *testing.T) {
	for _, ip := range []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback} {
		c, err := net.ListenUDP("udp", &net.UDPAddr{IP: ip})
		if err != nil && ip.To4() == nil {
			return // this machine has no IPv6
		} else if err != nil {
			t.Fatal(err)
		}
		address := fmt.Sprint("udp:localhost:", c.LocalAddr().(*net.UDPAddr).Port)
		if to, err := ResolveUDP(t.Context(), address); err != nil || to.String() != c.LocalAddr().String() || Absent(address) {
			t.Errorf("ResolveUDP(%s) = %v, %v, and Absent = %v; want %v and false", address, to, err, Absent(address), c.LocalAddr())
		}
		c.Close()
		if own := "udp:" + c.LocalAddr().String(); !Absent(own) {
			t.Errorf("Absent(%s) is false after Close", own)
		}
	}
}
