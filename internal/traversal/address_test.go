package traversal

import (
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"kith/node"
)

func observed(by byte, seen, local string, dialled bool) observation {
	at, _ := netip.ParseAddrPort(seen)
	return observation{by: node.ID{by}, seen: at, local: netip.MustParseAddr(local), dialled: dialled, tcp: true}
}

func TestObservedAddrs_Hosts(t *testing.T) {
	now := time.Unix(1_700_000_000, 0)
	for _, test := range []struct {
		name       string
		sessions   []observation
		endedSince time.Duration
		want       []string
	}{
		{"no session", nil, 0, nil},
		{"one member that is not a seed: the local address", []observation{observed(1, "192.0.2.7:51000", "10.0.0.7", true)}, 0, []string{"10.0.0.7:38080"}},
		{"one seed: its view and the local address", []observation{observed(9, "192.0.2.7:51000", "10.0.0.7", true)}, 0, []string{"192.0.2.7:38080", "10.0.0.7:38080"}},
		{"two dialled members: their view with our port", []observation{observed(1, "192.0.2.7:51000", "10.0.0.7", true), observed(2, "192.0.2.7:51001", "10.0.0.7", true)}, 0, []string{"192.0.2.7:38080", "10.0.0.7:38080"}},
		{"two members that dialled: the address and port that they used", []observation{observed(1, "192.0.2.7:4444", "10.0.0.7", false), observed(2, "192.0.2.7:4444", "10.0.0.7", false)}, 0, []string{"192.0.2.7:4444", "10.0.0.7:38080"}},
		{"two sessions with one member count once", []observation{observed(1, "192.0.2.7:1", "10.0.0.7", true), observed(1, "192.0.2.7:2", "10.0.0.7", true)}, 0, []string{"10.0.0.7:38080"}},
		{"a single member that lies", []observation{observed(1, "10.0.0.7:1", "10.0.0.7", true), observed(2, "203.0.113.9:9", "10.0.0.7", false), observed(3, "10.0.0.7:1", "10.0.0.7", true)}, 0, []string{"10.0.0.7:38080"}},
		{"a seed that lies, but two others agree", []observation{observed(9, "203.0.113.9:9", "10.0.0.7", true), observed(2, "192.0.2.7:9", "10.0.0.7", true), observed(3, "192.0.2.7:1", "10.0.0.7", true)}, 0, []string{"192.0.2.7:38080", "10.0.0.7:38080"}},
		{"IPv6 and IPv4, IPv4-mapped addresses as IPv4", []observation{observed(1, "[2001:db8::7]:1", "2001:db8::7", true), observed(2, "[2001:db8::7]:2", "2001:db8::7", true), observed(3, "[::ffff:192.0.2.7]:1", "10.0.0.7", true), observed(4, "192.0.2.7:1", "10.0.0.7", true)}, 0, []string{"192.0.2.7:38080", "[2001:db8::7]:38080", "10.0.0.7:38080"}},
		{"loopback last", []observation{observed(1, "127.0.0.1:1", "127.0.0.1", true), observed(2, "127.0.0.1:1", "127.0.0.1", true), observed(3, "192.0.2.7:1", "10.0.0.7", true), observed(4, "192.0.2.7:1", "10.0.0.7", true)}, 0, []string{"192.0.2.7:38080", "10.0.0.7:38080", "127.0.0.1:38080"}},
		{"link-local addresses after others, without a zone", []observation{observed(1, "[fe80::7]:1", "fe80::7%eth0", true), observed(2, "169.254.0.7:1", "169.254.0.7", true), observed(3, "10.0.0.7:1", "10.0.0.7", true)}, 0, []string{"10.0.0.7:38080", "169.254.0.7:38080", "[fe80::7]:38080"}},
		{"addresses that cannot be dialled", []observation{observed(1, "0.0.0.0:1", "::", true), observed(2, "0.0.0.0:1", "::", true), observed(3, "224.0.0.1:1", "::", false)}, 0, nil},
		{"expired", []observation{observed(1, "192.0.2.7:1", "10.0.0.7", true), observed(2, "192.0.2.7:1", "10.0.0.7", true)}, observationTTL + 1, nil},
		{"the member has not sent an address", []observation{observed(9, "", "10.0.0.7", true)}, 0, []string{"10.0.0.7:38080"}},
	} {
		o := observedAddrs{listening: netip.MustParseAddrPort("[::]:38080"), trusted: map[node.ID]bool{{9}: true}}
		for _, s := range test.sessions {
			id := o.add(s)
			if test.endedSince > 0 {
				o.end(id, now, false)
			}
		}
		if got := o.hosts(now.Add(test.endedSince)); !slices.Equal(got, test.want) {
			t.Errorf("%s: hosts = %v, want %v", test.name, got, test.want)
		}
	}
}

// The UDP port that members see is the one that a hole is punched to.
func TestObservedAddrs_OutsidePorts(t *testing.T) {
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
		o := observedAddrs{listening: netip.MustParseAddrPort("0.0.0.0:38080"), trusted: map[node.ID]bool{{0}: true}}
		for i, at := range test.ports {
			o.add(observed(byte(i), "192.0.2.7:1", "10.0.0.7", true))
			o.setUDP(node.ID{byte(i)}, netip.MustParseAddrPort(at))
		}
		if got := o.hosts(time.Now()); !slices.Equal(got, test.want) || o.portPerPeer() != test.portPerPeer {
			t.Errorf("%s: hosts = %v, port per peer: %v; want %v, %v", test.name, got, o.portPerPeer(), test.want, test.portPerPeer)
		}
	}
}

