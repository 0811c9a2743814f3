package gossip_test

import (
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kith/cert"
	"kith/gossip"
	"kith/internal/tier"
	"kith/p2p/p2ptest"
)

// A testSource has the credentials of one node, which may change.
type testSource struct {
	mu      sync.Mutex
	now     *cert.Snapshot
	changed chan struct{}
}

func (p *testSource) Current() *cert.Snapshot {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.now
}

func (p *testSource) Changed() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.changed
}

func (p *testSource) set(s *cert.Snapshot) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.now = s; p.changed != nil {
		close(p.changed)
	}
	p.changed = make(chan struct{})
}

// An issuer issues the certificates of a rig's nodes, which only the Gossip verifies, not the
// in-memory network.
type issuer struct {
	t       *testing.T
	sources map[string]*testSource
}

// slowHeartbeat is for tests that take hours of virtual time.
const slowHeartbeat = 20 * time.Second

func newCA(t *testing.T, name string) *cert.CA {
	ca, err := cert.CreateCA(cert.CAOptions{Name: name, Now: time.Now()})
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

func (o *issuer) issue(name string, ca *cert.CA, validity time.Duration, lists []*x509.RevocationList, trust ...*cert.CA) {
	o.t.Helper()
	pair, err := ca.Issue(cert.NodeOptions{Name: name, Key: p2ptest.Key(name), Validity: validity, Now: time.Now()})
	if err != nil {
		o.t.Fatal(err)
	}
	key, err := cert.EncodeKey(pair.Key)
	if err != nil {
		o.t.Fatal(err)
	}
	m := cert.Material{Cert: cert.EncodeCerts(pair.Cert), Key: key}
	for _, c := range trust {
		m.CA = append(m.CA, cert.EncodeCerts(c.Cert)...)
	}
	for _, l := range lists {
		m.CRL = append(m.CRL, cert.EncodeCRL(l)...)
	}
	s, err := m.Parse()
	if err != nil {
		o.t.Fatal(err)
	}
	if o.sources[name] == nil {
		o.sources[name] = new(testSource)
	}
	o.sources[name].set(s)
}

func runCertified(t *testing.T, n int, validity time.Duration, f func(r *rig, o *issuer, ca *cert.CA)) {
	synctest.Test(t, func(t *testing.T) {
		ca := newCA(t, "ours")
		o := &issuer{t, map[string]*testSource{}}
		r := &rig{t: t, net: lan(t)}
		r.configure = func(g *gossip.Gossip) {
			if o.sources[g.Name] == nil {
				o.issue(g.Name, ca, validity, nil, ca)
			}
			g.Credentials = o.sources[g.Name]
			if validity > time.Hour {
				g.Heartbeat, g.Initial = slowHeartbeat, slowHeartbeat
			}
		}
		defer r.close()
		for i := range n {
			r.start("n" + string(rune('0'+i)))
		}
		r.within(time.Minute, "start", r.allSeeAlive(n))
		f(r, o, ca)
	})
}

func TestCertificates_UnknownAuthority(t *testing.T) {
	runCertified(t, 4, time.Hour, func(r *rig, o *issuer, ca *cert.CA) {
		other := newCA(r.t, "theirs")
		o.issue("stranger", other, time.Hour, nil, ca, other)
		events := r.nodes[0].watch(r.t)
		x := r.start("stranger")
		time.Sleep(time.Minute)
		for _, y := range r.nodes[:4] {
			if list := y.states(); len(list) != 4 {
				r.t.Errorf("members at %s = %v, want 4", y.name, list)
			}
		}
		if x.g.Joined() || len(kinds(events, "stranger")) > 0 {
			r.t.Error("a node with a certificate from an unknown authority has joined")
		}
		if n := r.nodes[0].g.Stats().Uncertified; n == 0 || n > 100 {
			r.t.Errorf("Stats.Uncertified = %d, want 1 to 100", n)
		}
	})
}

// A renewed certificate reaches all members before the old one expires. A node without a valid one
// is no longer a member.
func TestCertificates_Renewal(t *testing.T) {
	tier.Slow(t)
	runCertified(t, 5, 3*time.Hour, func(r *rig, o *issuer, ca *cert.CA) {
		events := r.nodes[0].watch(r.t)
		for range 3 {
			time.Sleep(2 * time.Hour)
			for _, x := range r.nodes[:4] {
				o.issue(x.name, ca, 3*time.Hour, nil, ca)
			}
		}
		for _, x := range r.nodes[:4] {
			if list := x.states(); len(list) != 4 {
				r.t.Errorf("members at %s = %v, want 4: the certificate of n4 expired hours ago", x.name, list)
			}
			if got := kinds(events, x.name); len(got) > 0 {
				r.t.Errorf("events of %s: %v, want none", x.name, got)
			}
		}
	})
}

func TestCertificates_Revocation(t *testing.T) {
	runCertified(t, 5, time.Hour, func(r *rig, o *issuer, ca *cert.CA) {
		events := r.nodes[0].watch(r.t)
		list, err := ca.Revoke(nil, time.Now(), o.sources["n4"].Current().Leaf)
		if err != nil {
			r.t.Fatal(err)
		}
		for _, x := range r.nodes[:4] {
			o.issue(x.name, ca, time.Hour, []*x509.RevocationList{list}, ca)
		}
		r.within(15*time.Second, "n4 is not listed", func() bool {
			for _, x := range r.nodes[:4] {
				if _, there := x.states()["n4"]; there {
					return false
				}
			}
			return true
		})
		for _, x := range r.nodes[:4] {
			if list := x.states(); len(list) != 4 {
				r.t.Errorf("members at %s = %v, want 4", x.name, list)
			}
		}
		synctest.Wait()
		if last := (*events)[len(*events)-1]; last.String() != "n4 left: its certificate was revoked" {
			r.t.Errorf("the last event is %q", last)
		}
	})
}

// A CA can be replaced while the cluster runs: first all nodes trust both, then each gets a
// new certificate, then the old CA is removed.
func TestCertificates_ReplaceAuthority(t *testing.T) {
	runCertified(t, 5, 100*time.Hour, func(r *rig, o *issuer, old *cert.CA) {
		events := r.nodes[0].watch(r.t)
		next := newCA(r.t, "next")
		for _, step := range []struct {
			by    *cert.CA
			trust []*cert.CA
		}{{old, []*cert.CA{old, next}}, {next, []*cert.CA{old, next}}, {next, []*cert.CA{next}}} {
			for _, x := range r.nodes {
				o.issue(x.name, step.by, 100*time.Hour, nil, step.trust...)
				time.Sleep(10 * time.Second)
			}
		}
		time.Sleep(time.Minute)
		if !r.allSeeAlive(5)() {
			r.t.Error("a member is missing")
		}
		synctest.Wait()
		for _, e := range *events {
			r.t.Errorf("event %v, want none", e)
		}
	})
}

func TestStart_CertificatesTooLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := newCA(t, "ours")
		o := &issuer{t, map[string]*testSource{}}
		o.issue("n0", ca, time.Hour, nil, ca)
		var hosts []string
		for i := range 500 {
			hosts = append(hosts, fmt.Sprintf("host-%d.example.org", i))
		}
		pair, err := ca.Issue(cert.NodeOptions{Name: "many", Hosts: hosts, Now: time.Now()})
		if err != nil {
			t.Fatal(err)
		}
		long := *o.sources["n0"].now
		long.TLS.Certificate = append(long.TLS.Certificate, pair.Cert.Raw)
		r := &rig{t: t, net: lan(t), configure: func(g *gossip.Gossip) { g.Credentials = &long }}
		defer r.close()
		if err = r.make("n0").srv.Start(); err == nil || !strings.Contains(err.Error(), "size of the certificates is ") {
			t.Errorf("Start = %v, want an error about the size of the certificates", err)
		}
	})
}

