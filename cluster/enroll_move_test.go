package cluster_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"kith/cluster"
	"kith/internal/netsim"
	"kith/internal/tier"
)

// These are the rows of "Move the signer to a new address" in docs/RECOVERY.md.
func TestSigner_MovesWhileAMemberIsBehindARouter(t *testing.T) {
	tier.Integration(t)
	var inDNS atomic.Pointer[netip.Addr]
	resolveAll(t, &inDNS)
	for _, has := range []string{"a host name", "another member", "neither"} {
		t.Run(has, func(t *testing.T) {
			withSigner(t, func(t *testing.T, w *joinWorld) {
				inDNS.Store(&w.pub.m.Addr)
				o, members := cluster.InvitationOptions{Name: "laptop", At: []string{w.pub.addr()}}, 2
				switch has {
				case "a host name":
					o.At[0] = fmt.Sprint("pub.example:", simAddr(0).Port())
				case "another member":
					w.member("other", 0).start()
					members++
				}
				laptop := w.host()
				laptop.m.PlaceBehind(w.net.Route("198.18.0.1", netsim.PortRestricted))
				laptop.join(must(w.pub.Invitations().Create(t.Context(), o)))
				laptop.start().knows(members)
				time.Sleep(10 * time.Second)
				w.pub.stop()
				laptop.knows(members - 1)
				w.pub.m = w.host().m
				w.pub.start()
				time.Sleep(time.Minute) // DNS follows later
				inDNS.Store(&w.pub.m.Addr)
				time.Sleep(time.Minute)
				if got, want := alive(laptop.Node) == members && alive(w.pub.Node) == members, has != "neither"; got != want {
					t.Errorf("the member has found the signer: %v, want %v\n%s", got, want, &laptop.log)
				}
			})
		})
	}
}

// resolveAll lets every host name have one IPv4 address until the test ends. It opens no socket.
func resolveAll(t *testing.T, addr *atomic.Pointer[netip.Addr]) {
	usual := net.DefaultResolver
	t.Cleanup(func() { net.DefaultResolver = usual })
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go answerQuery(server, *addr.Load())
		return client, nil
	}}
	addr.Store(new(simAddr(0).Addr()))
	must(net.LookupHost("pub.example")) // the first lookup creates a channel, which must not belong to a synctest bubble
}

func answerQuery(conn net.Conn, addr netip.Addr) {
	defer conn.Close()
	var m dnsmessage.Message
	query := make([]byte, 512)
	n, err := conn.Read(query)
	if err != nil || m.Unpack(query[2:n]) != nil {
		return
	}
	m.Response = true
	m.Authoritative = true
	if q := m.Questions[0]; q.Type == dnsmessage.TypeA {
		m.Answers = []dnsmessage.Resource{{Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}, Body: &dnsmessage.AResource{A: addr.As4()}}}
	}
	reply := must(m.Pack())
	conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(reply))), reply...))
}
