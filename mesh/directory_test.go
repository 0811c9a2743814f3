package mesh

import (
	"net/netip"
	"testing"
	"time"
)

func TestMayDial(t *testing.T) {
	own := []string{"203.0.113.1:30303", "192.168.1.2:30303"}
	networks := []netip.Prefix{netip.MustParsePrefix("10.1.0.2/16"), netip.MustParsePrefix("127.0.0.1/8"), netip.MustParsePrefix("169.254.0.2/16")}
	for host, want := range map[string]bool{
		"192.0.2.1:1": true, "[2001:db8::1]:1": true, "192.168.1.9:1": true, "10.1.9.9:1": true,
		"192.0.2.1:0": false, "192.168.2.9:1": false, "10.2.0.1:1": false, "100.64.0.1:1": false, "[fd00::1]:1": false,
		"127.0.0.1:1": false, "[::1]:1": false, "169.254.0.9:1": false, "0.0.0.0:1": false, "224.0.0.1:1": false, "255.255.255.255:1": false,
	} {
		if got := mayDial(netip.MustParseAddrPort(host), own, networks); got != want {
			t.Errorf("mayDial(%s) = %v, want %v", host, got, want)
		}
	}
}

func TestPace(t *testing.T) {
	p := pace{burst: 2, interval: time.Second}
	for _, now := range []time.Time{time.Unix(100, 0), time.Unix(200, 0)} {
		for i, want := range []time.Duration{0, 0, time.Second, 2 * time.Second} {
			if got := p.take(now); got != want {
				t.Errorf("take %d = %v, want %v", i, got, want)
			}
		}
	}
}
