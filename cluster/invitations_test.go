package cluster_test

import (
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/gossip"
	"kith/internal/netsim"
	"kith/mtls"
)

// withSigners runs f with n nodes, of which the first two have the key of the CA in a directory each. They
// call Node.Invitations before Start, except the second one.
func withSigners(t *testing.T, n int, f func(t *testing.T, c *simCluster)) {
	withSimCluster(t, 1, 0, nil, func(t *testing.T, c *simCluster) {
		c.configure = func(n *cluster.Node, i int) {
			if i < 2 {
				dir := cert.Dir{Path: t.TempDir()}
				if err := os.WriteFile(dir.CAKeyPath(), must(cert.EncodeKey(c.ca.Key)), 0o600); err != nil {
					t.Fatal(err)
				}
				n.CAKey, n.StateFile = dir.CAKeyPath(), filepath.Join(dir.Path, "node.state")
			}
			if i != 1 {
				n.Invitations()
			}
		}
		for range n {
			c.add()
		}
		eventually(t, 5*time.Second, "all nodes know each other", c.complete)
		f(t, c)
	})
}

func invitationStates(s *simNode) string {
	var all []string
	for _, v := range must(s.Invitations().List()) {
		all = append(all, fmt.Sprint(v.Name, " ", v.State, " by ", v.Creator))
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

// redeem returns the certificate that a machine in the network of s receives.
func redeem(s *simNode, token *cluster.Token) (*x509.Certificate, error) {
	dir := cert.Dir{Path: s.cluster.t.TempDir()}
	n := &cluster.Node{CA: dir.CAPath(), Cert: dir.CertPath("node"), Key: dir.KeyPath("node"), Logger: discard()}
	if _, err := (&cluster.Joiner{Invitation: token.Text, Network: s.m}).Prepare(s.cluster.t.Context(), n); err != nil {
		return nil, err
	}
	return dir.Cert("node")
}

func TestInvitations_AtTwoSigners(t *testing.T) {
	withSigners(t, 3, func(t *testing.T, c *simCluster) {
		a, b, plain := c.all[0], c.all[1], c.all[2]
		if slices.ContainsFunc(plain.Members(), func(m gossip.Member) bool { return m.AnswersJoins }) {
			t.Error("a signer answers joins before the first invitation")
		}
		create := func(s *simNode, o cluster.InvitationOptions) *cluster.Token {
			time.Sleep(time.Second)
			return must(s.Invitations().Create(t.Context(), o))
		}
		laptop := create(a, cluster.InvitationOptions{Name: "laptop"})
		if want := []string{simAddr(0).String(), simAddr(2).String()}; !slices.Equal(laptop.Addresses, want) || !laptop.Private {
			t.Errorf("addresses %v, private: %v; want %v and true", laptop.Addresses, laptop.Private, want)
		}
		if text := fmt.Sprintf("%v %+v", laptop, *laptop); strings.Contains(text, "kith1_") {
			t.Errorf("a log would have the token: %s", text)
		}
		create(a, cluster.InvitationOptions{Name: "late", Expires: time.Second})
		workers := create(b, cluster.InvitationOptions{Name: "worker-*", At: []string{simAddr(1).String()}})
		web := create(b, cluster.InvitationOptions{Name: "web-*", Expires: cluster.NeverExpires})
		if !web.Expires.IsZero() || workers.Expires.Sub(workers.Created).Truncate(time.Hour) != 90*24*time.Hour {
			t.Errorf("they expire at %v and %v, want never and after 90 days", web.Expires, workers.Expires)
		}
		must(redeem(plain, laptop))
		eventually(t, 10*time.Second, "both signers know all invitations", func() bool {
			const want = "laptop used by n0, late expired by n0, web-* open by n1, worker-* open by n1"
			return invitationStates(a) == want && invitationStates(b) == want
		})

		c.net.Partition([]*netsim.Machine{a.m, plain.m}, []*netsim.Machine{b.m})
		must(a.Invitations().Cancel(workers.ID[:8], true))
		must(b.Invitations().Cancel(web.ID, false))
		missed := must(redeem(b, workers))
		time.Sleep(20 * time.Second)
		c.net.Heal()
		eventually(t, 2*time.Minute, "the cancellations and the revocation have reached all members", func() bool {
			time.Sleep(time.Second)
			const want = "laptop used by n0, late expired by n0, web-* cancelled by n1, worker-* cancelled by n1"
			lists := cluster.LedgerOf(plain.Node, c.ca.Cert).Lists // two cancellations, the order to revoke, and the worker
			return invitationStates(a) == want && invitationStates(b) == want && len(lists) > 0 && lists[0].Len() == 4 &&
				cert.ReasonOf(must(cert.NewTrust([]*x509.Certificate{c.ca.Cert}, []*x509.RevocationList{lists[0].Parsed()})).
					Verify([]*x509.Certificate{missed}, time.Now())) == cert.Revoked
		})
	})
}

func TestInvitations_Errors(t *testing.T) {
	withSigners(t, 3, func(t *testing.T, c *simCluster) {
		stateless := &cluster.Node{
			Transport: &mtls.Transport{Credentials: c.all[0].cert, Network: c.net.Boot(simAddr(9).Addr())}, CAKey: c.all[0].CAKey, Logger: discard(),
		}
		deaf := &cluster.Node{Transport: stateless.Transport, CAKey: stateless.CAKey, StateFile: filepath.Join(t.TempDir(), "state"), Logger: discard()}
		for _, one := range []struct {
			n    *cluster.Node
			o    cluster.InvitationOptions
			want error
			text string
		}{
			{new(cluster.Node), cluster.InvitationOptions{Name: "x"}, cluster.ErrNotStarted, "node not started"},
			{c.all[2].Node, cluster.InvitationOptions{Name: "x"}, cluster.ErrNotSigner, "cluster: invite x: this member does not have the key of the CA"},
			{start(t, stateless), cluster.InvitationOptions{Name: "x"}, cluster.ErrNotSigner, "needs a StateFile"},
			{start(t, deaf), cluster.InvitationOptions{Name: "x"}, cluster.ErrNoJoinAddress, "cluster: invite x: no member that accepts joins has an address"},
			{c.all[0].Node, cluster.InvitationOptions{Name: "kith1_secret"}, cluster.ErrInvalidInvitation, "cluster: create an invitation: a name has"},
			{c.all[0].Node, cluster.InvitationOptions{Name: "x", At: []string{"0.0.0.0:1"}}, cluster.ErrInvalidInvitation, "only for listening"},
			{c.all[0].Node, cluster.InvitationOptions{Name: "x", At: []string{"a:1", "b:1", "c:1", "d:1"}}, cluster.ErrInvalidInvitation, "1 to 3 addresses"},
			{c.all[0].Node, cluster.InvitationOptions{Name: "n2", Replace: true}, cluster.ErrNameTaken, "cluster: invite n2: the name n2 belongs to"},
		} {
			if _, err := one.n.Invitations().Create(t.Context(), one.o); !errors.Is(err, one.want) || !strings.Contains(err.Error(), one.text) {
				t.Errorf("Create(%+v) = %v, want %v with %q", one.o, err, one.want, one.text)
			}
		}
		if _, err := c.all[0].Invitations().Cancel("abcd", false); !errors.Is(err, cluster.ErrUnknownInvitation) || invitationStates(c.all[0]) != "" {
			t.Errorf("Cancel = %v with the invitations %q, want %v and none", err, invitationStates(c.all[0]), cluster.ErrUnknownInvitation)
		}
		c.all[0].Close()
		if _, err := c.all[0].Invitations().List(); !errors.Is(err, cluster.ErrClosed) {
			t.Errorf("List after Close = %v", err)
		}
	})
}

func TestInvitations_ProblemBeforeExpiry(t *testing.T) {
	withSigners(t, 1, func(t *testing.T, c *simCluster) {
		n, v := c.all[0].Node, c.all[0].Invitations()
		must(v.Create(t.Context(), cluster.InvitationOptions{Name: "laptop"}))
		token := must(v.Create(t.Context(), cluster.InvitationOptions{Name: "worker-*", Expires: 14*24*time.Hour + 5*time.Second}))
		expectProblems(t, n, 0, "")
		expectProblems(t, n, 7*time.Second, fmt.Sprintf("invitation: the invitation %.8s for worker-* expires at %s", token.ID, token.Expires.UTC().Format(time.RFC3339)))
		if got, want := n.Status().Problems[0].Do[0].Command, "kith invitations extend "+token.ID[:8]+" --expires 90d"; got != want {
			t.Errorf("the advice is %q, want %q", got, want)
		}
		must(v.Extend(token.ID, 90*24*time.Hour))
		expectProblems(t, n, 0, "")
	})
}

func TestInvitations_SignerRenewsItsExpiredCertificate(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		name    string
		limit   time.Duration
		revoked bool
		want    string // in the error
	}{
		{"in time", 30 * day, false, ""},
		{"existing cluster", 0, false, "expired at"},
		{"too late", 19 * day, false, "longer ago than renew_expired_days (19) allows"},
		{"revoked at another signer", 30 * day, true, "has been revoked"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := cert.Dir{Path: t.TempDir()}
			ca := must(dir.CreateCA(cert.CAOptions{Now: time.Now().Add(-100 * day)}))
			old := must(dir.Issue(cert.NodeOptions{Name: "pub", Now: time.Now().Add(-30 * day), Validity: 10 * day})).Cert
			if c.revoked {
				if err := os.WriteFile(dir.KeyPath("pub")+".state.crl", cert.EncodeCRL(must(ca.Revoke(nil, time.Now(), old))), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			n := &cluster.Node{CA: dir.CAPath(), Cert: dir.CertPath("pub"), Key: dir.KeyPath("pub"), CAKey: dir.CAKeyPath(), Logger: discard()}
			n.Invitations().RenewExpired = c.limit
			err := n.Start()
			defer n.Close()
			now := must(dir.Cert("pub"))
			if c.want == "" && (err != nil || now.SerialNumber.Cmp(old.SerialNumber) != 0 || time.Until(now.NotAfter) < 9*day) {
				t.Errorf("Start = %v with a certificate until %v, want the extended one", err, now.NotAfter)
			}
			if c.want != "" && (cert.ReasonOf(err) != cert.Expired || !strings.Contains(err.Error(), c.want) || !now.Equal(old)) {
				t.Errorf("Start = %v, want an expired certificate and %q", err, c.want)
			}
		})
	}
}

func TestInvitations_JoinsPerMinute(t *testing.T) {
	withJoinWorld(t, func(t *testing.T, w *joinWorld) {
		signs := w.pub.signs(0).configure
		w.pub.configure = func(n *cluster.Node) {
			signs(n)
			n.Invitations().JoinsPerMinute = 1
		}
		token, began := w.pub.start().invite(named("w-*")), time.Now()
		w.host().join(token)
		time.Sleep(50 * time.Second)
		w.host().join(token)
		if took := time.Since(began); took < time.Minute || !w.pub.log.has("joins_per_minute") {
			t.Errorf("two joins took %v, want a minute and a warning in\n%s", took, &w.pub.log)
		}
	})
}

func TestInvitations_RestoredSignerLearnsOfDepartedMembers(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		a, laptop := w.member("a", 0).start(), w.host()
		laptop.join(w.pub.invite(named("laptop")))
		laptop.start().knows(3)
		a.knows(3)
		laptop.stop()
		w.pub.stop()
		time.Sleep(2 * time.Minute)
		if err := errors.Join(os.Remove(w.pub.StateFile), os.Remove(w.pub.StateFile+".issued")); err != nil {
			t.Fatal(err)
		}
		w.pub.signs(0).start().knows(2) // with an empty directory of the CA
		time.Sleep(5 * time.Second)
		if _, err := w.pki.Revoke("laptop"); err != nil {
			t.Error(err)
		}
	})
}

func TestInvitations_WarnOfPunctuationAfterURL(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		token := w.pub.invite(cluster.InvitationOptions{Name: "laptop", At: []string{"wss://example.org/kith)."}})
		if got := strings.Join(token.Warnings, "\n"); !strings.Contains(got, `ends with ")."`) {
			t.Errorf("the warnings are %q, want one about the path", got)
		}
	})
}

func TestInvitations_ReplaceNeedsSomethingToReplace(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		w.pub.invite(guestOptions(0))
		for _, only := range [][]string{nil, {"pub:80"}} {
			o := cluster.InvitationOptions{Name: "bbo", Replace: true, Only: only, Until: time.Hour, At: []string{w.pub.addr()}}
			if _, err := w.pub.Invitations().Create(t.Context(), o); !errors.Is(err, cluster.ErrInvalidInvitation) {
				t.Errorf("Create(%+v) = %v, want ErrInvalidInvitation", o, err)
			}
		}
		if token := w.pub.invite(replacement()); token.Only == "" {
			t.Error("the replacement of a guest that has not joined has no limits")
		}
	})
}
