package selfaddr

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"kith/node"
)

func observed(by byte, seen, local string, dialled bool) Observation {
	at, _ := netip.ParseAddrPort(seen)
	return Observation{By: node.ID{by}, Seen: at, Local: netip.MustParseAddr(local), Dialled: dialled, TCP: true}
}

func TestTable_Hosts(t *testing.T) {
	now := time.Unix(1_700_000_000, 0)
	for _, test := range []struct {
		name       string
		sessions   []Observation
		endedSince time.Duration
		want       []string
	}{
		{"no session", nil, 0, nil},
		{"one member that is not a seed: the local address", []Observation{observed(1, "192.0.2.7:51000", "10.0.0.7", true)}, 0, []string{"10.0.0.7:38080"}},
		{"one seed: its view and the local address", []Observation{observed(9, "192.0.2.7:51000", "10.0.0.7", true)}, 0, []string{"192.0.2.7:38080", "10.0.0.7:38080"}},
		{"two dialled members: their view with our port", []Observation{observed(1, "192.0.2.7:51000", "10.0.0.7", true), observed(2, "192.0.2.7:51001", "10.0.0.7", true)}, 0, []string{"192.0.2.7:38080", "10.0.0.7:38080"}},
		{"two members that dialled: the address and port that they used", []Observation{observed(1, "192.0.2.7:4444", "10.0.0.7", false), observed(2, "192.0.2.7:4444", "10.0.0.7", false)}, 0, []string{"192.0.2.7:4444", "10.0.0.7:38080"}},
		{"two sessions with one member count once", []Observation{observed(1, "192.0.2.7:1", "10.0.0.7", true), observed(1, "192.0.2.7:2", "10.0.0.7", true)}, 0, []string{"10.0.0.7:38080"}},
		{"a single member that lies", []Observation{observed(1, "10.0.0.7:1", "10.0.0.7", true), observed(2, "203.0.113.9:9", "10.0.0.7", false), observed(3, "10.0.0.7:1", "10.0.0.7", true)}, 0, []string{"10.0.0.7:38080"}},
		{"a seed that lies, but two others agree", []Observation{observed(9, "203.0.113.9:9", "10.0.0.7", true), observed(2, "192.0.2.7:9", "10.0.0.7", true), observed(3, "192.0.2.7:1", "10.0.0.7", true)}, 0, []string{"192.0.2.7:38080", "10.0.0.7:38080"}},
		{"IPv6 and IPv4, IPv4-mapped addresses as IPv4", []Observation{observed(1, "[2001:db8::7]:1", "2001:db8::7", true), observed(2, "[2001:db8::7]:2", "2001:db8::7", true), observed(3, "[::ffff:192.0.2.7]:1", "10.0.0.7", true), observed(4, "192.0.2.7:1", "10.0.0.7", true)}, 0, []string{"192.0.2.7:38080", "[2001:db8::7]:38080", "10.0.0.7:38080"}},
		{"loopback last", []Observation{observed(1, "127.0.0.1:1", "127.0.0.1", true), observed(2, "127.0.0.1:1", "127.0.0.1", true), observed(3, "192.0.2.7:1", "10.0.0.7", true), observed(4, "192.0.2.7:1", "10.0.0.7", true)}, 0, []string{"192.0.2.7:38080", "10.0.0.7:38080", "127.0.0.1:38080"}},
		{"link-local addresses after others, without a zone", []Observation{observed(1, "[fe80::7]:1", "fe80::7%eth0", true), observed(2, "169.254.0.7:1", "169.254.0.7", true), observed(3, "10.0.0.7:1", "10.0.0.7", true)}, 0, []string{"10.0.0.7:38080", "169.254.0.7:38080", "[fe80::7]:38080"}},
		{"addresses that cannot be dialled", []Observation{observed(1, "0.0.0.0:1", "::", true), observed(2, "0.0.0.0:1", "::", true), observed(3, "224.0.0.1:1", "::", false)}, 0, nil},
		{"expired", []Observation{observed(1, "192.0.2.7:1", "10.0.0.7", true), observed(2, "192.0.2.7:1", "10.0.0.7", true)}, observationTTL + 1, nil},
		{"the member has not sent an address", []Observation{observed(9, "", "10.0.0.7", true)}, 0, []string{"10.0.0.7:38080"}},
	} {
		o := Table{Listening: netip.MustParseAddrPort("[::]:38080"), trusted: map[node.ID]bool{{9}: true}}
		for _, s := range test.sessions {
			id := o.Add(s)
			if test.endedSince > 0 {
				o.End(id, now, false)
			}
		}
		if got := o.Hosts(now.Add(test.endedSince)); !slices.Equal(got, test.want) {
			t.Errorf("%s: hosts = %v, want %v", test.name, got, test.want)
		}
	}
}

