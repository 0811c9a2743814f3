package cluster_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/cluster/internal/invite"
	"kith/internal/netsim"
	"kith/internal/tier"
	"kith/internal/timetext"
)

func TestJoiner_OnSockets(t *testing.T) {
	t.Parallel()
	ca := testCerts(t)
	signer := onSockets(ca, "a", "127.0.0.1")
	signer.CAKey = ca.CAKeyPath()
	invitations := start(t, signer).Invitations() // after Start
	token, err := invitations.Create(t.Context(), cluster.InvitationOptions{Name: "laptop", At: []string{signer.Addr().String()}})
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "new", "pki")
	n, err := cluster.Join(t.Context(), " '"+strings.ToUpper(token.Text)+"'\n", dir)
	if err != nil {
		t.Fatal(err)
	}
	n.ListenAddr, n.Logger = "127.0.0.1:0", discard()
	start(t, n)
	eventually(t, socketTimeout, "the new node is a member that accepts joins", func() bool {
		m, _ := signer.Member(n.ID().ID)
		return m.Name == "laptop" && m.AcceptsJoins
	})
	if info, err := os.Stat(filepath.Join(dir, "node.key")); err != nil || runtime.GOOS != "windows" && info.Mode().Perm() != 0o600 {
		t.Errorf("node.key: %v, %v; want the mode 0600", info, err)
	}
	for _, text := range []string{"", token.Text[:60]} {
		if _, err := cluster.Join(t.Context(), text, dir); !errors.Is(err, invite.ErrToken) {
			t.Errorf("Join with %d characters = %v, want %v", len(text), err, invite.ErrToken)
		}
	}
}

func TestJoiner_ThroughASeedToASignerBehindARouter(t *testing.T) {
	withJoinWorld(t, func(t *testing.T, w *joinWorld) {
		w.net.SetConditions(time.Millisecond, time.Millisecond, 0)
		w.pub.start()
		home, laptop := w.member("home", 0).signs(0), w.host()
		home.m.PlaceBehind(w.net.Route("198.18.0.1", netsim.Symmetric))
		laptop.m.PlaceBehind(w.net.Route("198.18.0.2", netsim.PortRestricted))
		token := home.start().knows(2).invite(named("laptop"), w.pub)

		began := time.Now()
		a := laptop.join(token)
		laptop.start().knows(3)
		if took := time.Since(began); took >= time.Second {
			t.Errorf("the join has taken %v, want less than a second", took)
		}
		if a.Name != "laptop" || a.ID != laptop.ID().ID || !a.Issued || a.Reusable || !slices.Equal(a.Seeds, []string{w.pub.addr()}) {
			t.Errorf("Prepare = %+v", a)
		}
		for _, h := range w.hosts {
			if h.log.has("WARN") || h.log.has(token.Text[6:32]) {
				t.Errorf("a log has a warning or the token:\n%s", &h.log)
			}
		}
	})
}

// fleetSize is 50, or 10 with the race detector. Every member verifies every other one, which would take a
// minute there.
func fleetSize() int {
	if info, ok := debug.ReadBuildInfo(); ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		return 10
	}
	return 50
}

func TestJoiner_FiftyWorkersAtOnce(t *testing.T) {
	tier.Integration(t)
	withSigner(t, func(t *testing.T, w *joinWorld) {
		w.net.SetConditions(time.Millisecond, time.Millisecond, 0)
		token, began := w.pub.invite(named("worker-*")), time.Now()
		var joining sync.WaitGroup
		for range fleetSize() {
			h := w.host()
			joining.Go(func() {
				if _, err := h.prepare(with(token)); err != nil {
					t.Error(err)
					return
				}
				h.start()
			})
		}
		joining.Wait()
		w.pub.knows(fleetSize() + 1)
		if took := time.Since(began); took > time.Minute {
			t.Errorf("all are members after %v, want at most a minute", took)
		}
		t.Logf("%d workers are members after %v", fleetSize(), time.Since(began))
		for _, h := range w.hosts { // so that no member has to verify that the others leave
			h.m.Kill()
		}
	})
}

