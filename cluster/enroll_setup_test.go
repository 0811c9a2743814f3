package cluster_test

import (
	"context"
	"crypto/x509"
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/internal/netsim"
	"kith/internal/seeded"
	"kith/mtls"
)

// A joinWorld is a cluster with certificate files on a netsim.Net and virtual time. Its first member is pub.
type joinWorld struct {
	t   *testing.T
	net *netsim.Net
	pki cert.Dir
	pub *joinHost

	mu    sync.Mutex // protects hosts
	hosts []*joinHost
}

// A joinHost is a machine with a directory. Node is its latest run, or nil.
type joinHost struct {
	*cluster.Node
	w     *joinWorld
	m     *netsim.Machine
	files *cluster.Node // has only the paths and the seeds
	certs *cert.Files
	log   logBuffer

	configure func(n *cluster.Node) // before each start; may be nil
}

// withJoinWorld runs f before any member has started.
func withJoinWorld(t *testing.T, f func(t *testing.T, w *joinWorld)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &joinWorld{t: t, net: netsim.New(seeded.Scenario(t, 1)), pki: cert.Dir{Path: t.TempDir()}}
		if _, err := w.pki.CreateCA(cert.CAOptions{}); err != nil {
			t.Fatal(err)
		}
		defer func() {
			for _, h := range w.hosts {
				h.stop()
			}
		}()
		w.pub = w.member("pub", 0)
		f(t, w)
	})
}

// withSigner runs f when pub is running as a signer.
func withSigner(t *testing.T, f func(t *testing.T, w *joinWorld)) {
	t.Helper()
	withJoinWorld(t, func(t *testing.T, w *joinWorld) {
		w.pub.signs(0).start()
		f(t, w)
	})
}

// host returns a machine with an empty directory.
func (w *joinWorld) host() *joinHost {
	dir := filepath.Join(w.t.TempDir(), "pki")
	h := &joinHost{w: w, files: &cluster.Node{CA: filepath.Join(dir, "ca.pem"), Cert: filepath.Join(dir, "node.crt"), Key: filepath.Join(dir, "node.key")}}
	h.files.Logger = h.log.logger()
	w.mu.Lock()
	defer w.mu.Unlock()
	h.m = w.net.Boot(simAddr(len(w.hosts)).Addr())
	w.hosts = append(w.hosts, h)
	return h
}

// member returns a machine with a certificate that no invitation has made.
func (w *joinWorld) member(name string, validity time.Duration) *joinHost {
	w.t.Helper()
	if _, err := w.pki.Issue(cert.NodeOptions{Name: name, Key: seeded.Key(w.t, name), Validity: validity}); err != nil {
		w.t.Fatal(err)
	}
	h := w.host()
	h.files.CA, h.files.Cert, h.files.Key = w.pki.CAPath(), w.pki.CertPath(name), w.pki.KeyPath(name)
	if w.pub != nil {
		h.files.Seeds = []string{w.pub.addr()}
	}
	return h
}

func (h *joinHost) addr() string { return netip.AddrPortFrom(h.m.Addr, simAddr(0).Port()).String() }

// signs gives the machine its own copy of the key of the CA.
func (h *joinHost) signs(renewExpired time.Duration) *joinHost {
	key := filepath.Join(h.w.t.TempDir(), "ca.key")
	putFile(h.w.t, key, getFile(h.w.t, h.w.pki.CAKeyPath()))
	h.configure = func(n *cluster.Node) { n.CAKey, n.Invitations().RenewExpired = key, renewExpired }
	return h
}

func (h *joinHost) start() *joinHost {
	t := h.w.t
	t.Helper()
	h.certs = h.files.CertFiles()
	if err := h.certs.Start(); err != nil {
		t.Fatal(err)
	}
	h.Node = &cluster.Node{
		Transport:  &mtls.Transport{Credentials: h.certs, Network: h.m, Logger: discard()},
		ListenAddr: h.addr(), Seeds: h.files.Seeds, Logger: h.files.Logger,
	}
	cluster.CopyInvitation(h.Node, h.files)
	if h.Invitations(); h.configure != nil {
		h.configure(h.Node)
	}
	if err := h.Start(); err != nil {
		t.Fatal(err)
	}
	return h
}

func (h *joinHost) stop() {
	if h.Node != nil {
		h.Close()
		h.certs.Close()
	}
}

