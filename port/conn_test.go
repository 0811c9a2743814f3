package port

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/nettest"

	"kith/cert"
	"kith/internal/tier"
	"kith/node"
	"kith/p2p"
	"kith/p2p/p2ptest"
)

func TestConn_Nettest(t *testing.T) {
	tier.Integration(t)
	for _, session := range []string{"direct", "plain", "self", "tls", "resumable direct", "resumable tls"} {
		for _, dialler := range []bool{true, false} {
			t.Run(session+map[bool]string{true: " from the dialling side", false: " from the accepting side"}[dialler], func(t *testing.T) {
				nettest.TestConn(t, func() (net.Conn, net.Conn, func(), error) {
					d, a, stop := connPair(t, session)
					if !dialler {
						d, a = a, d
					}
					return d, a, stop, nil
				})
			})
		}
	}
}

// connPair returns both ends of a connection over a session with direct delivery, over one without, over
// that of a node with itself, or over TLS. With "resumable " before the name, the connection has resumption.
func connPair(t testing.TB, session string) (dialled, accepted *Conn, stop func()) {
	t.Helper()
	a, b := new(Mux), new(Mux)
	session, resumable := strings.CutPrefix(session, "resumable ")
	if resumable {
		a.ResumeTimeout = time.Minute
	}
	var dialer p2p.Dialer
	var to *node.Node
	switch session {
	case "self":
		a = b
		b.Self = node.Ref{ID: node.ID{7}, Generation: 99}
		to, stop = &node.Node{ID: b.Self.ID}, func() { b.Close() }
	case "tls":
		ca, err := cert.CreateCA(cert.CAOptions{Name: "conn"})
		if err != nil {
			t.Fatal(err)
		}
		server := startTLSNode(t, ca, "b", b)
		dialer, to, stop = startTLSNode(t, ca, "a", a), &node.Node{Hosts: []string{server.Addr().String()}}, func() {}
	default:
		r := &rig{a: a, b: b, net: &p2ptest.Network{NoDirect: session == "plain", NoDatagrams: session == "plain"}}
		r.srvA, r.srvB = r.start(t, "a", a), r.start(t, "b", b)
		dialer, to, stop = r.srvA, r.net.Transport("b").Node(p2ptest.Port), func() { r.close(t) }
	}
	ln, err := b.Listen(80, "web")
	if err != nil {
		t.Fatal(err)
	}
	if dialled, err = a.Dial(context.Background(), dialer, to, 0, 80); err != nil {
		t.Fatal(err)
	}
	c, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	accepted = c.(*Conn)
	end := stop
	return dialled, accepted, func() {
		dialled.Close()
		accepted.Close()
		ln.Close()
		end()
	}
}