func TestJoiner_FiftyWorkersBehindOneRouter(t *testing.T) {
	tier.Slow(t)
	withSigner(t, func(t *testing.T, w *joinWorld) {
		token, router := w.pub.invite(named("worker-*")), w.net.Route("198.18.0.1", netsim.PortRestricted)
		var joining sync.WaitGroup
		for range 50 {
			h := w.host()
			h.m.PlaceBehind(router)
			joining.Go(func() {
				if _, err := h.prepare(with(token)); err != nil {
					t.Error(err)
				}
			})
		}
		joining.Wait()
		if all, err := w.pub.Invitations().List(); err != nil || all[0].Certificates != 50 || w.pub.Stats().Server.Throttled > 0 {
			t.Errorf("List = %+v, %v, with %+v; want 50 certificates and nothing throttled", all, err, w.pub.Stats().Server)
		}
	})
}

func wantText(t *testing.T, e *cluster.InvitationError, format string, args ...any) {
	t.Helper()
	if want := "cluster: join: " + fmt.Sprintf(format, args...); e.Error() != want {
		t.Errorf("the error is %q, want %q", e, want)
	}
}

func TestJoiner_ReportsWhatTheSignerRefuses(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		seed := w.member("seed", 0).start().knows(2)
		used, rival := w.pub.invite(named("laptop"), seed), w.pub.invite(named("laptop"), seed)
		cancelled, expired := w.pub.invite(named("b"), seed), w.pub.invite(cluster.InvitationOptions{Name: "c", Expires: time.Second}, seed)
		if _, err := w.pub.Invitations().Cancel(cancelled.ID, false); err != nil {
			t.Fatal(err)
		}
		first := w.host().join(used)
		time.Sleep(2 * time.Second)

		began, h := time.Now(), w.host()
		e := h.refused(with(used), cluster.RefusedUsed)
		if wantText(t, e, "the invitation was used at 2000-01-01T00:00:00Z by %s", first.ID.Short()); e.Name != "laptop" || e.Signer != "pub" || e.Temporary {
			t.Errorf("the error is %#v", e)
		}
		wantText(t, h.refused(with(rival), cluster.RefusedNameTaken), "the name laptop belongs to %s", first.ID.Short())
		wantText(t, h.refused(with(cancelled), cluster.RefusedCancelled), "the invitation was cancelled")
		wantText(t, h.refused(with(expired), cluster.RefusedExpired), "the invitation expired at %s", timetext.Date(expired.Expires))
		wantText(t, h.refused(cluster.Joiner{Invitation: used.Text[:100]}, cluster.RefusedMalformed), "the invitation is incomplete or mistyped: its end is missing")
		never, err := invite.NewToken(w.pub.certs.Current(), false, []string{seed.addr()})
		if err != nil {
			t.Fatal(err)
		}
		wantText(t, h.refused(cluster.Joiner{Invitation: never.Encode()}, cluster.RefusedUnknown), "no signer knows this invitation")
		if took := time.Since(began); took > time.Second {
			t.Errorf("the final refusals have taken %v", took)
		}
	})
}

// servesTLS runs a server that offers only kith/1.
func (h *joinHost) servesTLS() (handshakes func() int) {
	own, err := h.files.CertFiles().Load()
	ln, errListen := h.m.Listen(h.w.t.Context(), "tcp", h.addr())
	if err != nil || errListen != nil {
		h.w.t.Fatal(err, errListen)
	}
	count := make(chan int)
	go func() {
		n := 0
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			tls.Server(c, &tls.Config{NextProtos: []string{"kith/1"}, Certificates: []tls.Certificate{own.TLS}}).Handshake()
			c.Close()
			n++
		}
		count <- n
	}()
	return func() int { ln.Close(); return <-count }
}

func TestJoiner_ReportsASeedThatCannotHelp(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		off, old, down := w.member("off", 0), w.member("old", 0), w.host()
		off.configure = func(n *cluster.Node) { n.Invitations().NoJoins = true }
		off.start().knows(2)
		handshakes := old.servesTLS()
		foreign := &joinWorld{t: t, net: w.net, pki: cert.Dir{Path: t.TempDir()}}
		if _, err := foreign.pki.CreateCA(cert.CAOptions{}); err != nil {
			t.Fatal(err)
		}
		other := w.host()
		foreign.hosts = w.hosts[: len(w.hosts)-1 : len(w.hosts)-1] // so that its next machine has the address of other
		defer foreign.member("other", 0).signs(time.Hour).start().stop()

		h := w.host()
		through := func(at ...*joinHost) cluster.Joiner { return with(w.pub.invite(named("worker-*"), at...)) }
		wantText(t, h.refused(through(off), cluster.RefusedNotAccepted), "%s does not accept invitations", off.addr())
		wantText(t, h.refused(through(old), cluster.RefusedTooOld), "%s does not accept invitations: its version of Kith is too old", old.addr())
		wantText(t, h.refused(through(other), cluster.RefusedOtherCluster), "%s belongs to another cluster", other.addr())
		e := h.refused(through(old, down), cluster.RefusedUnreachable)
		if !e.Temporary || !errors.Is(e, context.DeadlineExceeded) || !strings.Contains(e.Error(), "too old; cannot reach "+down.addr()+": connection refused") {
			t.Errorf("the error is %#v: %v", e, e)
		}
		if _, err := h.prepare(through(off, other, w.pub)); err != nil {
			t.Errorf("Prepare with one good address = %v", err)
		}
		if n := handshakes(); n != 2 {
			t.Errorf("the old seed was asked %d times for two joins", n)
		}
	})
}

