package pki

import (
	"os"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster/internal/invite"
)

func TestEnroller_ForgetsInvitations(t *testing.T) {
	withListRig(t, func(r *listRig) {
		a := r.steppedOffice("a")
		cancelled := a.invite(Options{Name: "w-*", Expires: Never})
		withMember := a.invite(Options{Name: "w-*", Replace: true, Expires: oneDay, Lifetime: 90 * oneDay})
		latest := a.invite(Options{Name: "w-*", Replace: true, Expires: oneDay})
		used, unused := a.invite(Options{Name: "used"}), a.invite(Options{Name: "unused"})
		a.admits(withMember, newKey(), "")
		a.admits(used, newKey(), "")
		restore := a.backUp()
		atOtherSigner := must(cert.DecodeCerts(must(os.ReadFile(a.file("issued.pem")))))
		must(a.Cancel(cancelled.ID().String(), false))
		keeps := func(after time.Duration, want int) {
			t.Helper()
			time.Sleep(after)
			r.check(a.tidy(time.Now()))
			for _, c := range atOtherSigner {
				a.Issued.Add(c)
			}
			if listed, stored := len(must(a.List())), len(must(a.journalsOf())); listed != want || stored != want {
				t.Errorf("%d invitations are listed and %d stored, want %d", listed, stored, want)
			}
		}
		keeps(29*oneDay, 5)
		a.switchOff(3 * oneDay)
		keeps(0, 5) // it has not met the members
		keeps(tidyInterval, 3)
		for token, want := range map[invite.Key]invite.Reason{
			cancelled: invite.Unknown, unused: invite.Unknown, withMember: invite.Expired, latest: invite.Expired, used: invite.Used,
		} {
			a.refuses(token, newKey(), "", want)
		}
		atMembers := must(cert.DecodeLedger(a.Issued.Lists.certs.Current().Trust.EncodeLedger()))
		restore()
		r.check(a.Issued.Lists.certs.AddLedger(atMembers))
		a.refuses(cancelled, newKey(), "", invite.Cancelled)
		keeps(tidyInterval, 3)
	})
}
