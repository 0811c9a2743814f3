//go:build !nosecp256k1

package whole

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"kith/internal/netsim"
	"kith/internal/seeded"
	"kith/internal/tier"
)

// addSite adds n members, of which all but the first join through the first, so that they need not contact the gate.
func (l *layout) addSite(site *netsim.Site, n int, gate *layoutMember) []*layoutMember {
	all := []*layoutMember{l.add(site, 0, gate)}
	for len(all) < n {
		all = append(all, l.add(site, 0, all[0]))
	}
	return all
}

func TestReach_ServersBehindGate(t *testing.T) {
	tier.Integration(t)
	withLayout(t, seeded.Scenario(t, 1), func(l *layout) {
		cloud := &netsim.Site{Families: netsim.OnlyIPv4, Isolated: true}
		gate := l.addGate(cloud, netsim.OnlyIPv4)
		servers := l.addSite(cloud, 24, gate)
		laptop := l.add(&netsim.Site{Families: netsim.OnlyIPv4, NAT: netsim.PortRestricted}, 0, gate)
		l.start()
		time.Sleep(2 * time.Second)
		if seen, _ := gate.node.Member(laptop.id()); len(seen.Reach.Relays) != 1 {
			l.t.Errorf("the laptop has the relays %v, want the gate", seen.Reach.Relays)
		}
		time.Sleep(10 * time.Second)
		if !slices.ContainsFunc(servers, func(s *layoutMember) bool { return gate.server.Peer(s.id()) == nil }) {
			l.t.Fatal("the gate has a session with every server")
		}
		for _, s := range servers {
			l.wantReply(laptop, s)
		}
	})
}

// The gate cannot dial these servers, although members of other subnets can.
func TestReach_SubnetsNameDistantGate(t *testing.T) {
	withLayout(t, seeded.Scenario(t, 1), func(l *layout) {
		gate := l.addGate(nil, netsim.OnlyIPv4)
		servers := l.addSite(&netsim.Site{Families: netsim.OnlyIPv4, Subnets: 3, NAT: netsim.NoUDP}, 4, gate)
		l.start()
		time.Sleep(5 * time.Second)
		for _, s := range servers {
			if seen, _ := gate.node.Member(s.id()); !slices.Contains(seen.Reach.Relays, gate.id()) {
				l.t.Errorf("%s does not name the gate", s.name)
			}
		}
	})
}

// Some of these servers exchange no heartbeats with the gate, so their sessions with it are idle.
func TestReach_GateKeepsIdleClients(t *testing.T) {
	tier.Integration(t)
	withLayout(t, seeded.Scenario(t, 1), func(l *layout) {
		gate := l.addGate(nil, netsim.OnlyIPv4)
		servers := l.addSite(&netsim.Site{Families: netsim.OnlyIPv4, Subnets: 3, NAT: netsim.NoUDP}, 16, gate)
		l.start()
		time.Sleep(15 * time.Second)
		for _, s := range servers {
			if p := gate.server.Peer(s.id()); p == nil || time.Since(p.Since()) < 10*time.Second {
				l.t.Errorf("the gate has not kept its session with %s", s.name)
			}
		}
	})
}

func TestReach_OtherFamily(t *testing.T) {
	for _, open := range []bool{false, true} {
		for _, nat := range []netsim.NATKind{netsim.PortRestricted, netsim.NoUDP} {
			t.Run(fmt.Sprintf("open=%v/UDP=%v", open, nat != netsim.NoUDP), func(t *testing.T) {
				withLayout(t, seeded.Scenario(t, 1), func(l *layout) {
					l.open = open
					l.testOtherFamily(nat)
				})
			})
		}
	}
}

// Ann's home has two nodes, so its router changes the port of one.
func (l *layout) testOtherFamily(nat netsim.NATKind) {
	gate := l.addGate(nil, netsim.DualStack)
	home := &netsim.Site{Families: netsim.DualStack, NAT: nat}
	anns := []*layoutMember{l.add(home, 0, gate), l.add(home, 0, gate)}
	bob := l.add(&netsim.Site{Families: netsim.OnlyIPv4, Range: 1, NAT: netsim.PortRestricted}, 0, gate)
	l.start()
	time.Sleep(10 * time.Second)
	for _, ann := range anns {
		l.wantReply(bob, ann)
		time.Sleep(3 * time.Second)
		if direct := bob.server.Peer(ann.id()).Stats().Carrier == "quic"; direct != (nat != netsim.NoUDP) {
			l.t.Errorf("the session with %s is direct: %v", ann.name, direct)
		}
		if p := gate.server.Peer(ann.id()); !p.RemoteAddr().Addr().Is6() || time.Since(p.Since()) < 12*time.Second {
			l.t.Errorf("the relay has had its session with %v since %v, want the first one over IPv6", p.RemoteAddr(), p.Since())
		}
	}
}
