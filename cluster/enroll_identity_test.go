package cluster_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/internal/netsim"
	"kith/internal/seeded"
	"kith/internal/tier"
)

func explicitly(token *cluster.Token) cluster.Joiner {
	return cluster.Joiner{Invitation: token.Text, Explicit: true}
}

func (w *joinWorld) cancel(token *cluster.Token, revoke bool) {
	w.t.Helper()
	if _, err := w.pub.Invitations().Cancel(token.ID, revoke); err != nil {
		w.t.Fatal(err)
	}
}

// joined returns a new machine that has used a token.
func (w *joinWorld) joined(token *cluster.Token) *joinHost {
	w.t.Helper()
	h := w.host()
	h.join(token)
	return h
}

func (h *joinHost) clone() *joinHost {
	h.w.t.Helper()
	c := h.w.host()
	if err := os.CopyFS(filepath.Dir(c.files.Key), os.DirFS(filepath.Dir(h.files.Key))); err != nil {
		h.w.t.Fatal(err)
	}
	return c
}

// replaces checks that the machine gets a new identity, and keeps the files of the old one.
func (h *joinHost) replaces(j cluster.Joiner) *joinHost {
	t := h.w.t
	t.Helper()
	key, leaf := getFile(t, h.files.Key), getFile(t, h.files.Cert)
	if a, err := h.prepare(j); err != nil || !a.Issued || !a.Confirmed || a.Replaced == "" {
		t.Fatalf("Prepare = %+v, %v; want a new identity", a, err)
	}
	if bytes.Equal(key, getFile(t, h.files.Key)) || !bytes.Equal(key, getFile(t, h.files.Key+".old")) || !bytes.Equal(leaf, getFile(t, h.files.Cert+".old")) {
		t.Error("the key is the same, or the old files are not kept")
	}
	return h
}

// stopsWith waits until the node has stopped by itself.
func (h *joinHost) stopsWith(want error, text string) *joinHost {
	h.w.t.Helper()
	select {
	case <-h.Done():
	case <-time.After(3 * time.Minute):
	}
	if err := h.Err(); !errors.Is(err, want) || !strings.Contains(err.Error(), text) || h.Live() {
		h.w.t.Fatalf("Err = %v, Live = %v; want %v with %q\n%s", err, h.Live(), want, text, &h.log)
	}
	h.stop()
	return h
}

func TestIdentity_AnotherTokenReplacesAnExpiredOne(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		old, wait := w.shortLived("worker-*")
		single, _ := w.shortLived("laptop")
		worker, laptop := w.joined(old), w.joined(single)
		w.cancel(old, false)
		wait(2 * time.Hour)
		worker.refused(with(old), cluster.RefusedCancelled)
		worker.replaces(with(w.pub.invite(named("worker-*")))).start().knows(2)
		laptop.refused(with(single), cluster.RefusedNotRenewed)
		laptop.replaces(with(w.pub.invite(cluster.InvitationOptions{Name: "laptop", Replace: true})))
	})
}

func TestIdentity_ARevokedMachineReturnsOnlyExplicitly(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		old, wait := w.shortLived("worker-*")
		next := w.pub.invite(rotation("worker-*"))
		running, off, started, expired, keyOnly := w.joined(old), w.joined(old), w.joined(old), w.joined(old), w.joined(old)
		running.start().knows(2)
		w.cancel(old, true)
		running.stopsWith(cluster.ErrIdentityLost, "revoked").refused(with(next), cluster.RefusedRevoked)
		started.join(next) // it cannot know yet
		started.start().stopsWith(cluster.ErrIdentityLost, "revoked").refused(with(next), cluster.RefusedRevoked)
		off.refused(explicitly(old), cluster.RefusedCancelled)
		off.replaces(explicitly(next))
		if err := os.Remove(keyOnly.files.Cert); err != nil {
			t.Fatal(err)
		}
		keyOnly.refused(with(old), cluster.RefusedRevoked)
		keyOnly.refused(explicitly(old), cluster.RefusedCancelled) // with another key

		wait(2 * time.Hour)
		for i, h := range []*joinHost{running, expired} {
			h.refused(with(next), cluster.RefusedRevoked)
			h.replaces(explicitly(next)).join(next)
			h.start().knows(2 + i)
		}
	})
}

