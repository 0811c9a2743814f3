package cluster_test

import (
	"crypto"
	"net"
	"testing"

	"golang.org/x/net/nettest"

	"kith/cert"
	"kith/cluster"
	"kith/internal/tier"
	"kith/mtls"
)

// A connection behaves like one over TCP, whatever carries the session.
func TestConn_Carriers(t *testing.T) {
	tier.Integration(t)
	for _, carrier := range []string{"tcp", "quic", "relay"} {
		t.Run(carrier, func(t *testing.T) {
			a, b := withCarrier(t, carrier)
			ln, err := b.Listen(80, "web")
			if err != nil {
				t.Fatal(err)
			}
			nettest.TestConn(t, func() (net.Conn, net.Conn, func(), error) {
				near, err := a.Dial(t.Context(), "b:80")
				if err != nil {
					return nil, nil, nil, err
				}
				far, err := ln.Accept()
				return near, far, func() { near.Close(); far.Close() }, err
			})
			if got := a.Server().Peer(b.ID().ID).Stats().Carrier; got != carrier {
				t.Errorf("the session uses %s, want %s", got, carrier)
			}
		})
	}
}

// withCarrier returns two members whose sessions with each other use a carrier. With "relay", neither
// listens, but a third member does.
func withCarrier(t *testing.T, carrier string) (a, b *cluster.Node) {
	dir := testCerts(t)
	node := func(name string, seeds ...string) *cluster.Node {
		n := onSockets(dir, name, "127.0.0.1", seeds...)
		if carrier == "relay" && name != "c" {
			n.ListenAddr = ""
		}
		if carrier == "quic" {
			files := &cert.Files{CA: n.CA, Cert: n.Cert, Key: n.Key}
			now, err := files.Load()
			if err != nil {
				t.Fatal(err)
			}
			n.CA, n.Cert, n.Key = "", "", ""
			n.Transport = &mtls.Transport{Credentials: now, NoTCP: true, Logger: discard()}
			n.Signer, n.Name = now.TLS.PrivateKey.(crypto.Signer), name
		}
		return start(t, n)
	}
	c := node("c")
	a, b = node("a", c.Addr().String()), node("b", c.Addr().String())
	eventually(t, socketTimeout, "all nodes know each other", func() bool { return alive(a) == 3 && alive(b) == 3 && alive(c) == 3 })
	if carrier == "relay" {
		eventually(t, socketTimeout, "c relays", func() bool { _, err := a.Ping(t.Context(), b.ID()); return err == nil })
	}
	return a, b
}
