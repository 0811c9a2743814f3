package mtls

import (
	"context"
	"io"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"kith/cert"
	"kith/node"
	"kith/p2p"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A world issues the certificates of the nodes of a test.
type world struct {
	t  testing.TB
	ca *cert.CA
}

func newWorld(t testing.TB) *world {
	t.Helper()
	ca, err := cert.CreateCA(cert.CAOptions{Name: "test"})
	if err != nil {
		t.Fatal(err)
	}
	return &world{t, ca}
}

func (w *world) transport(name string) *Transport {
	w.t.Helper()
	return &Transport{Credentials: w.snapshot(cert.NodeOptions{Name: name}), Logger: quiet()}
}

func (w *world) snapshot(o cert.NodeOptions) *cert.Snapshot {
	w.t.Helper()
	pair, err := w.ca.Issue(o)
	if err != nil {
		w.t.Fatal(err)
	}
	return w.material(pair, w.ca)
}

// material returns the credentials of a node that trusts a CA.
func (w *world) material(pair *cert.Pair, trusted *cert.CA) *cert.Snapshot {
	w.t.Helper()
	key, err := cert.EncodeKey(pair.Key)
	if err != nil {
		w.t.Fatal(err)
	}
	s, err := cert.Material{CA: cert.EncodeCerts(trusted.Cert), Cert: cert.EncodeCerts(pair.Cert), Key: key}.Parse()
	if err != nil {
		w.t.Fatal(err)
	}
	return s
}

func (w *world) issue(o cert.NodeOptions) *cert.Pair {
	w.t.Helper()
	p, err := w.ca.Issue(o)
	if err != nil {
		w.t.Fatal(err)
	}
	return p
}

// load returns the credentials of a node that trusts the CAs.
func load(t testing.TB, p *cert.Pair, authorities ...*cert.CA) *cert.Snapshot {
	t.Helper()
	key, err := cert.EncodeKey(p.Key)
	if err != nil {
		t.Fatal(err)
	}
	var ca []byte
	for _, a := range authorities {
		ca = append(ca, cert.EncodeCerts(a.Cert)...)
	}
	s, err := cert.Material{CA: ca, Cert: cert.EncodeCerts(p.Cert), Key: key}.Parse()
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func (t *Transport) mustConfig(tb testing.TB) *config {
	tb.Helper()
	cfg, err := t.config()
	if err != nil {
		tb.Fatal(err)
	}
	return cfg
}

func quiet() *slog.Logger { return slog.New(slog.NewTextHandler(io.Discard, nil)) }

// pipe returns both ends of a session in memory. a dials.
func pipe(tb testing.TB, a, b *Transport) (*session, *session) {
	tb.Helper()
	_, ca, cb := newWire()
	return handshake(tb, a, b, ca, cb)
}

func handshake(tb testing.TB, a, b *Transport, ca, cb net.Conn) (*session, *session) {
	tb.Helper()
	var accepted p2p.Session
	var acceptErr error
	var wg sync.WaitGroup
	wg.Go(func() {
		accepted, acceptErr = (&tcpPending{b, b.mustConfig(tb), cb}).Handshake(context.Background())
	})
	dialled, err := a.handshakeTCP(context.Background(), a.mustConfig(tb), ca, expectedPeer{id: b.ID()})
	wg.Wait()
	if err != nil || acceptErr != nil {
		tb.Fatalf("handshake: dialled %v, accepted %v", err, acceptErr)
	}
	return dialled, accepted.(*session)
}

func accept(p2p.Hello) error { return nil }

func greetBoth(tb testing.TB, a, b p2p.Session) {
	tb.Helper()
	var wg sync.WaitGroup
	for _, s := range []p2p.Session{a, b} {
		wg.Go(func() {
			if _, err := s.Hello(context.Background(), p2p.Hello{Name: "test"}, accept); err != nil {
				tb.Errorf("Hello = %v", err)
			}
		})
	}
	wg.Wait()
	if tb.Failed() {
		tb.FailNow()
	}
}

var twoChannels = []p2p.Channel{{Name: "one", Version: 1, Length: 16}, {Name: "two", Version: 1, Length: 16}}

func openBoth(tb testing.TB, a, b p2p.Session, channels []p2p.Channel) (as, bs []p2p.MsgReadWriter) {
	tb.Helper()
	greetBoth(tb, a, b)
	as, err := a.Open(channels)
	if err != nil {
		tb.Fatal(err)
	}
	bs, err = b.Open(channels)
	if err != nil {
		tb.Fatal(err)
	}
	return as, bs
}

func closeBoth(a, b p2p.Session) {
	var wg sync.WaitGroup
	wg.Go(func() { a.Close(nil) })
	wg.Go(func() { b.Close(nil) })
	wg.Wait()
}

// patience is longer than even a very busy machine takes.
const patience = 5 * time.Minute

// patient raises the timeouts for real sockets.
func patient(tr *Transport) *Transport {
	if tr.DialTimeout == 0 { // otherwise it may be in use already
		tr.DialTimeout, tr.TCPWait, tr.HandshakeTimeout, tr.DeadAfter = patience, patience, patience, patience
	}
	return tr
}

// both returns both ends of an open session over loopback, with two protocols.
func both(t testing.TB, a, b *Transport) (dialled, accepted p2p.Session, as, bs []p2p.MsgReadWriter) {
	t.Helper()
	n, sessions := listen(t, b)
	dialled = dialTo(t, a, n)
	accepted = nextSession(t, sessions)
	t.Cleanup(func() { closeBoth(dialled, accepted) })
	as, bs = openBoth(t, dialled, accepted, twoChannels)
	return dialled, accepted, as, bs
}

func listen(t testing.TB, tr *Transport) (*node.Node, <-chan p2p.Session) {
	t.Helper()
	patient(tr)
	ln, err := tr.Listen(context.Background(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	sessions := make(chan p2p.Session, 16)
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			p, err := ln.Accept()
			if err != nil {
				return
			}
			wg.Go(func() {
				if s, err := p.Handshake(context.Background()); err == nil {
					sessions <- s
				}
			})
		}
	})
	t.Cleanup(func() {
		ln.Close()
		wg.Wait()
	})
	return &node.Node{ID: tr.ID(), Hosts: []string{ln.Addr().String()}}, sessions
}

func dialTo(t testing.TB, tr *Transport, n *node.Node) p2p.Session {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	s, err := patient(tr).Dial(ctx, n)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func nextSession(t testing.TB, sessions <-chan p2p.Session) p2p.Session {
	t.Helper()
	select {
	case s := <-sessions:
		return s
	case <-time.After(patience):
		t.Fatal("no session was accepted")
		return nil
	}
}

func socketCount(tr *Transport) int {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return len(tr.sockets)
}

func waitFor(t testing.TB, condition func() bool) {
	t.Helper()
	for limit := time.Now().Add(patience); !condition(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(limit) {
			t.Fatal("the condition did not become true")
		}
	}
}