// The UDP port that members see is the one that a hole is punched to.
func TestTable_OutsidePorts(t *testing.T) {
	for _, test := range []struct {
		name        string
		ports       []string
		want        []string
		portPerPeer bool
	}{
		{"the router keeps the port", []string{"192.0.2.7:38080", "192.0.2.7:38080"}, []string{"192.0.2.7:38080", "10.0.0.7:38080"}, false},
		{"one port for all peers", []string{"192.0.2.7:50123", "192.0.2.7:50123"}, []string{"192.0.2.7:50123", "10.0.0.7:38080"}, false},
		{"another port for each peer", []string{"192.0.2.7:50123", "192.0.2.7:50124"}, []string{"10.0.0.7:38080"}, true},
		{"a single relay", []string{"192.0.2.7:50123"}, []string{"192.0.2.7:50123", "10.0.0.7:38080"}, false},
	} {
		o := Table{Listening: netip.MustParseAddrPort("0.0.0.0:38080"), trusted: map[node.ID]bool{{0}: true}}
		for i, at := range test.ports {
			o.Add(observed(byte(i), "192.0.2.7:1", "10.0.0.7", true))
			o.SetUDP(node.ID{byte(i)}, netip.MustParseAddrPort(at))
		}
		if got := o.Hosts(time.Now()); !slices.Equal(got, test.want) || o.PortPerPeer() != test.portPerPeer {
			t.Errorf("%s: hosts = %v, port per peer: %v; want %v, %v", test.name, got, o.PortPerPeer(), test.want, test.portPerPeer)
		}
	}
}

func TestTable_Reachable(t *testing.T) {
	quic := func(o Observation) Observation {
		o.TCP = false
		return o
	}
	for _, test := range []struct {
		name     string
		sessions []Observation
		want     bool
	}{
		{"no session", nil, false},
		{"public: has dialled only", []Observation{observed(9, "192.0.2.7:1", "192.0.2.7", true)}, false},
		{"behind a router", []Observation{observed(9, "192.0.2.7:1", "10.0.0.7", true)}, false},
		{"behind a router, dialled by a neighbour", []Observation{observed(9, "192.0.2.7:1", "10.0.0.7", true), observed(1, "10.0.0.7:38080", "10.0.0.7", false)}, false},
		{"behind a router with a punched hole", []Observation{observed(9, "192.0.2.7:1", "10.0.0.7", true), quic(observed(1, "192.0.2.7:38080", "10.0.0.7", false))}, false},
		{"behind a router that forwards the port", []Observation{observed(9, "192.0.2.7:1", "10.0.0.7", true), observed(1, "192.0.2.7:38080", "10.0.0.7", false)}, true},
	} {
		o := Table{Listening: netip.MustParseAddrPort("0.0.0.0:38080"), trusted: map[node.ID]bool{{9}: true}}
		for _, s := range test.sessions {
			o.Add(s)
		}
		if got := o.Reachable(time.Now()); got != test.want {
			t.Errorf("%s: reachable = %v, want %v", test.name, got, test.want)
		}
	}
}

func TestTable_ReachableWithoutRouter(t *testing.T) {
	const here, neighbour, elsewhere = "192.0.2.7", "192.0.2.8", "198.51.100.1"
	session := func(local, remote string) Observation {
		ob := observed(remote[len(remote)-1], local+":1", local, true)
		ob.Remote = netip.MustParseAddr(remote)
		return ob
	}
	for _, test := range []struct {
		name     string
		dialled  []string // the nodes that have connected to here
		sessions []Observation
		want     bool
	}{
		{"dialled by none", nil, []Observation{session(here, elsewhere)}, false},
		{"dialled from elsewhere", []string{elsewhere}, []Observation{session(here, elsewhere)}, true},
		{"dialled from elsewhere, no session was kept", []string{elsewhere}, nil, true},
		{"dialled by a neighbour, all are neighbours", []string{neighbour}, []Observation{session(here, neighbour)}, true},
		{"dialled by a neighbour only, behind a firewall", []string{neighbour}, []Observation{session(here, neighbour), session(here, elsewhere)}, false},
		{"dialled by both", []string{neighbour, elsewhere}, []Observation{session(here, neighbour), session(here, elsewhere)}, true},
		{"moved to another network", []string{elsewhere}, []Observation{session("203.0.113.5", elsewhere)}, false},
		{"dialled over IPv4, sessions over IPv6", []string{elsewhere}, []Observation{session("2001:db8::7", "2001:db8:1::1")}, true},
		{"all on one machine", []string{"127.0.0.1"}, []Observation{session("127.0.0.1", "127.0.1.1")}, true},
	} {
		o := Table{Listening: netip.MustParseAddrPort("0.0.0.0:38080")}
		for i := range maxDialled { // of networks that the node has left
			o.AddDialled(netip.AddrFrom4([4]byte{203, 0, byte(i), 1}), netip.MustParseAddr(elsewhere))
		}
		for _, by := range test.dialled {
			at := here
			if by == "127.0.0.1" {
				at = by
			}
			o.AddDialled(netip.MustParseAddr(at), netip.MustParseAddr(by))
		}
		for _, s := range test.sessions {
			o.Add(s)
		}
		if got := o.Reachable(time.Now()); got != test.want {
			t.Errorf("%s: reachable = %v, want %v", test.name, got, test.want)
		}
	}
}

