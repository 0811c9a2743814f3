package cluster_test

import (
	"errors"
	"os"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/cluster/internal/invite"
)

func TestJoin_ExplicitlyNeedsTheTokenOfTheIdentityOrItsSuccessor(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		first := w.pub.invite(cluster.InvitationOptions{Name: "app-*", ChooseNames: true})
		second, third := w.pub.invite(rotation("app-*")), w.pub.invite(rotation("app-*"))
		h, later := w.joined(first), w.joined(second)
		for _, token := range []*cluster.Token{first, second, third} {
			if a, err := h.prepare(explicitly(token)); err != nil || a.Issued {
				t.Errorf("Prepare with the %v = %+v, %v; want the stored identity", token, a, err)
			}
		}
		later.refused(explicitly(first), cluster.RefusedOtherIdentity)
		for _, name := range []string{"app-*", "db-*", "laptop"} {
			h.refused(explicitly(w.pub.invite(named(name))), cluster.RefusedOtherIdentity)
		}
		h.refused(cluster.Joiner{Invitation: w.pub.invite(named("db-*")).Text, Name: "db-0", Explicit: true}, cluster.RefusedOtherIdentity)
		w.pub.stop()
		must(h.prepare(explicitly(first)))
		h.refused(explicitly(second), cluster.RefusedUnreachable)
	})
}

func rotation(pattern string) cluster.InvitationOptions {
	return cluster.InvitationOptions{Name: pattern, Replace: true}
}

// keeps fails the test unless an automatic start with the token keeps the identity.
func (h *joinHost) keeps(token *cluster.Token) *joinHost {
	h.w.t.Helper()
	if a := h.join(token); a.Issued {
		h.w.t.Errorf("Prepare with the %v = %+v, want the stored identity", token, a)
	}
	return h
}

func TestJoin_AStartNeedsATokenOfItsFleetOrForItsName(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		first := w.pub.invite(named("app-*"))
		second := w.pub.invite(rotation("app-*"))
		h := w.joined(first).keeps(second)
		w.joined(second).keeps(first) // a rollout that is reverted
		for _, name := range []string{"app-*", "db-*", "laptop", "x"} {
			h.refused(with(w.pub.invite(named(name))), cluster.RefusedOtherIdentity)
		}
		original := w.pub.invite(named("desk"))
		desk := w.joined(original)
		time.Sleep(time.Minute)
		replacement, other := w.pub.invite(rotation("desk")), w.pub.invite(named("other"))
		desk.keeps(replacement).refused(with(other), cluster.RefusedOtherIdentity)
		w.joined(other) // the question has not used it up
		if a := must(desk.prepare(explicitly(replacement))); !a.Issued {
			t.Errorf("an explicit join with the replacement = %+v", a)
		}
		desk.keeps(original)
		w.pub.stop()
		desk.refused(with(first), cluster.RefusedOtherIdentity) // that needs no signer
	})
}

func TestJoin_AStartWithoutASignerAsksAgain(t *testing.T) {
	const unconfirmed = "no signer has confirmed"
	withSigner(t, func(t *testing.T, w *joinWorld) {
		admin := w.pub.invite(named("admin-*"))
		next, web := w.pub.invite(rotation("admin-*")), w.pub.invite(named("web-*"))
		rotated, mistaken, asked := w.joined(admin), w.joined(admin), w.joined(admin).keeps(next)
		w.pub.stop()
		if asked.keeps(next).log.has("WARN", unconfirmed) {
			t.Error("the answer of the last start was not recorded")
		}
		rotated.keeps(next).start()
		mistaken.keeps(web).start()
		time.Sleep(10 * time.Minute)
		if err := mistaken.Err(); err != nil || !mistaken.log.has("WARN", unconfirmed) {
			t.Fatalf("without a signer: Err = %v, and the log is:\n%s", err, &mistaken.log)
		}
		w.pub.start()
		mistaken.stopsWith(cluster.ErrIdentityLost, "the invitation is for web-*")
		if e, ok := errors.AsType[*cluster.InvitationError](mistaken.Err()); !ok || e.Reason != cluster.RefusedOtherIdentity {
			t.Errorf("Err = %v, want RefusedOtherIdentity, so that no supervisor starts it again", mistaken.Err())
		}
		time.Sleep(time.Minute)
		if err := rotated.Err(); err != nil {
			t.Errorf("with the successor of its token: Err = %v", err)
		}
		w.pub.stop()
		mistaken.refused(with(web), cluster.RefusedOtherIdentity)
		mistaken.keeps(admin)
	})
}

func TestJoin_OneSeedCannotDenyAToken(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		h, liar := w.joined(w.pub.invite(named("app-*"))), w.member("liar", 0)
		defer liar.serves(func([]byte, func([]byte) []byte) []byte {
			return invite.Refuse(invite.BadName, "web-*", "no").Encode()
		})()
		h.keeps(w.pub.invite(rotation("app-*"), liar, w.pub))
	})
}

func TestJoin_ATokenOfTheNextCANeedsOnlyThePattern(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		h := w.joined(w.pub.invite(named("dev-*")))
		w.pub.stop()
		next := must(cert.CreateCA(cert.CAOptions{Name: "next"}))
		for _, path := range []string{w.pub.files.CA, h.files.CA} {
			putFile(t, path, append(getFile(t, path), cert.EncodeCerts(next.Cert)...))
		}
		w.pub.signs(0)
		signs := w.pub.configure
		w.pub.configure = func(n *cluster.Node) {
			signs(n)
			putFile(t, n.CAKey, must(cert.EncodeKey(next.Key)))
		}
		w.pub.start()
		h.keeps(w.pub.invite(named("dev-*"))).refused(with(w.pub.invite(named("web-*"))), cluster.RefusedOtherIdentity)
	})
}

func TestJoin_TwoTokensAreAnErrorWhenOneIsNeeded(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		old, next := w.pub.invite(cluster.InvitationOptions{Name: "old-*", Lifetime: time.Minute}).Text, w.pub.invite(named("new-*")).Text
		both := cluster.Joiner{Invitation: old + "\n" + next}
		h := w.host()
		h.refused(both, cluster.RefusedAmbiguous)
		if _, err := os.Stat(h.files.Key); err == nil {
			t.Error("the rejected join has created a key")
		}
		must(h.prepare(cluster.Joiner{Invitation: old + "\n# " + next + "\n" + old}))
		must(h.prepare(both))
		h.refused(cluster.Joiner{Invitation: both.Invitation, Explicit: true}, cluster.RefusedAmbiguous)
		time.Sleep(2 * time.Minute)
		h.refused(both, cluster.RefusedAmbiguous)
	})
}
