package cluster_test

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/internal/tier"
	"kith/mtls"
	"kith/p2p"
	"kith/port"
)

func orFatal[T any](t *testing.T) func(T, error) T {
	return func(v T, err error) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

// secretOf returns what a secret manager would have for a node.
func secretOf(t *testing.T, dir cert.Dir, name string) cert.Material {
	t.Helper()
	read := func(path string) []byte { return orFatal[[]byte](t)(os.ReadFile(path)) }
	return cert.Material{CA: read(dir.CAPath()), Cert: read(dir.CertPath(name)), Key: read(dir.KeyPath(name))}
}

func sourceOf(t *testing.T, m cert.Material) *cert.Memory {
	t.Helper()
	return orFatal[*cert.Memory](t)(cert.FromPEM(m.CA, m.Cert, m.Key))
}

// origins are the ways to give a node credentials that are not in files.
var origins = map[string]func(cert.Source) *cluster.Node{
	"Credentials": func(s cert.Source) *cluster.Node { return &cluster.Node{Credentials: s} },
	"Transport": func(s cert.Source) *cluster.Node {
		return &cluster.Node{Transport: &mtls.Transport{Credentials: s, Logger: discard()}, Signer: s.Current().TLS.PrivateKey.(crypto.Signer)}
	},
}

func eachOrigin(t *testing.T, f func(t *testing.T, newNode func(cert.Source) *cluster.Node)) {
	for name, origin := range origins {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f(t, func(s cert.Source) *cluster.Node {
				n := origin(s)
				n.ListenAddr, n.Logger = "127.0.0.1:0", discard()
				return n
			})
		})
	}
}

func hasProblem(n *cluster.Node, title string) bool {
	return slices.ContainsFunc(n.Problems(), func(p cluster.NodeProblem) bool { return strings.Contains(p.Title, title) })
}

func TestCredentials_NameAndRevocation(t *testing.T) {
	eachOrigin(t, func(t *testing.T, newNode func(cert.Source) *cluster.Node) {
		dir := testCerts(t)
		a, m := start(t, onSockets(dir, "a", "127.0.0.1")), newNode(sourceOf(t, secretOf(t, dir, "c")))
		m.Seeds, m.StateFile = []string{a.Addr().String()}, filepath.Join(t.TempDir(), "state")
		b := start(t, onSockets(onOtherMachine(t, dir, "b"), "b", "127.0.0.1", start(t, m).Addr().String()))
		eventually(t, socketTimeout, "all three are members", func() bool { return alive(a) == 3 && alive(m) == 3 })
		if member, _ := a.Member(m.ID().ID); member.Name != "c" {
			t.Errorf("the node is known as %q, want the name in its certificate", member.Name)
		}
		if _, err := dir.Revoke("b"); err != nil {
			t.Fatal(err)
		}
		eventually(t, socketTimeout, "b is out, and the list is kept", func() bool {
			_, err := os.Stat(m.StateFile + ".crl")
			return err == nil && m.Status().ListNumber.Sign() > 0 && m.Server().Peer(b.ID().ID) == nil && m.PeerCertificate(b.ID().ID) == nil
		})
	})
}

// agedCerts has a node "a" with five of its 90 days left.
func agedCerts(t *testing.T) cert.Dir {
	t.Helper()
	dir, created := cert.Dir{Path: t.TempDir(), Replace: true}, time.Now().Add(-85*24*time.Hour)
	orFatal[*cert.CA](t)(dir.CreateCA(cert.CAOptions{Now: created}))
	orFatal[*cert.Pair](t)(dir.Issue(cert.NodeOptions{Name: "a", Now: created}))
	return dir
}

func TestCredentials_ExpiryAndOtherKey(t *testing.T) {
	eachOrigin(t, func(t *testing.T, newNode func(cert.Source) *cluster.Node) {
		dir := agedCerts(t)
		source := sourceOf(t, secretOf(t, dir, "a"))
		n, first := start(t, newNode(source)), source.Current().Leaf
		if !hasProblem(n, "the certificate expires in 4 days") || len(n.Status().Expiring) != 1 {
			t.Errorf("problems: %+v", n.Problems())
		}
		orFatal[*cert.Pair](t)(dir.Issue(cert.NodeOptions{Name: "a"}))
		if err := source.Set(secretOf(t, dir, "a")); err != nil {
			t.Fatal(err)
		}
		if leaf, err := n.Certificate(); !errors.Is(err, cluster.ErrOtherKey) || !leaf.Equal(first) || !hasProblem(n, "new key") {
			t.Errorf("Certificate with a new key = %v, want ErrOtherKey and the old one; problems: %+v", err, n.Problems())
		}
	})
}

