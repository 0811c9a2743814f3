package e2e

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kith/cert"
	"kith/internal/tier"
	"kith/mtls"
	"kith/node"
	"kith/p2p"
	"kith/port"
)

// A load sends requests without a pause.
type load struct {
	calls atomic.Int64
	mu    sync.Mutex
	errs  []string
	stop  context.CancelFunc
	loops sync.WaitGroup
}

func startLoad(t *testing.T, c *port.Client) *load {
	ctx, stop := context.WithCancel(context.Background())
	l := &load{stop: stop}
	for i := range 8 {
		l.loops.Go(func() {
			for ctx.Err() == nil {
				one, cancel := context.WithTimeout(context.Background(), maxWait)
				data := fmt.Sprint(i, " ", l.calls.Add(1))
				if got, err := c.Request(one, []byte(data)); err != nil || string(got) != data {
					l.mu.Lock()
					l.errs = append(l.errs, fmt.Sprintf("%v: Request(%q) = %q, %v", time.Now().Format(time.StampMilli), data, got, err))
					l.mu.Unlock()
				}
				cancel()
			}
		})
	}
	t.Cleanup(func() { l.end(t) })
	return l
}

// end stops the load and fails the test if a request has failed.
func (l *load) end(t *testing.T) {
	l.stop()
	l.loops.Wait()
	if len(l.errs) > 0 {
		t.Errorf("%d of %d requests failed: %s", len(l.errs), l.calls.Load(), l.errs[0])
	}
	l.errs = nil
}

var lookups atomic.Int32

// servedCert returns the serial number of the certificate that the peer sends in new handshakes.
// Each call uses another source address, because an aborted handshake counts as a failure of the
// address.
func servedCert(t *testing.T, r *remote) *big.Int {
	t.Helper()
	n := lookups.Add(1)
	d := tls.Dialer{
		NetDialer: &net.Dialer{Timeout: maxWait, LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 8, byte(n>>8), byte(n))}},
		Config:    &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"kith/1"}},
	}
	conn, err := d.DialContext(t.Context(), "tcp", r.node.Hosts[0])
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	return conn.(*tls.Conn).ConnectionState().PeerCertificates[0].SerialNumber
}

func waitCert(t *testing.T, r *remote, want *big.Int) {
	t.Helper()
	eventually(t, maxWait, "the new certificate is used", func() bool { return servedCert(t, r).Cmp(want) == 0 })
}

func writeFile(t *testing.T, path string, data []byte) {
	t.Helper()
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

// visit starts a node of its own and sends one request.
func visit(t *testing.T, dir, name string, r *remote) error {
	t.Helper()
	p, _ := startPeer(t, peerConfig{Dir: dir, Name: name})
	ctx, cancel := context.WithTimeout(t.Context(), maxWait)
	defer cancel()
	c, err := p.connectRetry(ctx, r.node, portEcho)
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Request(ctx, []byte("visit"))
	return err
}

// Rule: an invalid file is ignored, and no request fails.
func TestCertificate_RenewedWithoutRestart(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	dir := newCA(t, "a", "b", "c")
	d := cert.Dir{Path: dir}
	b := startRemote(t, nil, peerConfig{Dir: dir, Name: "b"})
	a, _ := startPeer(t, peerConfig{Dir: dir, Name: "a"})
	l := startLoad(t, a.connect(t, b.node, portEcho))
	for _, name := range []string{"a", "b"} {
		if _, err := d.Renew(name, 0); err != nil {
			t.Fatal(err)
		}
	}
	renewed, err := d.Cert("b")
	if err != nil {
		t.Fatal(err)
	}
	waitCert(t, b, renewed.SerialNumber)

	good, err := os.ReadFile(d.CertPath("b"))
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, d.CertPath("b"), good[:len(good)/2])
	eventually(t, maxWait, "the error of the certificate files", func() bool { return b.ask(question{Do: "look"}).CertError != "" })
	if servedCert(t, b).Cmp(renewed.SerialNumber) != 0 {
		t.Errorf("half a certificate in the file has replaced the current one")
	}
	writeFile(t, d.CertPath("b"), good)
	eventually(t, maxWait, "the end of the error", func() bool { return b.ask(question{Do: "look"}).CertError == "" })
	eventually(t, maxWait, "the error in the log of b", func() bool { return b.log.line("level=ERROR", "certificate files") != "" })
	if err := visit(t, dir, "c", b); err != nil {
		t.Errorf("visit after all = %v", err)
	}
	l.end(t)
	if n := a.srv.Stats().Connected; n != 1 {
		t.Errorf("%d sessions, want the original one", n)
	}
}

