package enroll

import (
	"testing"

	"kith/cluster/internal/invite"
)

func TestDecide_Guarantees(t *testing.T) {
	for stored := range ReplacedCA + 1 {
		for token := range Foreign + 1 {
			for _, explicit := range []bool{false, true} {
				got := Decide(stored, token, explicit)
				usesToken := got == Join || got == Replace
				for rule, holds := range map[string]bool{
					"only a usable token is used":            !usesToken || token == Usable,
					"a foreign token is an error":            token != Foreign || got == Refuse,
					"a valid identity stays":                 stored != Valid || !usesToken,
					"a key is not reused for a new identity": got != Join || stored == None,
					"a revoked machine needs a person":       stored != Revoked || explicit || !usesToken,
					"an expiry does not hide a revocation":   stored != Expired || !usesToken,
					"a usable token helps":                   token != Usable || usesToken || got == Renew || stored == Valid || stored == Revoked && !explicit,
				} {
					if !holds {
						t.Errorf("Decide(%d, %d, %v) = %d, but %s", stored, token, explicit, got, rule)
					}
				}
			}
		}
	}
}

func TestStored_After(t *testing.T) {
	for _, c := range []struct {
		from   Stored
		answer invite.Reason
		want   Stored
	}{
		{Expired, invite.NotRenewed, Lapsed},
		{Expired, invite.Revoked, Revoked},
		{Expired, invite.Clock, Expired},
		{Valid, invite.NotRenewed, Valid},
		{Valid, NewCA, ReplacedCA},
		{Superseded, Accepted, Superseded},
		{Superseded, invite.Revoked, Revoked},
		{Revoked, NewCA, Revoked},
		{Revoked, invite.NotRenewed, Revoked},
		{Revoked, Accepted, Valid},
	} {
		if got := c.from.After(c.answer); got != c.want {
			t.Errorf("Stored(%d).After(%s) = %d, want %d", c.from, c.answer, got, c.want)
		}
	}
}