func TestIdentity_MembersThatAreRevokedTogetherStop(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		token := w.pub.invite(named("worker-*"))
		a, b := w.joined(token).start(), w.joined(token).start().knows(3)
		w.net.Partition([]*netsim.Machine{w.pub.m}, []*netsim.Machine{a.m, b.m})
		time.Sleep(30 * time.Second)
		w.cancel(token, true)
		w.net.Heal()
		a.stopsWith(cluster.ErrIdentityLost, "revoked")
		b.stopsWith(cluster.ErrIdentityLost, "revoked")
	})
}

// Any program at the address of a seed can send a TLS alert, because that needs no certificate.
func TestIdentity_AnAlertIsNoRevocation(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		h := w.joined(w.pub.invite(named("worker-*")))
		w.pub.stop()
		ln := must(w.pub.m.Listen(t.Context(), "tcp", w.pub.addr()))
		var server sync.WaitGroup
		defer server.Wait()
		defer ln.Close()
		server.Go(func() {
			for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
				conn.Write([]byte{21, 3, 3, 0, 2, 2, 44}) // certificate_revoked
				conn.SetReadDeadline(time.Now().Add(time.Second))
				io.Copy(io.Discard, conn)
				conn.Close()
			}
		})
		h.start()
		time.Sleep(30 * time.Second)
		if err := h.Err(); err != nil || !h.Live() {
			t.Fatalf("Err = %v, Live = %v; want a node that waits for its seed", err, h.Live())
		}
		if err := h.JoinErr(); err == nil || !strings.Contains(err.Error(), "revoked") {
			t.Errorf("JoinErr = %v, want the alert", err)
		}
	})
}

func TestIdentity_WithoutATokenARevokedNodeRunsButIsNotLive(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		token := w.pub.invite(named("laptop"))
		h := w.joined(token)
		if a, err := h.prepare(cluster.Joiner{}); a != nil || err != nil {
			t.Fatal(a, err)
		}
		h.start().knows(2)
		w.cancel(token, true)
		time.Sleep(30 * time.Second)
		if h.Live() || h.Err() != nil {
			t.Errorf("Live = %v, Err = %v; want false and nil", h.Live(), h.Err())
		}
		h.stop()
		h.refused(explicitly(token), cluster.RefusedRevoked)
	})
}

func TestIdentity_IsConfirmedOnlyByTheCluster(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		token := w.pub.invite(named("laptop"))
		h := w.joined(token)
		for _, want := range []bool{true, false} {
			if a, err := h.prepare(explicitly(token)); err != nil || a.Issued || a.Confirmed != want {
				t.Errorf("Prepare = %+v, %v; want Confirmed = %v", a, err, want)
			}
			w.pub.stop()
		}
	})
}

func TestIdentity_AWorkerStopsAfterItsExpiry(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		token := w.pub.invite(cluster.InvitationOptions{Name: "worker-*", Lifetime: time.Minute})
		h := w.joined(token)
		w.pub.stop()
		h.start().stopsWith(cluster.ErrIdentityLost, "expired")
		w.pub.start()
		h.replaces(with(token)).start().knows(2)
	})
}

// withLateCopy starts two copies of a disk. The older one reaches the seed when the newer one has joined.
func withLateCopy(t *testing.T, invited string, f func(w *joinWorld, token *cluster.Token, older, newer *joinHost)) {
	t.Helper()
	withSigner(t, func(t *testing.T, w *joinWorld) {
		token := w.pub.invite(named(invited))
		older := w.joined(token)
		newer := older.clone()
		newer.join(token)
		older.configure = func(n *cluster.Node) { cluster.CopySlot(n, older.files) }
		older.m.Impair(netsim.Impairment{Loss: 1})
		older.start()
		time.Sleep(time.Second)
		newer.start().knows(2)
		older.m.Impair(netsim.Impairment{})
		f(w, token, older, newer)
	})
}

func TestIdentity_LateCopyBecomesASeparateMember(t *testing.T) {
	withLateCopy(t, "db-*", func(_ *joinWorld, token *cluster.Token, older, _ *joinHost) {
		older.stopsWith(cluster.ErrSuperseded, "").replaces(with(token)).start().knows(3)
	})
}

// It can then take over when the newer copy stops.
func TestIdentity_LateCopyWithoutAReusableTokenKeepsWaiting(t *testing.T) {
	withLateCopy(t, "db", func(w *joinWorld, _ *cluster.Token, older, newer *joinHost) {
		time.Sleep(2 * time.Minute)
		if err := errors.Join(older.Err(), newer.Err()); err != nil {
			w.t.Errorf("a copy has stopped: %v", err)
		}
	})
}