// A signer renews its own certificate. Without a state file, that is a problem.
func TestCredentials_Renewal(t *testing.T) {
	eachOrigin(t, func(t *testing.T, newNode func(cert.Source) *cluster.Node) {
		dir := agedCerts(t)
		n := newNode(sourceOf(t, secretOf(t, dir, "a")))
		n.CAKey = dir.CAKeyPath()
		start(t, n)
		eventually(t, socketTimeout, "the node is renewed", func() bool {
			return len(n.Status().Expiring) == 0 && hasProblem(n, "would be missing after a restart")
		})
	})
}

func TestCredentials_StartRejects(t *testing.T) {
	dir := testCerts(t)
	good, foreign := sourceOf(t, secretOf(t, dir, "a")), secretOf(t, dir, "a")
	foreign.CA = secretOf(t, testCerts(t), "a").CA
	for want, n := range map[string]*cluster.Node{
		"Credentials replaces":    {Credentials: good, CRL: "ca.crl"},
		"Transport replaces":      {Credentials: good, Transport: &mtls.Transport{Credentials: good}},
		"BBR does not apply":      {BBR: true, Transport: &mtls.Transport{Credentials: good}},
		"need a Transport":        {Credentials: good, Name: "a"},
		"has no credentials":      {Credentials: new(cert.Files)},
		"signed by unknown autho": {Credentials: sourceOf(t, foreign)},
	} {
		n.Logger = discard()
		if err := n.Start(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Start = %v, want an error with %q", err, want)
		}
		n.Close()
	}
}

func TestStart_RejectsTransportThatHidesCertificates(t *testing.T) {
	own := sourceOf(t, secretOf(t, testCerts(t), "a"))
	inner := &mtls.Transport{Credentials: own}
	for _, wrapper := range []p2p.Transport{struct{ *mtls.Transport }{inner}, struct{ p2p.Transport }{inner}} {
		n := &cluster.Node{Transport: wrapper, Signer: own.Current().TLS.PrivateKey.(crypto.Signer), Logger: discard()}
		if err := n.Start(); err == nil || !strings.Contains(err.Error(), "hides the certificates") {
			t.Errorf("Start with a %T = %v, want that it hides the certificates", wrapper, err)
		}
		n.Close()
	}
}

// Members that mostly have no session with each other move to a new CA one after the other, and then remove
// the old one while it is still valid.
func TestReplaceCA_NoCallFails(t *testing.T) {
	tier.Slow(t)
	var sources []*cert.Memory
	configure := func(n *cluster.Node, _ int) {
		transport := n.Transport.(*mtls.Transport)
		s := transport.Credentials.Current()
		key := orFatal[[]byte](t)(cert.EncodeKey(n.Signer))
		sources = append(sources, sourceOf(t, cert.Material{CA: cert.EncodeCerts(s.CAs()...), Cert: cert.EncodeCerts(s.Leaf), Key: key}))
		transport.Credentials, n.IdleTimeout = sources[len(sources)-1], time.Second
		n.Handle(1, "echo", port.Request, echo)
	}
	withSimCluster(t, 1, 10, configure, func(t *testing.T, c *simCluster) {
		c.net.SetConditions(time.Millisecond, 30*time.Millisecond, 0)
		ctx, stop := context.WithCancel(t.Context())
		var callers sync.WaitGroup
		for _, s := range c.all {
			callers.Go(func() { callAllByName(ctx, t, s) })
		}
		next := orFatal[*cert.CA](t)(cert.CreateCA(cert.CAOptions{}))
		both := cert.EncodeCerts(c.ca.Cert, next.Cert)
		for step, cas := range [][]byte{both, both, cert.EncodeCerts(next.Cert)} {
			for i, s := range c.all {
				leaf, err := sources[i].Current().Leaf, error(nil)
				if step == 1 {
					leaf, err = next.Renew(leaf, 0, time.Time{})
				}
				key := orFatal[[]byte](t)(cert.EncodeKey(s.pair.Key))
				if err := errors.Join(err, sources[i].Set(cert.Material{CA: cas, Cert: cert.EncodeCerts(leaf), Key: key})); err != nil {
					t.Fatal(err)
				}
				time.Sleep(200 * time.Millisecond)
			}
			time.Sleep(3 * time.Second)
		}
		time.Sleep(10 * time.Second) // a member without a valid certificate would be removed now
		stop()
		callers.Wait()
		if c.wantNoFalseDeaths(); !c.complete() {
			t.Error("a member is missing")
		}
	})
}

func callAllByName(ctx context.Context, t *testing.T, s *simNode) {
	for i := 0; ctx.Err() == nil; i++ {
		name := fmt.Sprint("n", i%len(s.cluster.all))
		client, err := s.ConnectTo(ctx, name, 1)
		if err == nil {
			_, err = client.Request(ctx, nil)
			client.Close()
		}
		if err != nil && ctx.Err() == nil {
			t.Errorf("%s calls %s: %v", s.name, name, err)
		}
		time.Sleep(200 * time.Millisecond)
	}
}
