package mtls

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/cert"
	"kith/internal/joinrules"
	"kith/p2p"
)

// An echoJoins returns each request.
type echoJoins struct {
	closed   bool
	answered atomic.Int32
}

func (h *echoJoins) Open() bool { return !h.closed }

func (h *echoJoins) Answer(_ context.Context, request []byte) []byte {
	h.answered.Add(1)
	return request
}

// A joinNetwork connects every dial to a Transport in memory. Each handshake sends its error to results.
type joinNetwork struct {
	Network
	t       *testing.T
	server  *Transport
	results chan error
}

func withJoinNetwork(t *testing.T, h JoinHandler, f func(t *testing.T, w *world, n *joinNetwork)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		n := &joinNetwork{t: t, server: w.transport("seed"), results: make(chan error, 100)}
		if h != nil {
			defer n.server.ServeJoins(h)()
		}
		f(t, w, n)
	})
}

func (n *joinNetwork) DialContext(context.Context, string, string) (net.Conn, error) {
	_, near, far := newWire()
	p := &tcpPending{t: n.server, cfg: n.server.mustConfig(n.t), conn: far}
	go func() {
		s, err := p.Handshake(context.Background())
		if err == nil {
			s.Close(nil)
		}
		n.results <- err
	}()
	return near, nil
}

func (n *joinNetwork) request(b []byte) ([]byte, error) {
	return RequestJoin(n.t.Context(), n, "192.0.2.1:1", func([]*x509.Certificate) error { return nil }, b)
}

// client returns a connection whose handshake has not begun.
func (n *joinNetwork) client(own []tls.Certificate, protocols ...string) *tls.Conn {
	conn, _ := n.DialContext(n.t.Context(), "", "")
	n.t.Cleanup(func() { conn.Close() })
	return tls.Client(conn, &tls.Config{InsecureSkipVerify: true, NextProtos: protocols, Certificates: own})
}

func (n *joinNetwork) wantHarmless() {
	n.t.Helper()
	if err := <-n.results; !errors.Is(err, p2p.DiscRequested) {
		n.t.Errorf("Handshake = %v, want no session, and an error that p2p does not count", err)
	}
}

func TestJoin_CarriesOneRequest(t *testing.T) {
	withJoinNetwork(t, new(echoJoins), func(t *testing.T, w *world, n *joinNetwork) {
		var sent []*x509.Certificate
		request := bytes.Repeat([]byte("x"), joinrules.MaxRequest)
		reply, err := RequestJoin(t.Context(), n, "192.0.2.1:1", func(chain []*x509.Certificate) error { sent = chain; return nil }, request)
		if err != nil || !bytes.Equal(reply, request) {
			t.Fatalf("RequestJoin = %d bytes, %v", len(reply), err)
		}
		if len(sent) != 2 || cert.Name(sent[0]) != "seed" || !sent[1].Equal(w.ca.Cert) {
			t.Errorf("the node has sent %d certificates, want its own and the root", len(sent))
		}
		n.wantHarmless()
		if _, err := n.request(append(request, 'x')); err == nil {
			t.Error("a request above the limit is answered")
		}
	})
}

func TestJoin_SendsNothingToAnUnverifiedNode(t *testing.T) {
	h := new(echoJoins)
	withJoinNetwork(t, h, func(t *testing.T, _ *world, n *joinNetwork) {
		want := errors.New("another cluster")
		_, err := RequestJoin(t.Context(), n, "192.0.2.1:1", func([]*x509.Certificate) error { return want }, []byte("x"))
		if n.wantHarmless(); !errors.Is(err, want) || h.answered.Load() > 0 {
			t.Errorf("RequestJoin = %v after %d answers, want %v", err, h.answered.Load(), want)
		}
	})
}

