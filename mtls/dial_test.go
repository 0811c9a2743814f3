package mtls

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"

	"kith/internal/tier"
	"kith/node"
	"kith/p2p"
)

// All addresses of a name are tried: localhost may also have an IPv6 address, where nothing
// listens.
func TestDial_ByName(t *testing.T) {
	w := newWorld(t)
	a, b := w.transport("a"), w.transport("b")
	n, sessions := listen(t, b)
	_, port, _ := strings.Cut(n.Hosts[0], ":")
	dialled := dialTo(t, a, &node.Node{ID: b.ID(), Hosts: []string{"localhost:" + port}})
	accepted := nextSession(t, sessions)
	greetBoth(t, dialled, accepted)
	closeBoth(dialled, accepted)
}

func TestDial_IPv6(t *testing.T) {
	w := newWorld(t)
	a, b := w.transport("a"), w.transport("b")
	ln, err := b.Listen(t.Context(), "[::1]:0")
	if err != nil {
		t.Skip("SKIP IPv6: no ::1")
	}
	defer ln.Close()
	accepted := make(chan p2p.Session, 1)
	go func() {
		if p, err := ln.Accept(); err == nil {
			s, _ := p.Handshake(context.Background())
			accepted <- s
		}
	}()
	dialled := dialTo(t, a, &node.Node{ID: b.ID(), Hosts: []string{ln.Addr().String()}})
	s := nextSession(t, accepted)
	as, bs := openBoth(t, dialled, s, twoChannels)
	if err := as[0].(p2p.Datagrams).OpenDatagrams(t.Context()); err != nil {
		t.Errorf("OpenDatagrams() = %v", err)
	}
	exchange(t, as[0], bs[0], "over IPv6")
	closeBoth(dialled, s)
}

func TestDial_Errors(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	w, other := newWorld(t), newWorld(t)
	a, b, foreign := w.transport("a"), w.transport("b"), other.transport("x")
	n, _ := listen(t, b)
	x, _ := listen(t, foreign)
	for _, tt := range []struct {
		name string
		n    *node.Node
		is   error
		text string
	}{
		{"no address", &node.Node{ID: b.ID()}, p2p.ErrNoAddress, "no address known"},
		{"own ID", &node.Node{ID: a.ID(), Hosts: n.Hosts}, p2p.DiscSelf, "mtls: dial " + n.Hosts[0] + ": connected to ourselves"},
		{"another node answers", &node.Node{ID: foreign.ID(), Hosts: n.Hosts}, p2p.DiscUnexpectedIdentity, "(b) answered"},
		{"another authority", &node.Node{Hosts: x.Hosts}, nil, "mtls: dial " + x.Hosts[0] + ": cert: certificate of x signed by unknown authority CN=test"},
		{"no such host", &node.Node{Hosts: []string{"kith..invalid:1"}}, nil, "mtls: look up kith..invalid:1: "},
		{"second address answers", &node.Node{ID: b.ID(), Hosts: []string{x.Hosts[0], n.Hosts[0]}}, nil, ""},
	} { // no name server is asked for a name with an empty label
		s, err := a.Dial(t.Context(), tt.n)
		if s != nil {
			s.Close(nil)
		}
		if tt.text == "" {
			if err != nil {
				t.Errorf("%s: Dial() = %v, want a session", tt.name, err)
			}
		} else if err == nil || !strings.Contains(err.Error(), tt.text) || (tt.is != nil && !errors.Is(err, tt.is)) {
			t.Errorf("%s: Dial() = %v, want %q", tt.name, err, tt.text)
		}
	}
}

// The operating system reports that the UDP port is closed, so the dial does not wait for the
// timeout of QUIC.
// A probe shows the other node that it can be dialled over TCP, and does not look like a failed
// handshake, for which p2p would block the address.
func TestProbe(t *testing.T) {
	w := newWorld(t)
	a, b := w.transport("a"), w.transport("b")
	ln, err := b.Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	go a.Probe(t.Context(), &node.Node{ID: b.ID(), Hosts: []string{ln.Addr().String()}})
	p, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	if tcp, ok := p.(interface{ OverTCP() netip.Addr }); !ok || tcp.OverTCP() != netip.MustParseAddr("127.0.0.1") {
		t.Errorf("a %T does not say that it came to 127.0.0.1 over TCP", p)
	}
	if _, err := p.Handshake(t.Context()); !errors.Is(err, p2p.DiscRequested) {
		t.Errorf("Handshake = %v, want %v", err, p2p.DiscRequested)
	}
}

func TestDial_StoppedNodeFailsAtOnce(t *testing.T) {
	w := newWorld(t)
	a, b := w.transport("a"), w.transport("b")
	ln, err := b.Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := ln.Addr().String()
	ln.Close()
	_, err = a.Dial(t.Context(), &node.Node{ID: b.ID(), Hosts: []string{addr}})
	if err == nil || !strings.Contains(err.Error(), "connection refused; on QUIC: udp: connection refused") {
		t.Errorf("Dial() = %v, want connection refused on both", err)
	}
}
