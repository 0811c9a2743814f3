package pki

import (
	"slices"
	"testing"
	"time"
)

func TestEnroller_AReplacementKeepsTheLimitsOfAnUnusedInvitation(t *testing.T) {
	only := []string{"db:80"}
	cancel := func(a *office, o Options) { must(a.Cancel(a.invite(o).ID().String(), false)) }
	retire := func(a *office, want int) {
		time.Sleep(keptInvitations + oneDay)
		a.rig.check(a.tidy(time.Now()))
		a.switchOff(tidyInterval)
		if got := len(must(a.List())); got != want {
			a.rig.t.Errorf("%d invitations are kept, want %d", got, want)
		}
	}
	for name, c := range map[string]struct {
		then func(*office)
		want []string
	}{
		"long expired":            {func(a *office) { retire(a, 1) }, only},
		"repeated and cancelled":  {func(a *office) { cancel(a, Options{Name: "bob", Replace: true}); retire(a, 1) }, only},
		"cancelled without limit": {func(a *office) { cancel(a, Options{Name: "bob"}) }, only},
		"cancelled with a date":   {func(a *office) { cancel(a, Options{Name: "bob", Until: oneDay}) }, only},
		"cancelled much later": {func(a *office) {
			full := a.invite(Options{Name: "bob", Expires: 60 * oneDay})
			retire(a, 2)
			must(a.Cancel(full.ID().String(), false))
		}, only},
		"invited as a full member": {func(a *office) { a.invite(Options{Name: "bob"}) }, nil},
		"joined as a full member": {func(a *office) {
			a.admits(a.invite(Options{Name: "bob"}), newKey(), "")
			retire(a, 1)
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			withListRig(t, func(r *listRig) {
				a := r.steppedOffice("a")
				a.invite(Options{Name: "bob", Only: only})
				time.Sleep(time.Minute)
				c.then(a)
				if got := a.about(a.invite(Options{Name: "bob", Replace: true})).Limits.Only; !slices.Equal(got, c.want) {
					r.t.Errorf("the replacement has the ports %q, want %q", got, c.want)
				}
			})
		})
	}
}
