package pki

import (
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster/internal/invite"
)

// steppedOffice returns a signer for which days pass at no cost.
func (r *listRig) steppedOffice(name string) *office {
	o := r.office(name)
	o.restart(func() { o.stepped = true })
	return o
}

// wantBanned tries an automatic join with an empty disk.
func (o *office) wantBanned(want bool, token invite.Key, name string) {
	o.rig.t.Helper()
	time.Sleep(meetTime)
	_, err := o.Issue(&invite.Request{Invitation: token, Node: newKey(), Name: name, Automatic: true}, time.Now())
	if want && reasonOf(err) != invite.Revoked || !want && err != nil {
		o.rig.t.Errorf("Issue for %s = %v, want banned %v", name, err, want)
	}
}

func TestBans_Names(t *testing.T) {
	withListRig(t, func(r *listRig) {
		a := r.steppedOffice("a")
		leaked := a.invite(Options{Name: "db-*", ChooseNames: true})
		a.admits(leaked, newKey(), "db-0")
		a.admits(leaked, newKey(), "db-1")
		a.revokes("db-0")
		a.wantBanned(true, leaked, "db-0")
		next := a.invite(Options{Name: "db-*", Replace: true})
		must(a.Cancel(leaked.ID().String(), true))
		a.wantBanned(false, next, "db-1")
		a.step()
		time.Sleep(10 * oneDay)
		r.check(a.tidy(time.Now()))
		a.backUp()()
		a.wantBanned(true, next, "db-0")
		a.admits(next, newKey(), "db-0") // as kith join does
		a.wantBanned(false, next, "db-0")
	})
}

// The restored signer learns that a name was taken from its holder, but not who has received it.
func TestBans_AHandoverIsNone(t *testing.T) {
	withListRig(t, func(r *listRig) {
		a := r.steppedOffice("a")
		db := a.invite(Options{Name: "db-*", ChooseNames: true})
		first := a.admits(db, newKey(), "db-0")
		restore := a.backUp()
		a.wantBanned(false, db, "db-0")
		lists := must(cert.DecodeLedger(must(os.ReadFile(a.file("ca.state.crl")))))
		restore()
		r.check(a.Issued.Lists.certs.AddLedger(lists))
		a.wantRevoked(true, first)
		a.wantBanned(false, db, "db-0")
	})
}

func TestBans_DamagedFile(t *testing.T) {
	withListRig(t, func(r *listRig) {
		a := r.steppedOffice("a")
		db := a.invite(Options{Name: "db-*", ChooseNames: true})
		a.restart(func() { r.check(os.WriteFile(a.file("ca.state.revoked"), []byte("1f db-0\n?\n"), 0o600)) })
		a.step()
		_, errIssue := a.ask(db, newKey(), "db-1")
		for _, err := range []error{errIssue, a.Issued.Err()} {
			if err == nil || !strings.Contains(err.Error(), "ca.state.revoked: line 2") {
				t.Errorf("error %v, want the file and the line", err)
			}
		}
		r.check(os.WriteFile(a.file("ca.state.revoked"), []byte("1f db-0\r\n"), 0o600))
		a.wantBanned(true, db, "db-0")
	})
}

func FuzzBans(f *testing.F) {
	f.Add([]byte("1f db-0\n0A\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		first, again := make(bans), make(bans)
		if first.decode(data) != nil {
			return
		}
		if err := again.decode(first.encode()); err != nil || !maps.Equal(first, again) {
			t.Errorf("decoding %q = %v, %v", first.encode(), again, err)
		}
	})
}
