package pki

import (
	"errors"
	"os"
	"slices"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster/internal/invite"
	"kith/internal/access"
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
		"invited without ports": {func(a *office) { a.invite(Options{Name: "bob", Until: oneDay}) }, nil},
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

func TestEnroller_LimitsOutlastTheCA(t *testing.T) {
	withListRig(t, func(r *listRig) {
		a := r.steppedOffice("a")
		narrow, wide := []string{"db:80"}, []string{"db:80", "db:81"}
		invited := make(map[string]bool)
		invite := func(name string, only []string) invite.Key {
			time.Sleep(time.Minute)
			defer func() { invited[name] = true }()
			return a.invite(Options{Name: name, Only: only, Replace: invited[name]})
		}
		invite("unused", narrow)
		for _, name := range []string{"joined", "widened", "cancelled"} {
			a.admits(invite(name, narrow), newKey(), "")
		}
		a.admits(invite("widened", wide), newKey(), "")
		must(a.Cancel(invite("cancelled", wide).ID().String(), false))
		a.admits(invite("narrowed", wide), newKey(), "")
		invite("narrowed", narrow)
		a.stop()

		r.ca = must(cert.CreateCA(cert.CAOptions{}))
		b := r.steppedOffice("b")
		r.check(appendTo(b.Issued.Source, must(os.ReadFile(a.Issued.Source))))
		b.invite(Options{Name: "other"})
		time.Sleep(keptInvitations + oneDay)
		r.check(b.tidy(time.Now()))
		for name, want := range map[string][]string{
			"unused": narrow, "joined": narrow, "widened": wide, "cancelled": narrow, "narrowed": narrow,
		} {
			if got := b.about(b.invite(Options{Name: name, Replace: true})).Limits.Only; !slices.Equal(got, want) {
				t.Errorf("the replacement of %s has the ports %q, want %q", name, got, want)
			}
		}
		if _, err := b.Create(Options{Name: "join", Replace: true}, [32]byte(newKey())); !errors.Is(err, ErrInvalidInvitation) {
			t.Errorf("the replacement of a part of a name = %v, want ErrInvalidInvitation", err)
		}
	})
}

// Version 0.8.0 has stored the terms of a guest without a role.
func TestEnroller_AnEarlierInvitationKeepsItsRole(t *testing.T) {
	withListRig(t, func(r *listRig) {
		a := r.steppedOffice("a")
		key := invite.Key(newKey())
		terms := newTerms(Options{Name: "bob"}, key, a.Issued.Lists.certs.Current(), time.Now())
		terms.Limits = access.ParseLimits([]string{"kith:only=db:80"})
		r.check(a.change(func(ca *cert.CA) error { return a.publish(ca, &terms, "") }))
		a.admits(key, newKey(), "")
		a.admits(a.invite(Options{Name: "ann", Only: []string{"db:80"}}), newKey(), "")
		if got := a.FullGuests(time.Now()); !slices.Equal(got, []string{"bob"}) {
			t.Errorf("FullGuests = %q, want bob", got)
		}
	})
}
