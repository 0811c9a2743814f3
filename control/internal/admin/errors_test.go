package admin

import (
	"testing"

	"kith/gossip"
	"kith/internal/operr"
	"kith/p2p"
	"kith/port"
)

func TestSentinelOf(t *testing.T) {
	for code, want := range map[string]error{
		"ENOMEMBER": gossip.ErrUnknown, "ECONNREFUSED": p2p.DiscRefused, "EINVAL": operr.ErrInvalid,
		"ENOPORT": port.ErrNoPort, "EMODE": port.ErrWrongMode, "ENOTALLOWED": port.ErrNotAllowed,
		"EADDRINUSE": port.ErrInUse, "EMSGSIZE": port.ErrTooLarge, "EBUSY": port.ErrBusy,
		"ESHUTDOWN": port.ErrDraining, "ESTALE": port.ErrStale,
		"EHANDLER": nil, "EGAP": nil, "EUNCONFIRMED": nil, "EHOSTUNREACH": nil, "ETIMEDOUT": nil,
		"ECLOSED": nil, "EFAILED": nil, "": nil,
	} {
		if got := sentinelOf(code); got != want {
			t.Errorf("sentinelOf(%q) = %v, want %v", code, got, want)
		}
	}
}