// Rule: a cluster can change its CA without a failed request: trust both CAs, renew all
// certificates, then remove the old CA, whose certificates are rejected from then on.
func TestCA_ReplacedWithoutRestart(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	dir := newCA(t, "a", "b", "c", "old")
	d := cert.Dir{Path: dir}
	b := startRemote(t, nil, peerConfig{Dir: dir, Name: "b"})
	a, _ := startPeer(t, peerConfig{Dir: dir, Name: "a"})
	l := startLoad(t, a.connect(t, b.node, portEcho))
	old, err := d.CA()
	if err != nil {
		t.Fatal(err)
	}
	fresh, err := cert.CreateCA(cert.CAOptions{})
	if err != nil {
		t.Fatal(err)
	}
	settled := func() bool {
		return a.files.Reload(t.Context()) == nil && b.tryAsk(question{Do: "reload"}).Err == ""
	}

	writeFile(t, d.CAPath(), cert.EncodeCerts(old.Cert, fresh.Cert))
	eventually(t, maxWait, "both CAs are loaded", settled)
	renewed := make(map[string]*big.Int)
	for _, name := range []string{"a", "c", "b"} {
		was, err := d.Cert(name)
		if err != nil {
			t.Fatal(err)
		}
		now, err := fresh.Renew(was, 0, time.Time{})
		if err != nil {
			t.Fatal(err)
		}
		writeFile(t, d.CertPath(name), cert.EncodeCerts(now))
		renewed[name] = now.SerialNumber
	}
	eventually(t, maxWait, "the new certificates are loaded", settled)
	waitCert(t, b, renewed["b"])
	eventually(t, maxWait, "both sides receive the new certificates", func() bool {
		seen := a.srv.Peer(b.node.ID).Session().(mtls.Certified).PeerCertificate().SerialNumber
		return seen.Cmp(renewed["b"]) == 0 && slices.Contains(b.ask(question{Do: "look"}).PeerCerts, renewed["a"].String())
	})
	writeFile(t, d.CAPath(), cert.EncodeCerts(fresh.Cert))
	eventually(t, maxWait, "only the new CA is loaded", settled)
	if err := visit(t, dir, "c", b); err != nil {
		t.Errorf("visit with a certificate of the new CA = %v", err)
	}
	time.Sleep(5 * time.Second) // sessions verify their certificates again within this time
	l.end(t)
	if n := a.srv.Stats().Connected; n != 1 {
		t.Errorf("%d sessions, want the original one", n)
	}

	oldDir := newCA(t)
	for _, f := range []string{"old.crt", "old.key"} {
		data, err := os.ReadFile(dir + "/" + f)
		if err != nil {
			t.Fatal(err)
		}
		writeFile(t, oldDir+"/"+f, data)
	}
	writeFile(t, oldDir+"/ca.pem", cert.EncodeCerts(old.Cert, fresh.Cert))
	err = visit(t, oldDir, "old", b)
	if err == nil || !strings.Contains(err.Error(), "unknown authority") {
		t.Errorf("visit with a certificate of the old CA = %v, want it rejected", err)
	}
}

// The peer's log contains the reason, which it knows from the TLS alert.
func TestCertificate_RejectedByDialer(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	dir, other := newCA(t, "b"), newCA(t, "x")
	b := startRemote(t, nil, peerConfig{Dir: dir, Name: "b"})
	x, _ := startPeer(t, peerConfig{Dir: other, Name: "x"})
	_, err := x.srv.Dial(t.Context(), b.node)
	if cert.ReasonOf(err) != cert.UnknownAuthority {
		t.Errorf("Dial = %v, want %s", err, cert.UnknownAuthority)
	}
	wantRejected(t, b, "bad certificate")
}

// The error of Dial contains the reason, and no handler runs.
func TestCertificate_RejectedByListener(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	dir, other := newCA(t, "b"), newCA(t, "y")
	writeFile(t, cert.Dir{Path: other}.CAPath(), cert.EncodeCerts(readCA(t, other), readCA(t, dir)))
	b := startRemote(t, nil, peerConfig{Dir: dir, Name: "b"})
	y, _ := startPeer(t, peerConfig{Dir: other, Name: "y"})
	_, err := y.srv.Dial(t.Context(), b.node)
	if !errors.Is(err, p2p.DiscRefused) || !strings.Contains(err.Error(), "certificate of y signed by unknown authority") {
		t.Errorf("Dial = %v, want the reason of b", err)
	}
	wantRejected(t, b, "certificate of y signed by unknown authority")
}

// wantRejected waits for the log message with the reason and checks that only one connection was
// rejected.
func wantRejected(t *testing.T, r *remote, why string) {
	t.Helper()
	eventually(t, maxWait, "the rejection in the log", func() bool { return r.log.line("level=WARN", "refused", why) != "" })
	if s := r.ask(question{Do: "look"}).Server; s.Connected != 0 || s.Refused != 1 {
		t.Errorf("%d connected, %d rejected, want 0 and 1", s.Connected, s.Refused)
	}
}

