package quota

import (
	"net/netip"
	"testing"
	"time"
)

func TestAddress(t *testing.T) {
	for ip, want := range map[string]string{
		"192.0.2.1": "192.0.2.1/32", "::ffff:192.0.2.1": "192.0.2.1/32",
		"2001:db8:0:1:2::3": "2001:db8:0:1::/64", "fe80::1%eth0": "fe80::/64",
	} {
		if got := Address(netip.MustParseAddr(ip)).String(); got != want {
			t.Errorf("Address(%s) = %s, want %s", ip, got, want)
		}
	}
	if got := Address(netip.Addr{}); got != (netip.Prefix{}) {
		t.Errorf("Address of no address = %v, want zero", got)
	}
}

func TestBucket_SavesAtMostItsSize(t *testing.T) {
	const size = 2 * time.Second
	var b Bucket
	start := time.Unix(1_700_000_000, 0)
	for _, now := range []time.Time{start, start.Add(time.Hour)} {
		for i, want := range []time.Duration{0, 0, time.Second, 2 * time.Second} {
			b.Take(time.Second, size, now)
			if got := b.Debt(now); got != want {
				t.Errorf("Debt after %d calls of Take = %v, want %v", i+1, got, want)
			}
		}
		if got := b.FullAt(size).Sub(now); got != 4*time.Second {
			t.Errorf("the bucket is full after %v, want 4s", got)
		}
	}
}
