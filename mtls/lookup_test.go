package mtls

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"kith/internal/dialrace"
)

func TestLookUp(t *testing.T) {
	got, _, err := lookUp(t.Context(), []string{"127.0.0.1:5", "nonsense", "[::1]:7", "10.0.0.1:99999"}, time.Second)
	if len(got) != 2 || got[0].String() != "127.0.0.1:5" || got[1].String() != "[::1]:7" {
		t.Errorf("lookUp() = %v, want the valid addresses in order", got)
	}
	if err == nil || !strings.Contains(err.Error(), "nonsense") || !strings.Contains(err.Error(), `port "99999"`) {
		t.Errorf("lookUp() = %v, want the errors of the others", err)
	}
}

// The error names the addresses above the limit.
func TestLookUp_TooManyAddresses(t *testing.T) {
	var hosts []string
	for i := range dialrace.MaxAddresses + 2 {
		hosts = append(hosts, fmt.Sprintf("10.0.0.%d:1", i))
	}
	got, _, err := lookUp(t.Context(), hosts[:dialrace.MaxAddresses], time.Second)
	if len(got) != dialrace.MaxAddresses || err != nil {
		t.Errorf("lookUp() = %v, %v, want all", got, err)
	}
	got, _, err = lookUp(t.Context(), hosts, time.Second)
	if len(got) != dialrace.MaxAddresses || err == nil || !strings.HasSuffix(err.Error(), "more than 16 addresses; not tried: 10.0.0.16:1, 10.0.0.17:1") {
		t.Errorf("lookUp() = %v, %v, want the last two named", got, err)
	}
}

func addrList(texts ...string) (list []netip.AddrPort) {
	for _, s := range texts {
		list = append(list, netip.MustParseAddrPort(s))
	}
	return list
}

func TestDialOrder(t *testing.T) {
	own := networks{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")}
	for _, tt := range []struct{ in, want []netip.AddrPort }{
		{nil, nil},
		{addrList("192.0.2.1:1"), addrList("192.0.2.1:1")},
		{
			addrList("192.0.2.1:1", "192.0.2.2:1", "127.0.0.1:1", "[2001:db8::1]:1", "192.0.2.3:1", "[::1]:1", "[2001:db8::2]:1"),
			addrList("127.0.0.1:1", "[::1]:1", "192.0.2.1:1", "[2001:db8::1]:1", "192.0.2.2:1", "[2001:db8::2]:1", "192.0.2.3:1"),
		},
		{addrList("[2001:db8::1]:1", "[2001:db8::2]:1", "192.0.2.1:1"), addrList("[2001:db8::1]:1", "192.0.2.1:1", "[2001:db8::2]:1")},
	} {
		if got := dialOrder(tt.in, own); !slices.Equal(got, tt.want) {
			t.Errorf("dialOrder(%v) = %v, want %v", tt.in, got, tt.want)
		}
	}
}

// The zone of a link-local address has no meaning on another machine, so all interfaces are tried.
func TestDialOrder_LinkLocal(t *testing.T) {
	var zones []string
	interfaces, err := net.Interfaces()
	if err != nil {
		t.Fatal(err)
	}
	for _, i := range interfaces {
		addrs, _ := i.Addrs()
		if slices.ContainsFunc(addrs, func(a net.Addr) bool { return strings.HasPrefix(a.String(), "fe80:") }) {
			zones = append(zones, i.Name)
		}
	}
	got := dialOrder(addrList("[fe80::1]:1", "[fe80::2%x]:1", "192.0.2.1:1"), nil)
	if n := len(got) - len(zones); n != 2 {
		t.Fatalf("dialOrder() = %v with link-local addresses on %v", got, zones)
	}
	for i, zone := range zones {
		if want := fmt.Sprintf("[fe80::1%%%s]:1", zone); got[2+i].String() != want {
			t.Errorf("address %d is %v, want %s", 2+i, got[2+i], want)
		}
	}
}