func TestObservedAddrs_Reachable(t *testing.T) {
	quic := func(o observation) observation {
		o.tcp = false
		return o
	}
	for _, test := range []struct {
		name     string
		sessions []observation
		want     bool
	}{
		{"no session", nil, false},
		{"public: has dialled only", []observation{observed(9, "192.0.2.7:1", "192.0.2.7", true)}, false},
		{"behind a router", []observation{observed(9, "192.0.2.7:1", "10.0.0.7", true)}, false},
		{"behind a router, dialled by a neighbour", []observation{observed(9, "192.0.2.7:1", "10.0.0.7", true), observed(1, "10.0.0.7:38080", "10.0.0.7", false)}, false},
		{"behind a router with a punched hole", []observation{observed(9, "192.0.2.7:1", "10.0.0.7", true), quic(observed(1, "192.0.2.7:38080", "10.0.0.7", false))}, false},
		{"behind a router that forwards the port", []observation{observed(9, "192.0.2.7:1", "10.0.0.7", true), observed(1, "192.0.2.7:38080", "10.0.0.7", false)}, true},
	} {
		o := observedAddrs{listening: netip.MustParseAddrPort("0.0.0.0:38080"), trusted: map[node.ID]bool{{9}: true}}
		for _, s := range test.sessions {
			o.add(s)
		}
		if got := o.reachable(time.Now()); got != test.want {
			t.Errorf("%s: reachable = %v, want %v", test.name, got, test.want)
		}
	}
}

func TestObservedAddrs_ReachableWithoutRouter(t *testing.T) {
	const here, neighbour, elsewhere = "192.0.2.7", "192.0.2.8", "198.51.100.1"
	session := func(local, remote string) observation {
		ob := observed(remote[len(remote)-1], local+":1", local, true)
		ob.remote = netip.MustParseAddr(remote)
		return ob
	}
	for _, test := range []struct {
		name     string
		dialled  []string // the nodes that have connected to here
		sessions []observation
		want     bool
	}{
		{"dialled by none", nil, []observation{session(here, elsewhere)}, false},
		{"dialled from elsewhere", []string{elsewhere}, []observation{session(here, elsewhere)}, true},
		{"dialled from elsewhere, no session was kept", []string{elsewhere}, nil, true},
		{"dialled by a neighbour, all are neighbours", []string{neighbour}, []observation{session(here, neighbour)}, true},
		{"dialled by a neighbour only, behind a firewall", []string{neighbour}, []observation{session(here, neighbour), session(here, elsewhere)}, false},
		{"dialled by both", []string{neighbour, elsewhere}, []observation{session(here, neighbour), session(here, elsewhere)}, true},
		{"moved to another network", []string{elsewhere}, []observation{session("203.0.113.5", elsewhere)}, false},
		{"dialled over IPv4, sessions over IPv6", []string{elsewhere}, []observation{session("2001:db8::7", "2001:db8:1::1")}, true},
		{"all on one machine", []string{"127.0.0.1"}, []observation{session("127.0.0.1", "127.0.1.1")}, true},
	} {
		o := observedAddrs{listening: netip.MustParseAddrPort("0.0.0.0:38080")}
		for i := range maxDialled { // of networks that the node has left
			o.addDialled(netip.AddrFrom4([4]byte{203, 0, byte(i), 1}), netip.MustParseAddr(elsewhere))
		}
		for _, by := range test.dialled {
			at := here
			if by == "127.0.0.1" {
				at = by
			}
			o.addDialled(netip.MustParseAddr(at), netip.MustParseAddr(by))
		}
		for _, s := range test.sessions {
			o.add(s)
		}
		if got := o.reachable(time.Now()); got != test.want {
			t.Errorf("%s: reachable = %v, want %v", test.name, got, test.want)
		}
	}
}

func TestObservedAddrs_EvictsAndExpires(t *testing.T) {
	now := time.Unix(1_700_000_000, 0)
	o := observedAddrs{listening: netip.MustParseAddrPort("0.0.0.0:1")}
	session := observed(0, "10.0.0.7:1", "10.0.0.7", true)
	var old sessionID
	for i := range 3 * maxObservations {
		session.by = node.ID{byte(i), byte(i >> 8)}
		old = o.add(session)
	}
	if len(o.all) != maxObservations {
		t.Errorf("%d observations are kept, want %d", len(o.all), maxObservations)
	}
	o.add(session) // a newer session with the same member
	o.end(old, now, false)
	for _, ob := range o.all[:maxObservations-2] {
		o.end(ob.session, now, false)
	}
	if got := o.hosts(now.Add(observationTTL + 1)); len(got) != 1 || len(o.all) != 2 {
		t.Errorf("hosts = %v from %d observations, want one address from the two open sessions", got, len(o.all))
	}
}

func TestListenerAddr(t *testing.T) {
	for text, want := range map[string]string{"10.0.0.7:38080": "10.0.0.7:38080", "0.0.0.0:38080": "0.0.0.0:38080", "[::]:38080": "[::]:38080", "[2001:db8::7]:1": "[2001:db8::7]:1"} {
		if got, ok := ListenerAddr(net.TCPAddrFromAddrPort(netip.MustParseAddrPort(text))); !ok || got.String() != want {
			t.Errorf("ListenerAddr(%s) = %v, %v", text, got, ok)
		}
	}
	if got, ok := ListenerAddr(nil); ok {
		t.Errorf("ListenerAddr(nil) = %v", got)
	}
}
