package mtls

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"testing"
	"time"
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

// A cancelled QUIC dial continues in the background. It must not keep the port from a node that restarts at once.
func TestListener_CloseFreesThePortOfACancelledDial(t *testing.T) {
	for _, order := range []string{"cancel first", "close first"} {
		t.Run(order, func(t *testing.T) {
			a := newWorld(t).transport("a")
			ln, err := a.Listen(t.Context(), "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			cancel := dialSilentPeer(t, a, ln.Addr())
			if order == "close first" {
				ln.Close()
			}
			cancel()
			ln.Close()
			if err := ln.(*listener).socket.conn.SetWriteDeadline(time.Time{}); !errors.Is(err, net.ErrClosed) {
				t.Errorf("using the UDP socket after Close = %v, want %v", err, net.ErrClosed)
			}
		})
	}
}

// dialSilentPeer returns when the first packet of a QUIC dial has arrived from the given address. cancel waits until
// the dial has returned.
func dialSilentPeer(t *testing.T, tr *Transport, from net.Addr) (cancel func()) {
	t.Helper()
	peer, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { peer.Close() })
	cfg := tr.mustConfig(t)
	ctx, stop := context.WithCancel(t.Context())
	var dial sync.WaitGroup
	dial.Go(func() {
		if _, err := tr.dialQUIC(ctx, cfg, addrPort(peer.LocalAddr()), expectedPeer{}); err == nil {
			t.Error("the dial of a silent peer succeeded")
		}
	})
	for sender := peer.LocalAddr(); sender.String() != from.String(); {
		if _, sender, err = peer.ReadFrom(make([]byte, 1500)); err != nil {
			t.Fatal(err)
		}
	}
	return func() {
		stop()
		dial.Wait()
	}
}