// A seed that was paused may still have the session of a process that has lost its power.
func TestIdentity_LateCopyWaitsAgainAfterASilenceOfTheSeed(t *testing.T) {
	withLateCopy(t, "db-*", func(w *joinWorld, _ *cluster.Token, older, _ *joinHost) {
		time.Sleep(10 * time.Second)
		older.m.Impair(netsim.Impairment{Loss: 1})
		time.Sleep(50 * time.Second)
		older.m.Impair(netsim.Impairment{})
		time.Sleep(30 * time.Second)
		if err := older.Err(); err != nil {
			w.t.Fatalf("it has stopped 30 s after the seed has answered again: %v", err)
		}
		older.stopsWith(cluster.ErrSuperseded, "")
	})
}

func TestIdentity_ClonesBecomeSeparateMembers(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		token := w.pub.invite(cluster.InvitationOptions{Name: "db-*", ChooseNames: true})
		first := w.joined(token).start().knows(2)
		second, third := first.clone(), first.clone()
		time.Sleep(time.Second)
		second.join(token)
		second.start()
		first.stopsWith(cluster.ErrSuperseded, "").replaces(with(token)).start().knows(3)
		if a, err := third.prepare(cluster.Joiner{Invitation: token.Text, Name: "admin"}); err != nil || a.Issued {
			t.Errorf("Prepare with a name that is not allowed = %+v, %v; want the stored identity", a, err)
		}
		third.replaces(cluster.Joiner{Invitation: token.Text, Name: "db-3"}).start().knows(4)

		key := getFile(t, second.files.Key)
		twice := w.host()
		twice.files = second.files
		twice.start()
		second.stopsWith(cluster.ErrSuperseded, "").join(token)
		if !bytes.Equal(key, getFile(t, second.files.Key)) {
			t.Error("a process has replaced the files that another one uses")
		}
	})
}

// replaceCA restarts pub with another CA, which does not trust the old one.
func (w *joinWorld) replaceCA() {
	w.t.Helper()
	w.pub.stop()
	w.pki = cert.Dir{Path: w.t.TempDir()}
	_, errCA := w.pki.CreateCA(cert.CAOptions{})
	_, err := w.pki.Issue(cert.NodeOptions{Name: "pub", Key: seeded.Key(w.t, "pub")})
	if err := errors.Join(errCA, err); err != nil {
		w.t.Fatal(err)
	}
	w.pub.files.CA, w.pub.files.Cert, w.pub.files.Key = w.pki.CAPath(), w.pki.CertPath("pub"), w.pki.KeyPath("pub")
	w.pub.signs(0).start()
}

func TestIdentity_ATokenOfTheNewCAReplacesIt(t *testing.T) {
	tier.Slow(t)
	withSigner(t, func(t *testing.T, w *joinWorld) {
		old, wait := w.shortLived("worker-*")
		leaked := w.pub.invite(named("lost-*"))
		valid, expired, halfway, elsewhere, revoked := w.joined(old), w.joined(old), w.joined(old), w.joined(old), w.joined(leaked)
		valid.start().knows(2).stop()
		w.cancel(leaked, true)
		revoked.start().stopsWith(cluster.ErrIdentityLost, "revoked")
		w.replaceCA()
		next, ca := w.pub.invite(named("worker-*")), getFile(t, w.pki.CAPath())

		valid.files.Seeds = nil // only the state file has an address
		valid.replaces(with(next)).start().knows(2).stop()
		if !bytes.Equal(getFile(t, valid.files.CA), ca) {
			t.Error("the machine does not trust exactly the new CA")
		}
		if valid.join(old).Issued {
			t.Error("a token of the old CA has replaced the identity")
		}
		putFile(t, halfway.files.CA, ca)
		halfway.replaces(with(next))
		elsewhere.files.Seeds = []string{w.host().addr()}
		elsewhere.refused(explicitly(next), cluster.RefusedOtherCA)
		revoked.refused(with(next), cluster.RefusedRevoked)
		revoked.replaces(explicitly(next))
		wait(2 * time.Hour)
		expired.replaces(with(next)).start().knows(2)
	})
}