// A member whose certificate expires loses its sessions, so its observers reach a verdict. Nine members
// include some that do not observe it.
func TestCertificates_ExpiredMemberHasLeft(t *testing.T) {
	runCertified(t, 8, time.Hour, func(r *rig, o *issuer, ca *cert.CA) {
		o.issue("short", ca, time.Minute, nil, ca)
		x := r.start("short")
		r.within(30*time.Second, "start", r.allSeeAlive(9))
		var all []*[]gossip.Event
		for _, y := range r.nodes[:8] {
			all = append(all, y.watch(r.t))
		}
		time.Sleep(time.Until(o.sources["short"].Current().Leaf.NotAfter))
		r.net.Kill(x.name)
		time.Sleep(15 * time.Second)
		for i, events := range all {
			got := slices.DeleteFunc(kinds(events, "short"), func(k gossip.EventKind) bool { return k == gossip.Suspected })
			past := r.nodes[i].g.Past()
			if !slices.Equal(got, []gossip.EventKind{gossip.Departed}) || len(past) != 1 || !past[0].Lapsed || past[0].Revoked {
				r.t.Errorf("at n%d: events %v and Past %+v, want that it has left, but was not revoked", i, got, past)
			}
		}
	})
}

// Operators revoke the machines that they have lost.
func TestCertificates_DeadMemberIsRevoked(t *testing.T) {
	runCertified(t, 4, time.Hour, func(r *rig, o *issuer, ca *cert.CA) {
		x, events := r.nodes[0], r.nodes[0].watch(r.t)
		r.net.Kill("n3")
		r.within(time.Minute, "n3 is dead", func() bool { return x.states()["n3"] == gossip.Dead })
		list, err := ca.Revoke(nil, time.Now(), o.sources["n3"].Current().Leaf)
		if err != nil {
			r.t.Fatal(err)
		}
		o.issue(x.name, ca, time.Hour, []*x509.RevocationList{list}, ca)
		time.Sleep(3 * time.Second)
		if got := kinds(events, "n3"); len(got) == 0 || got[len(got)-1] != gossip.Departed {
			r.t.Errorf("events of n3 = %v, want that it has left", got)
		}
		if past := x.g.Past(); len(past) != 1 || past[0].State != gossip.Left || !past[0].Revoked {
			r.t.Errorf("Past = %+v, want that n3 was revoked", past)
		}
	})
}
