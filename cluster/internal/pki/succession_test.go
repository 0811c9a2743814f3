package pki

import (
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"log/slog"
	"os"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster/internal/invite"
	"kith/gossip"
)

// backUp copies the directory of the CA. The result restarts the signer with that copy, and without its state.
func (o *office) backUp() (restore func()) {
	backup := o.rig.t.TempDir()
	o.restart(func() { o.rig.check(os.CopyFS(backup, os.DirFS(o.dir.Path))) })
	return func() {
		o.restart(func() {
			o.rig.check(errors.Join(os.RemoveAll(o.dir.Path), os.CopyFS(o.dir.Path, os.DirFS(backup)),
				os.RemoveAll(o.file("node.state.crl")), os.RemoveAll(o.file("node.state.revoked")), os.RemoveAll(o.file("node.state.issued"))))
		})
	}
}

func (o *office) wantRevoked(want bool, certs ...*x509.Certificate) {
	o.rig.t.Helper()
	for _, c := range certs {
		if err := o.verify(c); (cert.ReasonOf(err) == cert.Revoked) != want {
			o.rig.t.Errorf("certificate of %s: %v, want revoked %v", cert.Name(c), err, want)
		}
	}
}

func TestSuccessor(t *testing.T) {
	withListRig(t, func(r *listRig) {
		a := r.office("a")
		replace := Options{Name: "db-*", Replace: true}
		if _, err := a.Create(replace, invite.Key(newKey())); !errors.Is(err, ErrInvalidInvitation) {
			t.Errorf("Create without a predecessor = %v, want %v", err, ErrInvalidInvitation)
		}
		first := a.invite(Options{Name: "db-*", ChooseNames: true, Ephemeral: true, Lifetime: time.Hour, Expires: oneDay})
		replaced, leaked := a.admits(first, newKey(), "db-0"), a.admits(first, newKey(), "db-1")
		outside := []*x509.Certificate{
			must(a.dir.Issue(cert.NodeOptions{Name: "db-copied"})).Cert,
			a.admits(a.invite(Options{Name: "db-main"}), newKey(), ""),
			a.admits(a.invite(Options{Name: "db-eu-*", ChooseNames: true}), newKey(), "db-eu-0"),
		}
		second, third := a.invite(replace), a.invite(replace)
		if v := a.about(third); !v.ChooseNames || !v.Ephemeral || v.Lifetime != time.Hour || len(v.Fleets) != 1 || v.ReplacedBy != "" {
			t.Errorf("the successor is %+v, want the options and the fleet of the first", v)
		}
		if by := a.about(first).ReplacedBy; by != third.ID().String() || len(a.Ending(time.Now())) > 0 {
			t.Errorf("replaced by %s, and %v are ending; want %s and none", by, a.Ending(time.Now()), third.ID())
		}
		for _, token := range []invite.Key{third, first, second} { // a rollout may be reverted
			time.Sleep(meetTime)
			next := a.admits(token, newKey(), "db-0")
			a.wantRevoked(true, replaced)
			replaced = next
		}
		for _, c := range outside {
			a.refuses(third, newKey(), cert.Name(c), invite.NameTaken)
		}
		a.list(member("db-1", keyOf(leaked), gossip.Alive))
		if ending := a.Ending(time.Now().Add(100 * oneDay)); len(ending) != 1 || ending[0].ID() != third.ID() {
			t.Errorf("%v have expired with members, want the successor", ending)
		}
		must(a.Cancel(first.ID().String(), true))
		r.settle()
		a.wantRevoked(true, leaked)
		a.wantRevoked(false, append(outside, replaced)...)
	})
}

func TestRestore_KeepsCancellations(t *testing.T) {
	withListRig(t, func(r *listRig) {
		a, b := r.office("a"), r.office("b")
		workers := a.invite(Options{Name: "w-*"})
		c := a.admits(workers, newKey(), "")
		a.link(b)
		must(b.Cancel(workers.ID().String(), true))
		r.settle()
		a.backUp()()
		a.refuses(workers, newKey(), "", invite.Cancelled)
		a.wantRevoked(true, c)
	})
}

func TestRestore_RevokesLateJoins(t *testing.T) {
	withListRig(t, func(r *listRig) {
		a, b := r.office("a"), r.office("b")
		workers, laptop := a.invite(Options{Name: "w-*"}), a.invite(Options{Name: "laptop", Expires: oneDay})
		early := a.admits(workers, newKey(), "")
		fastClock := must(a.Issue(&invite.Request{Invitation: workers, Node: newKey()}, time.Now().Add(time.Minute)))
		restore := a.backUp()
		a.link(b)
		must(b.Cancel(workers.ID().String(), false))
		must(b.Cancel(laptop.ID().String(), false))
		b.stop()
		restore()
		a.switchOff(20 * time.Hour)
		a.Issued.Add(must(r.ca.Extend(early, time.Now())))
		late := []*x509.Certificate{a.admits(workers, newKey(), ""), a.admits(laptop, newKey(), "")}
		for _, again := range []invite.Key{workers, laptop, a.invite(Options{Name: "x"})} { // in a list with a higher number
			must(a.Cancel(again.ID().String(), false))
		}
		b.start()
		a.link(b)
		r.settle()
		for _, o := range []*office{a, b} {
			o.wantRevoked(true, late...)
			o.wantRevoked(false, early, fastClock)
		}
	})
}