func TestJoin_IsOffWithoutAnOpenHandler(t *testing.T) {
	for want, h := range map[error]JoinHandler{ErrJoinsOff: nil, ErrJoinsClosed: &echoJoins{closed: true}} {
		withJoinNetwork(t, h, func(t *testing.T, _ *world, n *joinNetwork) {
			verify := func([]*x509.Certificate) error { return errors.New("the node has sent certificates") }
			if _, err := RequestJoin(t.Context(), n, "192.0.2.1:1", verify, nil); err != want {
				t.Errorf("RequestJoin = %v, want %v", err, want)
			}
			n.wantHarmless()
		})
	}
}

func TestJoin_NeverLeadsToASession(t *testing.T) {
	h := new(echoJoins)
	withJoinNetwork(t, h, func(t *testing.T, w *world, n *joinNetwork) {
		member := n.client([]tls.Certificate{w.snapshot(cert.NodeOptions{Name: "member"}).TLS}, joinALPN)
		if _, err := member.Write([]byte("\x00\x01a\x00\x01b")); err != nil {
			t.Fatal(err)
		}
		if got, _ := io.ReadAll(member); string(got) != "\x00\x01a" {
			t.Errorf("two requests are answered with %q, want only the first", got)
		}
		n.wantHarmless()

		both := n.client(nil, joinALPN, alpn)
		if _, err := both.Write([]byte("\x00\x01a")); err != nil {
			t.Fatal(err)
		}
		if err := <-n.results; cert.ReasonOf(err) != cert.NoCertificate || h.answered.Load() != 1 {
			t.Errorf("Handshake with both protocols = %v after %d answers, want the usual rejection", err, h.answered.Load())
		}
	})
}

func TestJoin_StalledExchangesEnd(t *testing.T) {
	withJoinNetwork(t, new(echoJoins), func(t *testing.T, _ *world, n *joinNetwork) {
		for range maxJoinsPerHost {
			if err := n.client(nil, joinALPN).Handshake(); err != nil {
				t.Fatal(err)
			}
			n.wantHarmless() // so it has given up its pending handshake
		}
		time.Sleep(joinTransfer - time.Millisecond)
		if _, err := n.request(nil); err != ErrJoinsBusy {
			t.Errorf("RequestJoin = %v, want %v", err, ErrJoinsBusy)
		}
		n.wantHarmless()
		time.Sleep(2 * time.Millisecond)
		if _, err := n.request(nil); err != nil {
			t.Errorf("RequestJoin after %v = %v", joinTransfer, err)
		}
	})
}

func TestJoinPlaces(t *testing.T) {
	var places joinPlaces
	now := time.Now()
	take := func(n int, addr string) (got int) {
		for range n {
			if places.take(netip.MustParseAddr(addr), now) != nil {
				got++
			}
		}
		return got
	}
	for _, step := range []struct {
		addr string
		want int
	}{{"192.0.2.1", 8}, {"192.0.2.2", 8}, {"2001:db8::1", 8}, {"2001:db8::2", 0}, {"2001:db8:1::1", 8}, {"192.0.2.3", 0}} {
		if got := take(9, step.addr); got != step.want {
			t.Errorf("%s gets %d places, want %d", step.addr, got, step.want)
		}
	}
	places[0].ended = true
	if now = now.Add(joinHold - 1); take(1, "192.0.2.3") != 0 {
		t.Errorf("a place is free before %v have passed", joinHold)
	}
	if now = now.Add(1); take(2, "192.0.2.3") != 1 {
		t.Errorf("after %v, not exactly the place of the ended exchange is free", joinHold)
	}
}

func FuzzReadJoin(f *testing.F) {
	f.Add([]byte("\x00\x02ab"))
	f.Fuzz(func(t *testing.T, b []byte) {
		body, err := readJoin(bytes.NewReader(b), joinrules.MaxRequest)
		if err != nil {
			return
		}
		var again bytes.Buffer
		if err := writeJoin(&again, body); err != nil || !bytes.HasPrefix(b, again.Bytes()) {
			t.Errorf("writing the message again = %x, %v; want the beginning of %x", again.Bytes(), err, b)
		}
	})
}