// No key can be created where a directory has its name. Permissions would not stop root.
func TestIdentity_IsReplacedBesideTheStateFileOfAReadOnlyDisk(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		token, wait := w.shortLived("worker-*")
		h := w.joined(token)
		original, ca := getFile(t, h.files.Cert), getFile(t, h.files.CA)
		if err := os.Mkdir(h.files.Key+".new", 0o700); err != nil {
			t.Fatal(err)
		}
		wait(2 * time.Hour)
		if _, err := h.prepare(with(token)); err == nil || !strings.Contains(err.Error(), "must be writable") {
			t.Errorf("Prepare without a writable directory = %v", err)
		}
		h.files.StateFile = filepath.Join(t.TempDir(), "state")
		for range 2 {
			if first, again := h.join(token), h.join(token); !first.Issued || again.Issued || again.ID != first.ID {
				t.Errorf("Prepare = %+v, and then %+v; want one new identity", first, again)
			}
			h.start().knows(2).stop()
			w.replaceCA()
			token = w.pub.invite(named("worker-*"))
		}
		if !bytes.Equal(original, getFile(t, h.files.Cert)) || !bytes.Equal(ca, getFile(t, h.files.CA)) {
			t.Error("the read-only files have changed")
		}
		putFile(t, h.files.Cert, getFile(t, w.pub.files.Cert))
		if got := h.files.CertFiles().Cert; got != h.files.Cert {
			t.Errorf("after the operator has provided a certificate, the node uses %s", got)
		}
	})
}

// Nothing can be created below a link that leads nowhere.
func TestIdentity_IsCreatedBesideTheStateFileOfAReadOnlyDisk(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		for _, name := range []string{"empty", "provided"} {
			h, token := w.host(), w.pub.invite(named(name))
			if err := os.Symlink("missing", filepath.Dir(h.files.Cert)); err != nil {
				t.Skip(err)
			}
			if name == "provided" {
				h.files.CA = w.pki.CAPath()
				h.files.Key = filepath.Join(t.TempDir(), "node.key")
				putFile(t, h.files.Key, must(cert.EncodeKey(seeded.Key(t, name))))
			}
			if _, err := h.prepare(with(token)); err == nil || !strings.Contains(err.Error(), "must be writable") {
				t.Errorf("%s: Prepare without a writable directory = %v", name, err)
			}
			h.files.StateFile = filepath.Join(t.TempDir(), "state")
			if first, again := h.join(token), h.join(token); !first.Issued || again.Issued || again.ID != first.ID {
				t.Errorf("%s: Prepare = %+v, and then %+v; want one identity", name, first, again)
			}
			if name == "provided" && !bytes.Equal(getFile(t, h.files.Key), getFile(t, h.files.CertFiles().Key)) {
				t.Error("the machine has not joined with the key that it was given")
			}
			h.start().knows(2).stop()
			w.pub.knows(1)
		}
	})
}

func TestIdentity_AnExpiredCloneGetsTheRequestedName(t *testing.T) {
	withJoinWorld(t, func(t *testing.T, w *joinWorld) {
		w.pub.signs(24 * time.Hour).start()
		token, wait := w.shortLived("db")
		db := w.joined(token)
		image, misnamed, revoked := db.clone(), db.clone(), db.clone()
		wait(2 * time.Hour)
		db.join(token)
		db.start().knows(2)
		next := w.pub.invite(named("db2"))
		_, err := misnamed.prepare(cluster.Joiner{Invitation: next.Text, Name: "admin"})
		if e, ok := errors.AsType[*cluster.InvitationError](err); !ok || e.Reason != cluster.RefusedOtherIdentity {
			t.Errorf("Prepare with a name that is not allowed = %v, want that the token for db2 does not start db", err)
		}
		if a, err := image.prepare(cluster.Joiner{Invitation: next.Text, Name: "db2"}); err != nil || a.Name != "db2" || a.Replaced != "db" {
			t.Fatalf("Prepare = %+v, %v; want db2 instead of db", a, err)
		}
		image.start().knows(3)
		if err := db.Err(); err != nil {
			t.Errorf("the original has stopped: %v", err)
		}
		w.cancel(token, true)
		revoked.refused(cluster.Joiner{Invitation: w.pub.invite(named("db3")).Text, Name: "db3"}, cluster.RefusedRevoked)
	})
}

// The signer has revoked the old certificate to free the name. A pending key does not prove that this was the
// reason, because every failed attempt leaves one.
func TestIdentity_AnInterruptedHandOverIsCompletedExplicitly(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		token, wait := w.shortLived("db")
		h := w.joined(token)
		crashed := h.clone()
		wait(2 * time.Hour)
		next := w.pub.invite(cluster.InvitationOptions{Name: "db", Replace: true})
		issued := h.join(next)
		putFile(t, crashed.files.Key+".new", getFile(t, h.files.Key))
		crashed.refused(with(next), cluster.RefusedRevoked)
		if a, err := crashed.prepare(explicitly(next)); err != nil || a.ID != issued.ID {
			t.Errorf("Prepare = %+v, %v; want the identity %s", a, err, issued.ID.Short())
		}
	})
}