func TestJoiner_ReportsAWrongClock(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		ca, err := w.pki.CA()
		if err != nil {
			t.Fatal(err)
		}
		pair, err := ca.Issue(cert.NodeOptions{Name: "ahead", Now: time.Now().Add(65 * time.Minute)})
		if err != nil {
			t.Fatal(err)
		}
		future := cert.Material{CA: cert.EncodeCerts(ca.Cert), Cert: cert.EncodeCerts(pair.Cert)}
		future.Key, _ = cert.EncodeKey(pair.Key)
		own, err := future.Parse()
		if err != nil {
			t.Fatal(err)
		}
		seed := w.host()
		defer seed.servesAs(own, func(request []byte, passOn func([]byte) []byte) []byte { return passOn(request) })()
		e := w.host().refused(with(w.pub.invite(named("laptop"), seed)), cluster.RefusedClock)
		wantText(t, e, "%s: the certificate begins at 2000-01-01T01:00:00Z, but this clock says 2000-01-01T00:00:00Z", seed.addr())
	})
}

func TestJoiner_WaitsForTheSignerThatMadeTheInvitation(t *testing.T) {
	for _, secondSigner := range []bool{false, true} {
		withJoinWorld(t, func(t *testing.T, w *joinWorld) {
			if secondSigner {
				w.pub.signs(time.Hour)
			}
			w.pub.start()
			home := w.member("home", 0).signs(0).start().knows(2)
			token := home.invite(named("laptop"), w.pub)
			home.stop()
			w.pub.knows(1)

			var reports []string
			j := with(token)
			j.Retrying = func(e *cluster.InvitationError) {
				if reports = append(reports, e.Err.Error()); len(reports) == 1 {
					home.start()
				}
			}
			if _, err := w.host().prepare(j); err != nil || !slices.Equal(reports, []string{"home, which made this invitation, is not running"}) {
				t.Errorf("second signer %v: Prepare = %v after the reports %q", secondSigner, err, reports)
			}
		})
	}
}

func TestJoiner_ListenerIsOffUntilASignerAnswers(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		seed, h := w.member("seed", 0).start().knows(2), w.host()
		isOn := func(at *joinHost) bool {
			c, err := h.stall(at)
			c.Close()
			return err == nil
		}
		if time.Sleep(5 * time.Second); isOn(w.pub) || isOn(seed) {
			t.Error("a listener is on in a cluster without invitations")
		}
		w.pub.invite(named("laptop"))
		if time.Sleep(time.Second); !isOn(w.pub) || !isOn(seed) {
			t.Error("a listener is off after an invitation")
		}
		w.pub.stop()
		if time.Sleep(time.Second); isOn(seed) {
			t.Error("the listener is on without a living signer")
		}
	})
}

// stall begins a join and sends no request.
func (h *joinHost) stall(at *joinHost) (*tls.Conn, error) {
	conn, err := h.m.DialContext(h.w.t.Context(), "tcp", at.addr())
	if err != nil {
		h.w.t.Fatal(err)
	}
	c := tls.Client(conn, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"kith-join/1"}})
	return c, c.Handshake()
}

func TestJoiner_StalledJoinsDoNotDelayMembers(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		token, member := w.pub.invite(named("laptop")), w.member("member", 0)
		for _, h := range []*joinHost{member, w.host(), w.host(), w.host()} {
			for range 8 {
				c, err := h.stall(w.pub)
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
			}
		}
		h := w.host()
		if c, err := h.stall(w.pub); err == nil {
			c.Close()
			t.Error("a 33rd exchange has begun")
		}
		began := time.Now()
		if member.start().knows(2); time.Since(began) > 100*time.Millisecond {
			t.Errorf("the member has needed %v", time.Since(began))
		}
		h.join(token)
	})
}

