package traversal

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"kith/node"
)

// After a move, the seed's view counts, although more members have seen the old address.
func TestObservedAddrs_Contradict(t *testing.T) {
	o := observedAddrs{listening: netip.MustParseAddrPort("[::]:38080"), trusted: map[node.ID]bool{{9}: true}}
	var sessions []sessionID
	for _, by := range []byte{1, 2, 9} {
		sessions = append(sessions, o.add(observed(by, "192.0.2.7:1", "10.0.0.7", true)))
	}
	for name, ob := range map[string]observation{
		"the same address":  observed(9, "192.0.2.7:2", "10.0.0.7", true),
		"another interface": observed(9, "192.0.2.8:1", "10.0.1.7", true),
		"a new member":      observed(3, "192.0.2.8:1", "10.0.0.7", true),
		"no address":        observed(9, "", "10.0.0.7", true),
	} {
		if _, moved := o.contradict(&ob); moved {
			t.Errorf("%s counts as a move", name)
		}
	}
	ob := observed(9, "192.0.2.8:1", "10.0.0.7", true)
	if left, moved := o.contradict(&ob); !moved || left.String() != "192.0.2.7" {
		t.Errorf("contradict = %v, %v, want 192.0.2.7, true", left, moved)
	}
	o.add(ob)
	if got, want := o.hosts(time.Now()), []string{"192.0.2.8:38080", "10.0.0.7:38080"}; !slices.Equal(got, want) {
		t.Errorf("hosts = %v, want %v", got, want)
	}
	o.confirm(sessions[0]) // the seed has lied
	o.confirm(sessions[1])
	if got, want := o.hosts(time.Now()), []string{"192.0.2.7:38080", "10.0.0.7:38080"}; !slices.Equal(got, want) {
		t.Errorf("hosts = %v after the old sessions have answered, want %v", got, want)
	}
}