func TestTable_EvictsAndExpires(t *testing.T) {
	now := time.Unix(1_700_000_000, 0)
	o := Table{Listening: netip.MustParseAddrPort("0.0.0.0:1")}
	session := observed(0, "10.0.0.7:1", "10.0.0.7", true)
	var old SessionID
	for i := range 3 * maxObservations {
		session.By = node.ID{byte(i), byte(i >> 8)}
		old = o.Add(session)
	}
	if len(o.all) != maxObservations {
		t.Errorf("%d observations are kept, want %d", len(o.all), maxObservations)
	}
	o.Add(session) // a newer session with the same member
	o.End(old, now, false)
	for _, ob := range o.all[:maxObservations-2] {
		o.End(ob.Session, now, false)
	}
	if got := o.Hosts(now.Add(observationTTL + 1)); len(got) != 1 || len(o.all) != 2 {
		t.Errorf("hosts = %v from %d observations, want one address from the two open sessions", got, len(o.all))
	}
}

func TestTable_StrangersDoNotCount(t *testing.T) {
	o := Table{Listening: netip.MustParseAddrPort("[::]:1"), trusted: map[node.ID]bool{{9}: true}, OnlyTrusted: true}
	o.Add(observed(9, "192.0.2.7:5", "10.0.0.7", true))
	for i := range 2 * maxObservations {
		stranger := observed(1, "203.0.113.9:9", "10.0.0.7", false)
		stranger.By = node.ID{1, byte(i), byte(i >> 8)}
		o.Add(stranger)
		o.SetUDP(stranger.By, stranger.Seen)
	}
	if got, want := o.Hosts(time.Now()), []string{"192.0.2.7:1", "10.0.0.7:1"}; !slices.Equal(got, want) {
		t.Errorf("hosts = %v, want %v", got, want)
	}
}

// After a move, the seed's view counts, although more members have seen the old address.
func TestTable_Contradict(t *testing.T) {
	o := Table{Listening: netip.MustParseAddrPort("[::]:38080"), trusted: map[node.ID]bool{{9}: true}}
	var sessions []SessionID
	for _, by := range []byte{1, 2, 9} {
		sessions = append(sessions, o.Add(observed(by, "192.0.2.7:1", "10.0.0.7", true)))
	}
	for name, ob := range map[string]Observation{
		"the same address":  observed(9, "192.0.2.7:2", "10.0.0.7", true),
		"another interface": observed(9, "192.0.2.8:1", "10.0.1.7", true),
		"a new member":      observed(3, "192.0.2.8:1", "10.0.0.7", true),
		"no address":        observed(9, "", "10.0.0.7", true),
	} {
		if _, moved := o.Contradict(&ob); moved {
			t.Errorf("%s counts as a move", name)
		}
	}
	ob := observed(9, "192.0.2.8:1", "10.0.0.7", true)
	if left, moved := o.Contradict(&ob); !moved || left.String() != "192.0.2.7" {
		t.Errorf("contradict = %v, %v, want 192.0.2.7, true", left, moved)
	}
	o.Add(ob)
	if got, want := o.Hosts(time.Now()), []string{"192.0.2.8:38080", "10.0.0.7:38080"}; !slices.Equal(got, want) {
		t.Errorf("hosts = %v, want %v", got, want)
	}
	o.Confirm(sessions[0]) // the seed has lied
	o.Confirm(sessions[1])
	if got, want := o.Hosts(time.Now()), []string{"192.0.2.7:38080", "10.0.0.7:38080"}; !slices.Equal(got, want) {
		t.Errorf("hosts = %v after the old sessions have answered, want %v", got, want)
	}
}

func TestTable_ReachableAtAFloatingAddress(t *testing.T) {
	floating, member := netip.MustParseAddr("198.18.0.1"), netip.MustParseAddr("10.1.0.2")
	for _, advertised := range []bool{true, false} {
		o := Table{Listening: netip.MustParseAddrPort("0.0.0.0:38080"), Advertised: advertised}
		dial := func(from string) {
			ob := observed(1, from+":1", from, true)
			ob.Remote = member
			o.Add(ob)
		}
		dial("10.1.0.1")
		o.AddDialled(floating, member)
		if got := o.Reachable(time.Now()); got != advertised {
			t.Errorf("with an advertised address: %t: reachable = %t", advertised, got)
		}
		dial("203.0.113.5")
		if o.Reachable(time.Now()) {
			t.Errorf("with an advertised address: %t: still reachable after a move", advertised)
		}
	}
}
