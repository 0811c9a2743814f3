package traversal

import (
	"crypto/sha256"
	"slices"
	"testing"
	"time"

	"kith/node"
)

func TestSortRelays(t *testing.T) {
	near, alsoNear, unknown, far := node.ID{1}, node.ID{2}, node.ID{3}, node.ID{4}
	rtt := map[node.ID]time.Duration{near: 15 * time.Millisecond, alsoNear: 24 * time.Millisecond, far: 26 * time.Millisecond}
	first := make(map[node.ID]int)
	const users = 3000
	for i := range users {
		user := node.ID(sha256.Sum256([]byte{byte(i), byte(i >> 8)}))
		relays := []node.ID{far, near, unknown, alsoNear}
		sortRelays(user, relays, rtt, nil)
		if relays[3] != far {
			t.Fatalf("order for %s = %v, want the far relay last", user.Short(), relays)
		}
		first[relays[0]]++
	}
	for _, relay := range []node.ID{near, alsoNear, unknown} {
		if n := first[relay]; n < users/4 || n > users/2 {
			t.Errorf("%d of %d nodes prefer relay %d, want about a third", n, users, relay[0])
		}
	}
	relays := []node.ID{far, near, unknown, alsoNear}
	sortRelays(node.ID{}, relays, rtt, map[node.ID]int{near: 2, unknown: 1, alsoNear: 3})
	if want := []node.ID{unknown, near, alsoNear, far}; !slices.Equal(relays, want) {
		t.Errorf("order with users = %v, want %v", relays, want)
	}
}
