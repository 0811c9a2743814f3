package e2e

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quic-go/quic-go"

	"kith/internal/tier"
)

// A sendOnlyConn discards all received packets, so the server never gets an answer to its part of
// the handshake.
type sendOnlyConn struct {
	net.PacketConn
	received atomic.Int32 // number of discarded packets
}

func (d *sendOnlyConn) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		_, _, err := d.PacketConn.ReadFrom(b)
		if err != nil {
			return 0, nil, err
		}
		d.received.Add(1)
	}
}

// A retryCounter counts Retry packets (RFC 9000, section 17.2.5).
type retryCounter struct {
	net.PacketConn
	retries atomic.Int32
}

func (s *retryCounter) ReadFrom(b []byte) (int, net.Addr, error) {
	n, from, err := s.PacketConn.ReadFrom(b)
	if n > 0 && b[0]&0xf0 == 0xf0 {
		s.retries.Add(1)
	}
	return n, from, err
}

func udp(t *testing.T) net.PacketConn {
	t.Helper()
	c, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// Rule: if there are many unfinished QUIC handshakes, new clients must first prove their address
// with a Retry. They can still connect.
func TestQUICFlood_RequiresAddressValidation(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	dir := newCA(t, "a", "b")
	b := startRemote(t, nil, peerConfig{Dir: dir, Name: "b"})
	addr, err := net.ResolveUDPAddr("udp", b.node.Hosts[0])
	if err != nil {
		t.Fatal(err)
	}
	conf := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"kith/1"}, Certificates: []tls.Certificate{snapshot(t, dir, "a").TLS}}
	connect := func() (retries int32) {
		t.Helper()
		s := &retryCounter{PacketConn: udp(t)}
		ctx, cancel := context.WithTimeout(t.Context(), maxWait)
		defer cancel()
		tr := &quic.Transport{Conn: s}
		defer tr.Close()
		conn, err := tr.Dial(ctx, addr, conf, nil)
		if err != nil {
			t.Fatalf("Dial during the flood = %v", err)
		}
		conn.CloseWithError(0, "")
		return s.retries.Load()
	}
	if connect() != 0 {
		t.Errorf("got a Retry without a flood")
	}

	ctx, stop := context.WithCancel(t.Context())
	var flood sync.WaitGroup
	var sockets []*sendOnlyConn
	for range 64 {
		d := &sendOnlyConn{PacketConn: udp(t)}
		sockets = append(sockets, d)
		flood.Go(func() {
			for ctx.Err() == nil { // the server forgets a handshake after a while
				tr := &quic.Transport{Conn: d}
				if _, err := tr.Dial(ctx, addr, conf, &quic.Config{HandshakeIdleTimeout: time.Second}); err == nil {
					t.Error("a client that receives nothing finished a handshake")
				}
				tr.Close()
			}
		})
	}
	defer flood.Wait()
	defer stop()
	eventually(t, maxWait, "the flood arrives", func() bool {
		for _, d := range sockets {
			if d.received.Load() == 0 {
				return false
			}
		}
		return true
	})
	eventually(t, maxWait, "a Retry during the flood", func() bool { return connect() > 0 })
}