func readCA(t *testing.T, dir string) *x509.Certificate {
	t.Helper()
	ca, err := cert.Dir{Path: dir}.CA()
	if err != nil {
		t.Fatal(err)
	}
	return ca.Cert
}

// Rule: a session is closed when the peer's certificate expires.
func TestCertificate_ExpiresWhileConnected(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	dir := newCA(t, "b", "c")
	b := startRemote(t, nil, peerConfig{Dir: dir, Name: "b"})
	began := time.Now()
	if err := visit(t, dir, "c", b); err != nil {
		t.Fatal(err)
	}
	life := 3*time.Second + 4*time.Since(began) // long enough to connect on this machine
	pair, err := cert.Dir{Path: dir}.Issue(cert.NodeOptions{Name: "a", Now: time.Now().Add(life - time.Minute), Validity: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	a, log := startPeer(t, peerConfig{Dir: dir, Name: "a"})
	c := a.connect(t, b.node, portGate)
	wait := inFlight(t, b, c, 10)
	for i, e := range wait() {
		if !errors.Is(e.err, port.ErrClosed) {
			t.Errorf("request %d: %v, want %v", i, e.err, port.ErrClosed)
		}
		if e.at.Before(pair.Cert.NotAfter) {
			t.Errorf("request %d ended %v before the certificate expired", i, pair.Cert.NotAfter.Sub(e.at))
		}
	}
	eventually(t, maxWait, "the log of b", func() bool { return b.log.line("peer gone", "certificate of a", "expired") != "" })
	if _, err := a.srv.Dial(t.Context(), b.node); err == nil {
		t.Errorf("Dial succeeded with an expired certificate")
	}
	eventually(t, maxWait, "the error in the log of a", func() bool { return log.line("level=ERROR", "certificate has expired") != "" })
}

// Rule: revoking a certificate closes the sessions of the node, and it cannot connect again.
func TestCertificate_RevokedWhileConnected(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	dir := newCA(t, "a", "b", "revoked")
	d := cert.Dir{Path: dir}
	if _, err := d.Revoke("revoked"); err != nil {
		t.Fatal(err)
	}
	b := startRemote(t, nil, peerConfig{Dir: dir, Name: "b", CRL: true})
	a, _ := startPeer(t, peerConfig{Dir: dir, Name: "a"})
	gate := a.connect(t, b.node, portGate)
	wait := inFlight(t, b, gate, 10)
	if _, err := d.Revoke("a"); err != nil {
		t.Fatal(err)
	}
	wantErrors(t, wait(), port.ErrClosed)
	_, err := a.srv.Dial(t.Context(), b.node)
	if err == nil || !strings.Contains(err.Error(), "revoked") {
		t.Errorf("Dial = %v, want the word revoked", err)
	}
	eventually(t, maxWait, "the log of b", func() bool { return b.log.line("refused", "certificate of a", "revoked") != "" })
}

// Rule: Dial accepts only the requested node, and handlers see the ID that the caller has proved.
func TestCertificate_ProvesIdentity(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	dir := newCA(t, "a", "b", "c")
	b, c := startRemote(t, nil, peerConfig{Dir: dir, Name: "b"}), startRemote(t, nil, peerConfig{Dir: dir, Name: "c"})
	a, _ := startPeer(t, peerConfig{Dir: dir, Name: "a", Listen: "127.0.0.1:0"})
	ctx, cancel := context.WithTimeout(t.Context(), maxWait)
	defer cancel()
	_, err := a.srv.Dial(ctx, &node.Node{ID: b.node.ID, Hosts: c.node.Hosts})
	if !errors.Is(err, p2p.DiscUnexpectedIdentity) {
		t.Errorf("Dial of b at the address of c = %v, want %v", err, p2p.DiscUnexpectedIdentity)
	}
	from := make(chan node.Ref, 1)
	handler := func(_ context.Context, m *port.Message) ([]byte, error) {
		from <- m.From
		return m.Data, nil
	}
	if err := a.mux.Handle(100, "sender", port.Request, port.HandlerFunc(handler)); err != nil {
		t.Fatal(err)
	}
	self := &node.Node{ID: a.self.ID, Hosts: []string{a.srv.Addr().String()}}
	if got := c.ask(question{Do: "burst", To: self.String(), Port: 100, N: 1, Size: 8}); got.Answered != 1 {
		t.Fatalf("burst = %+v", got)
	}
	if got := <-from; got.ID != c.node.ID {
		t.Errorf("From = %v, want %v", got.ID, c.node.ID)
	}
}