func TestJoiner_RefusalsDoNotLockOutNeighbours(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		token := w.pub.invite(named("worker-*"))
		if _, err := w.pub.Invitations().Cancel(token.ID, false); err != nil {
			t.Fatal(err)
		}
		router, pod, member := w.net.Route("198.18.0.1", netsim.PortRestricted), w.host(), w.member("member", 0)
		pod.m.PlaceBehind(router)
		member.m.PlaceBehind(router)
		for range 25 {
			pod.refused(with(token), cluster.RefusedCancelled)
		}
		began := time.Now()
		if member.start().knows(2); time.Since(began) > 100*time.Millisecond || w.pub.Stats().Server.Throttled > 0 || w.pub.log.has("WARN") {
			t.Errorf("the member has needed %v; the seed has %+v and the log\n%s", time.Since(began), w.pub.Stats().Server, &w.pub.log)
		}
	})
}

func TestJoiner_AMemberThatChangesAMessageCausesAnError(t *testing.T) {
	flip := func(b []byte, i int) []byte { b = bytes.Clone(b); b[(i+len(b))%len(b)] ^= 1; return b }
	withSigner(t, func(t *testing.T, w *joinWorld) {
		middle := w.member("middle", 0)
		token := w.pub.invite(named("worker-*"), middle)
		var earlier []byte
		stop := middle.serves(func(request []byte, passOn func([]byte) []byte) []byte { earlier = passOn(request); return earlier })
		w.host().join(token)
		stop()
		for name, answer := range map[string]middleMember{
			"node key":      func(b []byte, passOn func([]byte) []byte) []byte { return passOn(flip(b, 40)) },
			"signature":     func(b []byte, passOn func([]byte) []byte) []byte { return flip(passOn(b), 10) },
			"certificate":   func(b []byte, passOn func([]byte) []byte) []byte { return flip(passOn(b), 200) },
			"CA":            func(b []byte, passOn func([]byte) []byte) []byte { return flip(passOn(b), -1) },
			"added seed":    func(b []byte, passOn func([]byte) []byte) []byte { return append(passOn(b), "\x03a:1"...) },
			"another reply": func([]byte, func([]byte) []byte) []byte { return earlier },
			"nothing":       func([]byte, func([]byte) []byte) []byte { return nil },
		} {
			stop, h := middle.serves(answer), w.host()
			h.refused(with(token), cluster.RefusedInvalid)
			if files, _ := os.ReadDir(filepath.Dir(h.files.Key)); len(files) != 3 {
				t.Errorf("%s: the machine has the files %v, want only its key, the lock and .gitignore", name, files)
			}
			stop()
			time.Sleep(time.Second)
		}
	})
}

func TestJoiner_RequestsAName(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		free, fixed := w.pub.invite(cluster.InvitationOptions{Name: "db-*", ChooseNames: true}), w.pub.invite(named("db-*"))
		h := w.host()
		h.refused(cluster.Joiner{Invitation: free.Text, Name: "DB 0"}, cluster.RefusedBadName)
		h.refused(cluster.Joiner{Invitation: free.Text, Name: "admin"}, cluster.RefusedBadName)
		h.refused(cluster.Joiner{Invitation: fixed.Text, Name: "db-0"}, cluster.RefusedBadName)
		if a, err := h.prepare(cluster.Joiner{Invitation: free.Text, Name: "db-0"}); err != nil || a.Name != "db-0" || !a.Reusable {
			t.Errorf("Prepare = %+v, %v", a, err)
		}
	})
}

