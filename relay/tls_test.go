package relay

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"kith/cert"
	"kith/mtls"
	"kith/node"
	"kith/p2p"
)

// A tlsWorld has nodes that are connected over loopback with mutual TLS.
type tlsWorld struct {
	t       testing.TB
	ca      *cert.CA
	network mtls.Network // of the nodes that are started next
}

// A tlsNode is a member with its Transport.
type tlsNode struct {
	member
	transport *mtls.Transport
}

func newTLSWorld(t testing.TB) *tlsWorld {
	t.Helper()
	ca, err := cert.CreateCA(cert.CAOptions{Name: "test"})
	if err != nil {
		t.Fatal(err)
	}
	return &tlsWorld{t: t, ca: ca}
}

// patience is longer than even a very busy machine takes.
const patience = 5 * time.Minute

func (w *tlsWorld) transport(name string) *mtls.Transport {
	w.t.Helper()
	pair, err := w.ca.Issue(cert.NodeOptions{Name: name})
	if err != nil {
		w.t.Fatal(err)
	}
	key, err := cert.EncodeKey(pair.Key)
	if err != nil {
		w.t.Fatal(err)
	}
	credentials, err := cert.Material{CA: cert.EncodeCerts(w.ca.Cert), Cert: cert.EncodeCerts(pair.Cert), Key: key}.Parse()
	if err != nil {
		w.t.Fatal(err)
	}
	return &mtls.Transport{
		Credentials: credentials, Logger: slog.New(slog.DiscardHandler), NoQUIC: true, Network: w.network,
		DialTimeout: patience, TCPWait: patience, HandshakeTimeout: patience, DeadAfter: patience,
	}
}

func (w *tlsWorld) start(name string) *tlsNode {
	w.t.Helper()
	n := &tlsNode{member{Relay: new(Relay)}, w.transport(name)}
	w.serve(n, n.Protocol())
	return n
}

func (w *tlsWorld) serve(n *tlsNode, protocols ...p2p.Protocol) {
	w.t.Helper()
	n.server = &p2p.Server{
		Transport: n.transport, ListenAddr: "127.0.0.1:0", Policy: p2p.OnDemand, Logger: slog.New(slog.DiscardHandler),
		Protocols: protocols, DialTimeout: patience, HandshakeTimeout: patience,
	}
	if err := n.server.Start(); err != nil {
		w.t.Fatal(err)
	}
	n.id = n.transport.ID()
	n.node = &node.Node{ID: n.id, Hosts: []string{n.server.Addr().String()}}
	w.t.Cleanup(func() {
		n.server.Close()
		n.Close()
	})
}

// connect dials the relay from the others.
func (w *tlsWorld) connect(r *tlsNode, from ...*tlsNode) {
	w.t.Helper()
	for _, n := range from {
		lease, err := n.server.Dial(w.t.Context(), r.node)
		if err != nil {
			w.t.Fatal(err)
		}
		w.t.Cleanup(lease.Release)
	}
	r.waitLinks(w.t, len(from))
}

func (w *tlsWorld) star() (a, r, b *tlsNode) {
	w.t.Helper()
	a, r, b = w.start("a"), w.start("r"), w.start("b")
	w.connect(r, a, b)
	return a, r, b
}

var bulk = []p2p.Channel{{Name: "bulk", Version: 1, Length: 1}}

// session runs mutual TLS over a connection, and opens a protocol on it.
func session(t testing.TB, x, y net.Conn, a, b *mtls.Transport) (from, to p2p.MsgReadWriter) {
	t.Helper()
	var accepted p2p.Session
	var acceptErr error
	var wg sync.WaitGroup
	wg.Go(func() {
		var p p2p.Pending
		if p, acceptErr = b.Server(y); acceptErr == nil {
			accepted, acceptErr = p.Handshake(context.Background())
		}
	})
	dialled, err := a.Client(t.Context(), x, b.ID())
	wg.Wait()
	if err != nil || acceptErr != nil {
		t.Fatalf("handshake: %v; %v", err, acceptErr)
	}
	open := func(s p2p.Session, rw *p2p.MsgReadWriter) {
		if _, err := s.Hello(context.Background(), p2p.Hello{}, func(p2p.Hello) error { return nil }); err != nil {
			t.Errorf("Hello = %v", err)
			return
		}
		rws, err := s.Open(bulk)
		if err != nil {
			t.Errorf("Open = %v", err)
			return
		}
		*rw = rws[0]
	}
	wg.Go(func() { open(accepted, &to) })
	wg.Go(func() { open(dialled, &from) })
	wg.Wait()
	if t.Failed() {
		t.FailNow()
	}
	t.Cleanup(func() {
		wg.Go(func() { accepted.Close(nil) })
		wg.Go(func() { dialled.Close(nil) })
		wg.Wait()
	})
	return from, to
}

// A tap shows and changes what a relay receives.
type tap struct {
	p2p.MsgReadWriter
	p2p.Direct
	see func(data []byte)
}

func (w tap) Attach(deliver func([]p2p.Msg), fill func(func(uint64, []byte, []byte) bool)) {
	w.Direct.Attach(func(batch []p2p.Msg) {
		for _, m := range batch {
			if m.Code == uint64(kindData) {
				w.see(m.Payload[headSize:])
			}
		}
		deliver(batch)
	}, fill)
}

// A relay forwards only ciphertext, and cannot change it unnoticed.
func TestRelay_LearnsNothing(t *testing.T) {
	w := newTLSWorld(t)
	var mu sync.Mutex
	var seen []byte
	change := false
	r := &tlsNode{Relay: new(Relay), transport: w.transport("r")}
	proto := r.Protocol()
	run := proto.Run
	proto.Run = func(peer *p2p.Peer, rw p2p.MsgReadWriter) error {
		return run(peer, tap{rw, rw.(p2p.Direct), func(data []byte) {
			mu.Lock()
			defer mu.Unlock()
			seen = append(seen, data...)
			if change {
				data[len(data)/2] ^= 1
			}
		}})
	}
	w.serve(r, proto)
	a, b := w.start("a"), w.start("b")
	w.connect(r, a, b)
	x, y := openCircuit(t, &a.member, &r.member, &b.member)
	from, to := session(t, x, y, a.transport, b.transport)
	secret := []byte("the plaintext of a message that only the two nodes may read")
	if err := from.WriteMsg(p2p.Msg{Payload: secret}); err != nil {
		t.Fatal(err)
	}
	if m, err := to.ReadMsg(); err != nil || !bytes.Equal(m.Payload, secret) {
		t.Fatalf("ReadMsg = %q, %v", m.Payload, err)
	}
	mu.Lock()
	if len(seen) < len(secret) {
		t.Errorf("the relay has seen %d bytes", len(seen))
	}
	for i := range len(secret) - 8 {
		if bytes.Contains(seen, secret[i:i+8]) {
			t.Errorf("the relay has seen %q", secret[i:i+8])
		}
	}
	change = true
	mu.Unlock()
	from.WriteMsg(p2p.Msg{Payload: secret})
	if m, err := to.ReadMsg(); err == nil {
		t.Errorf("a changed message has arrived: %q", m.Payload)
	}
}
