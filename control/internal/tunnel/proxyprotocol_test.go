package tunnel

import (
	"encoding/hex"
	"net/netip"
	"strings"
	"testing"
)

func TestProxyHeader(t *testing.T) {
	const start, v4 = "0d0a0d0a000d0a515549540a 21 ", "11 000c c0000201 c6336402 dc04 01bb"
	for _, test := range []struct{ client, listener, want string }{
		{"192.0.2.1:56324", "198.51.100.2:443", v4},
		{"[::ffff:192.0.2.1]:56324", "[::ffff:198.51.100.2]:443", v4},
		{"[fe80::1%eth0]:1", "[fe80::2%eth0]:80", "21 0024 fe800000000000000000000000000001 fe800000000000000000000000000002 0001 0050"},
	} {
		got := hex.EncodeToString(proxyHeader(netip.MustParseAddrPort(test.client), netip.MustParseAddrPort(test.listener)))
		if want := strings.ReplaceAll(start+test.want, " ", ""); got != want {
			t.Errorf("proxyHeader(%s, %s) = %s, want %s", test.client, test.listener, got, want)
		}
	}
}