func TestJoiner_KeepsExistingFiles(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		token := w.pub.invite(named("laptop"))
		offline := with(token)
		offline.Network = hookedNetwork{w.pub.m, func() { t.Error("the invitation is used") }}
		w.member("member", 0).refused(with(token), cluster.RefusedOtherIdentity)
		if a, err := w.joined(token).prepare(offline); err != nil || a.Issued || a.Name != "laptop" || len(a.Seeds) != 1 {
			t.Errorf("Prepare with a valid certificate = %+v, %v", a, err)
		}

		foreign, h := testCerts(t), w.host()
		putFile(t, h.files.CA, getFile(t, foreign.CAPath()))
		wantText(t, h.refused(offline, cluster.RefusedOtherCA), "%s belongs to another cluster than the invitation", h.files.CA)
		putFile(t, h.files.Cert, getFile(t, foreign.CertPath("a")))
		putFile(t, h.files.Key, getFile(t, foreign.KeyPath("a")))
		wantText(t, h.refused(offline, cluster.RefusedOtherCA), "%s belongs to another cluster than the invitation", h.files.Cert)

		damaged, p256 := w.member("damaged", 0), w.host()
		putFile(t, damaged.files.Cert, []byte("not a certificate"))
		putFile(t, p256.files.Key, getFile(t, foreign.KeyPath("b")))
		for _, h := range []*joinHost{damaged, p256} {
			if _, err := h.prepare(offline); !errors.As(err, new(*cert.LoadError)) {
				t.Errorf("Prepare = %v, want a *cert.LoadError", err)
			}
			if a, err := h.prepare(cluster.Joiner{Network: offline.Network}); a != nil || err != nil {
				t.Errorf("Prepare without an invitation = %v, %v; want nothing", a, err)
			}
		}
	})
}

// A write fails if a directory has the name of its file. That leaves the same files as a crash at that write.
func TestJoiner_CompletesAfterAFailureAtEachWrite(t *testing.T) {
	for _, step := range []string{"reply", "ca.pem", "node.crt"} {
		withSigner(t, func(t *testing.T, w *joinWorld) {
			middle, h, lose := w.member("middle", 0), w.host(), step == "reply"
			obstacle, token := filepath.Join(filepath.Dir(h.files.Key), step), w.pub.invite(named("laptop"), middle)
			var key []byte
			stop := middle.serves(func(request []byte, passOn func([]byte) []byte) []byte {
				key, _ = os.ReadFile(h.files.Key)
				if reply := passOn(request); !lose && os.Mkdir(obstacle, 0o700) == nil {
					return reply
				}
				return nil
			})
			_, err := h.prepare(with(token))
			if stop(); err == nil || len(key) == 0 {
				t.Fatalf("%s: Prepare = %v, with a key of %d bytes before the request", step, err, len(key))
			}
			os.Remove(obstacle)
			defer middle.serves(func(request []byte, passOn func([]byte) []byte) []byte { return passOn(request) })()
			a := h.join(token)
			if all, _ := w.pub.Invitations().List(); all[0].Certificates != 1 || all[0].UsedBy != a.ID || !bytes.Equal(key, getFile(t, h.files.Key)) {
				t.Errorf("%s: after the second attempt the machine is %s, and the signer has %+v", step, a.ID.Short(), all[0])
			}
		})
	}
}

// shortLived returns a token whose certificates expire after an hour, and wait lets time pass without the
// cost of a running signer.
func (w *joinWorld) shortLived(name string) (token *cluster.Token, wait func(time.Duration)) {
	return w.pub.invite(cluster.InvitationOptions{Name: name, Lifetime: time.Hour}), func(d time.Duration) {
		w.pub.stop()
		time.Sleep(d)
		w.pub.start()
	}
}

func TestJoiner_ReplacesAnExpiredIdentityOfTheSameFleet(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		token, wait := w.shortLived("worker-*")
		h := w.host()
		first := h.join(token)
		h.start().knows(2).stop()
		wait(2 * time.Hour)
		h.refused(cluster.Joiner{}, cluster.RefusedNotRenewed)

		files := map[string][]byte{}
		save := func(paths ...string) {
			for _, path := range paths {
				files[path], _ = os.ReadFile(path) // the last dial finds them all
			}
		}
		key, next, state := h.files.Key, h.files.Key+".new", h.files.Key+".state"
		j := with(token)
		j.Network = hookedNetwork{h.m, func() { save(h.files.Cert, key, next, state) }}
		second, err := h.prepare(j)
		if err != nil || second.ID == first.ID || second.Name == first.Name || !second.Issued {
			t.Fatalf("Prepare = %+v, %v; want another identity than %+v", second, err, first)
		}
		// These are the files after a crash at each step.
		for _, left := range [][]string{{h.files.Cert, state, key, next}, {state, key, next}, {key, next}, {state}, {}} {
			os.Remove(h.files.Cert)
			for _, path := range left {
				putFile(t, path, files[path])
			}
			if a := h.join(token); a.ID != second.ID {
				t.Errorf("with %q the machine becomes %s, want %s", left, a.ID.Short(), second.ID.Short())
			}
			if _, err := os.Stat(next); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("with %q, node.key.new remains", left)
			}
		}
		if h.start().knows(2); h.log.has("state file") {
			t.Errorf("the log is\n%s", &h.log)
		}
	})
}

