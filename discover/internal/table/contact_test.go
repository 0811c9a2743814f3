package table

import (
	"net/netip"
	"slices"
	"testing"

	"kith/crypto"
	"kith/node"
)

func recorded(t *testing.T, at string, entries map[string]any) Contact {
	t.Helper()
	key, err := crypto.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	r := new(node.Record)
	for k, v := range entries {
		if err := r.Set(k, v); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.Sign(key); err != nil {
		t.Fatal(err)
	}
	c := Contact{ID: node.V4ID(key.Public()), Key: key.Public(), Addr: netip.MustParseAddrPort(at), TCP: 25}
	c.Learn(r)
	return c
}

// Dialling must not lead to hosts in our own network or to a port that another node has invented.
func TestContactNode_Addresses(t *testing.T) {
	for _, c := range []struct {
		name, at string
		record   map[string]any
		want     []string
	}{
		{
			"elsewhere too", "93.184.216.34:30303",
			map[string]any{"ip6": netip.MustParseAddr("2606:2800:220::1"), "tcp6": uint16(30303), "udp6": uint16(30303)},
			[]string{"93.184.216.34:25", "[2606:2800:220::1]:30303"},
		},
		{"on loopback", "93.184.216.34:30303", map[string]any{"ip": netip.MustParseAddr("127.0.0.1"), "tcp": uint16(6379)}, []string{"93.184.216.34:6379"}},
		{"on loopback of IPv6", "93.184.216.34:30303", map[string]any{"ip6": netip.IPv6Loopback(), "tcp6": uint16(6379)}, []string{"93.184.216.34:25"}},
		{"at home", "[2606:2800:220::1]:30303", map[string]any{"ip": netip.MustParseAddr("192.168.1.1"), "tcp": uint16(8080)}, []string{"[2606:2800:220::1]:25"}},
		{"for mail", "[2606:2800:220::1]:30303", map[string]any{"ip": netip.MustParseAddr("93.184.216.34"), "tcp": uint16(25)}, []string{"[2606:2800:220::1]:25"}},
		{"not over TCP", "93.184.216.34:30303", map[string]any{"ip": netip.MustParseAddr("93.184.216.34"), "udp": uint16(30303)}, []string{"93.184.216.34:0"}},
		{"nearby", "192.168.1.7:30303", map[string]any{"ip6": netip.MustParseAddr("fd00::1"), "tcp6": uint16(30303)}, []string{"192.168.1.7:25", "[fd00::1]:30303"}},
	} {
		n := recorded(t, c.at, c.record)
		if got := n.Node().Hosts; !slices.Equal(got, c.want) {
			t.Errorf("%s: Hosts = %v, want %v", c.name, got, c.want)
		}
	}
}

func TestPlausible(t *testing.T) {
	const far, lan, here, far6 = "8.8.8.8", "192.168.1.7", "127.0.0.1", "2606:2800::1"
	for _, c := range []struct {
		by, addr string
		want     bool
	}{
		{far, "93.184.216.34:30303", true},
		{"198.18.0.1", "198.19.0.2:30303", true},
		{far, "198.19.0.2:30303", false},
		{far, "[2606:2800:220::1]:30303", true},
		{far6, "93.184.216.34:30303", true},
		{far, "93.184.216.34:0", false},
		{far, "93.184.216.34:53", false},
		{far, "93.184.216.34:1024", false},
		{far, "93.184.216.34:1025", true},
		{far, "0.0.0.0:30303", false},
		{far, "0.1.2.3:30303", false},
		{far, "[::]:30303", false},
		{far, "224.0.0.1:30303", false},
		{far, "[ff02::1]:30303", false},
		{far, "255.255.255.255:30303", false},
		{far, "203.0.113.7:30303", false},
		{far, "[2001:db8::1]:30303", false},
		{far, "[::ffff:93.184.216.34]:30303", false},
		{far, "127.0.0.1:30303", false},
		{far, "[::1]:30303", false},
		{far, "10.0.0.7:30303", false},
		{far, "192.168.1.8:30303", false},
		{far, "169.254.1.1:30303", false},
		{far, "[fe80::1]:30303", false},
		{far, "[fd00::1]:30303", false},
		{far, "100.64.0.1:30303", false}, // carrier-grade NAT
		{far, "[64:ff9b::10.0.0.7]:30303", false},
		{lan, "100.64.0.1:30303", true},
		{lan, "10.0.0.7:30303", true},
		{lan, "[fd00::1]:30303", true},
		{lan, "93.184.216.34:30303", true},
		{lan, "127.0.0.1:30303", false},
		{here, "127.0.0.1:30303", true},
		{here, "10.0.0.7:30303", true},
		{here, "93.184.216.34:30303", true},
	} {
		if got := Plausible(netip.MustParseAddr(c.by), netip.MustParseAddrPort(c.addr)); got != c.want {
			t.Errorf("Plausible(%s, %s) = %v, want %v", c.by, c.addr, got, c.want)
		}
	}
	if Plausible(netip.MustParseAddr(far), netip.AddrPort{}) {
		t.Error("Plausible with the zero AddrPort = true")
	}
}