// knows waits until the member sees n members alive.
func (h *joinHost) knows(n int) *joinHost {
	h.w.t.Helper()
	eventually(h.w.t, time.Minute, "the members know each other", func() bool { return alive(h.Node) == n })
	return h
}

// invite returns a token with the addresses of the given machines, or else with that of h.
func (h *joinHost) invite(o cluster.InvitationOptions, at ...*joinHost) *cluster.Token {
	h.w.t.Helper()
	if at == nil {
		at = []*joinHost{h}
	}
	for _, seed := range at {
		o.At = append(o.At, seed.addr())
	}
	token, err := h.Invitations().Create(h.w.t.Context(), o)
	if err != nil {
		h.w.t.Fatal(err)
	}
	return token
}

func named(name string) cluster.InvitationOptions { return cluster.InvitationOptions{Name: name} }

// prepare tries for a minute, like kith join.
func (h *joinHost) prepare(j cluster.Joiner) (*cluster.Admission, error) {
	ctx, cancel := context.WithTimeout(h.w.t.Context(), time.Minute)
	defer cancel()
	if j.Network == nil {
		j.Network = h.m
	}
	a, err := j.Prepare(ctx, h.files)
	if a != nil && a.Seeds != nil {
		h.files.Seeds = a.Seeds
	}
	return a, err
}

func (h *joinHost) join(token *cluster.Token) *cluster.Admission {
	h.w.t.Helper()
	a, err := h.prepare(cluster.Joiner{Invitation: token.Text})
	if err != nil {
		h.w.t.Fatal(err)
	}
	return a
}

// refused returns the error of a join that must fail for the given reason, and must not change the certificate.
func (h *joinHost) refused(j cluster.Joiner, want cluster.InvitationReason) *cluster.InvitationError {
	t := h.w.t
	t.Helper()
	before, _ := os.ReadFile(h.files.Cert)
	_, err := h.prepare(j)
	e, ok := errors.AsType[*cluster.InvitationError](err)
	if !ok || e.Reason != want {
		t.Fatalf("Prepare = %#v (%v), want the reason %s", err, err, want)
	}
	if after, _ := os.ReadFile(h.files.Cert); string(after) != string(before) {
		t.Errorf("the certificate has changed after %v", err)
	}
	return e
}

func with(token *cluster.Token) cluster.Joiner { return cluster.Joiner{Invitation: token.Text} }

// A hookedNetwork calls a function before each dial.
type hookedNetwork struct {
	mtls.Network
	before func()
}

func (n hookedNetwork) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	n.before()
	return n.Network.DialContext(ctx, network, address)
}

// A middleMember has a valid certificate, and decides itself what to do with a request.
type middleMember func(request []byte, passOn func([]byte) []byte) (reply []byte)

type middleHandler struct {
	answer middleMember
	from   *joinHost
}

func (middleHandler) Open() bool { return true }

func (h middleHandler) Answer(ctx context.Context, request []byte) []byte {
	return h.answer(request, func(b []byte) []byte {
		reply, err := mtls.RequestJoin(ctx, h.from.m, h.from.w.pub.addr(), func([]*x509.Certificate) error { return nil }, b)
		if err != nil {
			h.from.w.t.Error(err)
		}
		return reply
	})
}

// serves runs a join listener that passes requests to the listener of pub.
func (h *joinHost) serves(answer middleMember) (stop func()) {
	t := h.w.t
	t.Helper()
	own, err := h.files.CertFiles().Load()
	if err != nil {
		t.Fatal(err)
	}
	return h.servesAs(own, answer)
}

func (h *joinHost) servesAs(own *cert.Snapshot, answer middleMember) (stop func()) {
	t := h.w.t
	t.Helper()
	transport := &mtls.Transport{Credentials: own, Network: h.m, NoQUIC: true, Logger: discard()}
	stopJoins := transport.ServeJoins(middleHandler{answer, h})
	ln, err := transport.Listen(t.Context(), h.addr())
	if err != nil {
		t.Fatal(err)
	}
	var accepting sync.WaitGroup
	accepting.Go(func() {
		for p, err := ln.Accept(); err == nil; p, err = ln.Accept() {
			p.Handshake(t.Context())
		}
	})
	return func() { ln.Close(); accepting.Wait(); stopJoins() }
}

func getFile(t *testing.T, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func putFile(t *testing.T, path string, data []byte) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, data, 0o600)); err != nil {
		t.Fatal(err)
	}
}