func TestJoiner_AnExpiredLaptopReturns(t *testing.T) {
	withJoinWorld(t, func(t *testing.T, w *joinWorld) {
		w.pub.signs(24 * time.Hour).start()
		token, wait := w.shortLived("laptop")
		laptop, withToken, copied, revoked, late := w.host(), w.host(), w.member("copied", time.Hour), w.member("revoked", time.Hour), w.member("late", time.Hour)
		first, otherToken := laptop.join(token), w.pub.invite(cluster.InvitationOptions{Name: "other", Lifetime: time.Hour})
		withToken.join(otherToken)
		laptop.start().knows(2).stop()
		laptop.files.Seeds = nil // only the state file has an address
		w.pub.stop()
		if _, err := w.pki.Revoke("revoked"); err != nil {
			t.Fatal(err)
		}
		revoked.files.CA = w.host().files.CA // not beside the list
		putFile(t, revoked.files.CA, getFile(t, w.pki.CAPath()))
		wait(20 * time.Hour)

		if a, err := laptop.prepare(cluster.Joiner{}); err != nil || a.ID != first.ID || !a.Issued {
			t.Fatalf("Prepare = %+v, %v; want the identity %+v", a, err, first)
		}
		laptop.start().knows(2)
		eventually(t, 10*time.Second, "the file has the new certificate", func() bool {
			_, err := (&cert.Files{CA: laptop.files.CA, Cert: laptop.files.Cert, Key: laptop.files.Key}).Load()
			return err == nil
		})
		laptop.stop()
		if a, err := copied.prepare(cluster.Joiner{}); err != nil || a.Name != "copied" || withToken.join(otherToken).Name != "other" {
			t.Errorf("Prepare = %+v, %v", a, err)
		}
		if e := revoked.refused(cluster.Joiner{}, cluster.RefusedRevoked); cert.ReasonOf(e) != cert.Expired || e.Name != "revoked" {
			t.Errorf("the error is %#v: %v", e, e)
		}
		wait(10 * time.Hour)
		late.refused(cluster.Joiner{}, cluster.RefusedNotRenewed)
	})
}

func TestJoiner_AnExpiredNodeOfAClusterWithoutInvitationsFailsAtOnce(t *testing.T) {
	withJoinWorld(t, func(t *testing.T, w *joinWorld) {
		h := w.member("old", time.Hour)
		time.Sleep(2 * time.Hour)
		began := time.Now()
		h.refused(cluster.Joiner{}, cluster.RefusedUnreachable)
		w.pub.signs(0).start()
		if e := h.refused(cluster.Joiner{}, cluster.RefusedNoSigner); !errors.As(e, new(*cert.LoadError)) || time.Since(began) > time.Second {
			t.Errorf("Prepare = %v after %v, want a *cert.LoadError at once", e, time.Since(began))
		}
	})
}

func TestJoiner_AMemberReturnsWhoseCertificateExpiresWhileItRuns(t *testing.T) {
	tier.Slow(t)
	withJoinWorld(t, func(t *testing.T, w *joinWorld) {
		w.pub.signs(time.Hour).start()
		laptop := w.host()
		laptop.join(w.pub.invite(cluster.InvitationOptions{Name: "laptop", Lifetime: 10 * time.Minute}))
		laptop.start().knows(2)
		w.net.Partition([]*netsim.Machine{w.pub.m}, []*netsim.Machine{laptop.m})
		time.Sleep(time.Until(laptop.certs.Current().Leaf.NotAfter) + time.Minute)
		w.net.Heal()
		w.pub.knows(2)
		laptop.knows(2)
	})
}

// Its certificate is not from an invitation, and it has never seen a signer.
func TestJoiner_AMemberReturnsThatWasOfflineUntilItExpired(t *testing.T) {
	tier.Slow(t)
	withJoinWorld(t, func(t *testing.T, w *joinWorld) {
		laptop := w.member("laptop", 2*time.Minute).start()
		time.Sleep(time.Until(laptop.certs.Current().Leaf.NotAfter) + time.Minute)
		if laptop.log.has("was not renewed; trying again") {
			t.Errorf("in a cluster that may have no signer, the log is\n%s", &laptop.log)
		}
		w.pub.signs(time.Hour).start()
		eventually(t, 5*time.Minute, "the laptop is a member", func() bool { return alive(w.pub.Node) == 2 })
	})
}
