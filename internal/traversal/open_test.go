package traversal

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"kith/node"
)

func TestObservedAddrs_StrangersDoNotCount(t *testing.T) {
	o := observedAddrs{listening: netip.MustParseAddrPort("[::]:1"), trusted: map[node.ID]bool{{9}: true}, onlyTrusted: true}
	o.add(observed(9, "192.0.2.7:5", "10.0.0.7", true))
	for i := range 2 * maxObservations {
		stranger := observed(1, "203.0.113.9:9", "10.0.0.7", false)
		stranger.by = node.ID{1, byte(i), byte(i >> 8)}
		o.add(stranger)
		o.setUDP(stranger.by, stranger.seen)
	}
	if got, want := o.hosts(time.Now()), []string{"192.0.2.7:1", "10.0.0.7:1"}; !slices.Equal(got, want) {
		t.Errorf("hosts = %v, want %v", got, want)
	}
}
