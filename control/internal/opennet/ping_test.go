package opennet_test

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"kith/control/internal/opennet"
	"kith/crypto"
	"kith/internal/tier"
	"kith/node"
	"kith/p2p"
	"kith/rlpx"
)

func newKey(t *testing.T) *crypto.PrivateKey {
	t.Helper()
	k, err := crypto.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// listen starts a node that passes the first connection to serve.
func listen(t *testing.T, serve func(net.Conn, *crypto.PrivateKey)) *node.Node {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	k, done := newKey(t), make(chan struct{})
	go func() {
		defer close(done)
		conn, err := ln.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		serve(conn, k)
	}()
	t.Cleanup(func() { ln.Close(); <-done })
	return node.NewV4(k.Public(), ln.Addr().String())
}

var caps = []p2p.Cap{{Name: "eth", Version: 68}, {Name: "eth", Version: 69}}

// acceptHello exchanges hellos as the accepting side, or returns nil.
func acceptHello(t *testing.T, conn net.Conn, k *crypto.PrivateKey, decide func(rlpx.Hello) error) *rlpx.Conn {
	c, err := rlpx.Accept(context.Background(), conn, k)
	if err != nil {
		t.Errorf("Accept: %v", err)
		return nil
	}
	hello := rlpx.Hello{
		Name: "other", ListenPort: 7, Caps: []rlpx.Cap{{Name: "eth", Version: 68}, {Name: "eth", Version: 69}},
	}
	if _, err := rlpx.NewSession(c).Hello(context.Background(), hello, decide); err != nil {
		return nil
	}
	c.SetSnappy(true)
	return c
}

func accept(rlpx.Hello) error { return nil }

func ping(
	t *testing.T, n *node.Node, timeout time.Duration, more func(*opennet.Pong) bool,
) (*opennet.Pong, error) {
	t.Helper()
	p := &opennet.Pinger{Key: newKey(t), Name: "pinger", Caps: caps[:1]}
	return p.Ping(t.Context(), n, timeout, more)
}

func TestPing(t *testing.T) {
	n := listen(t, func(conn net.Conn, k *crypto.PrivateKey) {
		c := acceptHello(t, conn, k, func(h rlpx.Hello) error {
			if h.Name != "pinger" || len(h.Caps) != 1 || h.Caps[0].Name != "eth" {
				t.Errorf("hello of %q with %v", h.Name, h.Caps)
			}
			return nil
		})
		if c == nil {
			return
		}
		_ = c.WriteMsg(0x10, []byte{0xc0}) // a message of a protocol, to be ignored
		_ = c.WriteMsg(0x02, []byte{0xc0}) // a ping, to be answered
		for {
			code, _, err := c.ReadMsg()
			switch {
			case err != nil:
				return
			case code == 0x02:
				_ = c.WriteMsg(0x03, []byte{0xc0})
			case code == 0x01:
				return
			}
		}
	})
	pings := 0
	pong, err := ping(t, n, time.Minute, func(*opennet.Pong) bool {
		pings++
		return pings < 3
	})
	if err != nil {
		t.Fatal(err)
	}
	if pong.Name != "other" || pong.Version != 5 || pong.Port != 7 || pong.Address != n.Hosts[0] {
		t.Errorf("Ping = %+v", pong)
	}
	if len(pong.Caps) != 2 || pong.Caps[1] != caps[1] {
		t.Errorf("Caps = %v, want %v", pong.Caps, caps)
	}
	if pings != 3 || pong.RTT <= 0 || pong.Connect <= 0 || pong.Handshake <= 0 || pong.Err != nil {
		t.Errorf("after %d pings: %+v; want 3 pings and all times", pings, pong)
	}
}

// Many nodes send their hello before they disconnect.
func TestPing_DisconnectAfterHello(t *testing.T) {
	for _, test := range []struct {
		name     string
		data     []byte
		compress bool
		want     p2p.DiscReason
	}{
		{"list", []byte{0xc1, 0x03}, true, p2p.DiscUselessPeer},
		{"list, not compressed", []byte{0xc1, 0x03}, false, p2p.DiscUselessPeer},
		{"number", []byte{0x04}, true, p2p.DiscTooManyPeers},
		{"number, not compressed", []byte{0x04}, false, p2p.DiscTooManyPeers},
		{"zero", []byte{0xc1, 0x80}, true, p2p.DiscRequested},
		{"empty", nil, true, p2p.DiscRequested},
		{"invalid", []byte{0x82, 1}, true, p2p.DiscUnreadable},
	} {
		t.Run(test.name, func(t *testing.T) {
			n := listen(t, func(conn net.Conn, k *crypto.PrivateKey) {
				if c := acceptHello(t, conn, k, accept); c != nil {
					c.SetSnappy(test.compress)
					_ = c.WriteMsg(0x01, test.data)
					_, _, _ = c.ReadMsg() // keep the connection open until the message is read
				}
			})
			pong, err := ping(t, n, time.Minute, func(*opennet.Pong) bool {
				t.Error("a ping was answered")
				return false
			})
			if err != nil {
				t.Fatal(err)
			}
			if pong.Name != "other" || pong.RTT != 0 || !errors.Is(pong.Err, test.want) {
				t.Errorf("Ping = %+v, want the error %v", pong, test.want)
			}
		})
	}
}

// A node that shares no protocol would disconnect, and might block our address.
func TestPing_AnnouncesTheProtocolsOfTheNode(t *testing.T) {
	n := listen(t, func(conn net.Conn, k *crypto.PrivateKey) {
		acceptHello(t, conn, k, func(h rlpx.Hello) error {
			if len(h.Caps) != 2 || h.Caps[0] != (rlpx.Cap{Name: "eth", Version: 68}) || h.Caps[1] != (rlpx.Cap{Name: "eth", Version: 69}) {
				t.Errorf("the hello has the protocols %v, want eth/68 and eth/69", h.Caps)
			}
			return nil
		})
	})
	p := &opennet.Pinger{Key: newKey(t), Name: "pinger"}
	if pong, err := p.Ping(t.Context(), n, time.Minute, nil); err != nil || pong.Name != "other" {
		t.Errorf("Ping = %+v, %v", pong, err)
	}
}

func TestPing_Rejected(t *testing.T) {
	n := listen(t, func(conn net.Conn, k *crypto.PrivateKey) {
		acceptHello(t, conn, k, func(rlpx.Hello) error { return rlpx.TooManyPeers })
	})
	pong, err := ping(t, n, time.Minute, nil)
	gone, ok := errors.AsType[*p2p.DisconnectError](err)
	if !ok || gone.Reason != p2p.DiscTooManyPeers || !gone.Remote {
		t.Errorf("Ping = %+v, %v; want too many peers", pong, err)
	}
}

func TestPing_WrongKey(t *testing.T) {
	n := listen(t, func(conn net.Conn, k *crypto.PrivateKey) {
		_, _ = rlpx.Accept(context.Background(), conn, k)
	})
	n.Key = newKey(t).Public()
	if pong, err := ping(t, n, time.Minute, nil); err == nil {
		t.Errorf("Ping = %+v, want an error", pong)
	}
}

func TestPing_Timeout(t *testing.T) {
	tier.Integration(t)
	for _, test := range []struct {
		name    string
		hello   bool
		timeout time.Duration
	}{
		{"before the hello", false, 100 * time.Millisecond},
		{"after the hello", true, 2 * time.Second}, // long enough for the handshake
	} {
		t.Run(test.name, func(t *testing.T) {
			end := make(chan struct{})
			n := listen(t, func(conn net.Conn, k *crypto.PrivateKey) {
				if test.hello {
					acceptHello(t, conn, k, accept)
				}
				<-end
			})
			t.Cleanup(func() { close(end) })
			pong, err := ping(t, n, test.timeout, nil)
			if err == nil {
				err = pong.Err
			}
			ne, ok := errors.AsType[net.Error](err)
			if !errors.Is(err, context.DeadlineExceeded) && (!ok || !ne.Timeout()) {
				t.Errorf("Ping = %+v, %v; want a timeout", pong, err)
			}
		})
	}
}

func TestPing_NoAddress(t *testing.T) {
	if pong, err := ping(t, node.NewV4(newKey(t).Public()), time.Minute, nil); !errors.Is(err, p2p.ErrNoAddress) {
		t.Errorf("Ping = %+v, %v; want ErrNoAddress", pong, err)
	}
}