func TestRestore_LostInvitation(t *testing.T) {
	withListRig(t, func(r *listRig) {
		a := r.office("a")
		restore := a.backUp()
		db := a.invite(Options{Name: "db-*", ChooseNames: true, Lifetime: time.Hour})
		certs := []*x509.Certificate{
			a.admits(db, newKey(), "db-10"), a.admits(db, newKey(), "db-11"), a.admits(a.invite(Options{Name: "db-main"}), newKey(), ""),
			a.admits(a.invite(Options{Name: "db-eu-*", ChooseNames: true}), newKey(), "db-eu-0"),
		}
		restore()
		for _, c := range certs {
			a.Issued.Add(c)
		}
		a.list(member("db-10", keyOf(certs[0]), gossip.Alive), member("db-main", keyOf(certs[2]), gossip.Alive))
		atOnce := a.Ending(time.Now())
		time.Sleep(meetTime)
		if later := a.Ending(time.Now()); len(atOnce) > 0 || len(later) != 1 || !later[0].Lost || later[0].Name != "db-*" {
			t.Errorf("Ending = %v and later %v, want none and then db-*", atOnce, later)
		}
		a.refuses(db, newKey(), "", invite.Unknown)
		if _, err := a.Extend(db.ID().String(), Never); !errors.Is(err, ErrInvalidInvitation) {
			t.Errorf("Extend = %v, want %v", err, ErrInvalidInvitation)
		}
		next := a.invite(Options{Name: "db-*", Replace: true})
		if c := a.admits(next, newKey(), "db-11"); time.Until(c.NotAfter) != time.Hour || len(a.Ending(time.Now())) > 0 {
			t.Errorf("valid for %v, and %v are ending; want an hour and none", time.Until(c.NotAfter), a.Ending(time.Now()))
		}
		a.refuses(next, newKey(), "db-eu-0", invite.NameTaken)
		must(a.Cancel(db.ID().String()[:8], true))
		a.wantRevoked(true, certs[:2]...)
		a.wantRevoked(false, certs[2:]...)
	})
}

func TestDir_KnowsInvitedMembers(t *testing.T) {
	withListRig(t, func(r *listRig) {
		a, next := r.office("a"), cert.Dir{Path: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}
		must(next.CreateCA(cert.CAOptions{}))
		copied := must(a.dir.Issue(cert.NodeOptions{Name: "b"})).Cert
		time.Sleep(meetTime)
		gone := a.invite(Options{Name: "gone"})
		a.admits(gone, newKey(), "")
		must(a.Cancel(gone.ID().String(), true))
		var members []*x509.Certificate
		for _, o := range []Options{{Name: "b", Replace: true}, {Name: "laptop"}, {Name: "w-*"}} {
			members = append(members, a.admits(a.invite(o), newKey(), ""))
		}
		a.stop()
		r.check(os.Remove(a.file("node.state.crl"))) // it may be elsewhere
		if _, err := a.dir.Issue(cert.NodeOptions{Name: "Laptop"}); cert.ReasonOf(err) != cert.Invalid {
			t.Errorf("Issue with the name of an invited member = %v, want a rejection", err)
		}
		for _, old := range members {
			for _, c := range []*x509.Certificate{must(next.RenewFrom(a.dir, cert.Name(old), 0)), must(a.dir.Renew(cert.Name(old), 0))} {
				if keyOf(c) != keyOf(old) || forgetAt(c) != forgetAt(old) {
					t.Errorf("%s is renewed for %x until %v, want its key, and in a fleet its lifetime", cert.Name(old), keyOf(c), c.NotAfter)
				}
			}
		}
		_, errMove := next.RenewFrom(a.dir, "gone", 0)
		_, errRenew := a.dir.Renew("gone", 0)
		for _, err := range []error{errMove, errRenew, a.dir.CheckRevoked(r.ca.Cert, copied)} {
			if cert.ReasonOf(err) != cert.Revoked {
				t.Errorf("error %v, want that the member is revoked", err)
			}
		}
		must(a.dir.Issue(cert.NodeOptions{Name: "gone"}))
		twins := cert.Ledger{}
		for range 2 {
			terms, key := testTerms(Options{Name: "twin"}), newKey()
			twins.Certs = append(twins.Certs, must(r.ca.Certify(ed25519.PublicKey(key[:]), terms.subject("twin", terms.Limits, time.Now()), nil, 0, time.Now())))
		}
		if _, err := a.dir.With(twins).Renew("twin", 0); cert.ReasonOf(err) != cert.Invalid {
			t.Errorf("Renew of a name with two keys = %v, want a rejection", err)
		}
	})
}
