package mtls

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"testing"
)

func TestListener_CallOrders(t *testing.T) {
	w := newWorld(t)
	ln, err := w.transport("a").Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	accepted := make(chan error)
	go func() {
		_, err := ln.Accept()
		accepted <- err
	}()
	for range 3 {
		if err := ln.Close(); err != nil {
			t.Errorf("Close() = %v", err)
		}
	}
	if err := <-accepted; !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept() = %v, want %v", err, net.ErrClosed)
	}
	if _, err := ln.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept() after Close = %v, want %v", err, net.ErrClosed)
	}
	if ln.Addr().String() == "" {
		t.Error("Addr() is empty after Close")
	}
}

func TestListen_OpensBothPortsOrNone(t *testing.T) {
	w := newWorld(t)
	var udp net.PacketConn
	for udp == nil { // outside the range from which the system takes ports for outgoing connections
		addr := fmt.Sprintf("127.0.0.1:%d", 20000+rand.N(12000)) // not seeded, so that two runs do not collide
		if free, err := net.Listen("tcp", addr); err == nil {
			free.Close()
			udp, _ = net.ListenPacket("udp", addr)
		}
	}
	defer udp.Close()
	tr := w.transport("a")
	if ln, err := tr.Listen(t.Context(), udp.LocalAddr().String()); err == nil {
		ln.Close()
		t.Fatal("Listen() = nil although the UDP port is in use")
	}
	tcp, err := net.Listen("tcp", udp.LocalAddr().String())
	if err != nil {
		t.Fatalf("the TCP port is still in use: %v", err)
	}
	tcp.Close()
	tr.NoQUIC = true
	ln, err := tr.Listen(t.Context(), udp.LocalAddr().String())
	if err != nil {
		t.Fatalf("Listen() without QUIC = %v", err)
	}
	ln.Close()
}
