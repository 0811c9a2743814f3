//go:build linux

package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"

	"kith/internal/netlab"
)

// buildNetwork creates all machines and routers. network.sh in the directory of the topology has the
// commands.
func (l *lab) buildNetwork() {
	var s script
	s.Add(netlab.Internet)
	if slices.ContainsFunc(l.sites, func(at site) bool { return at.carrier }) {
		s.router("carrier", "", home, "198.18.0.200", "100.64.0", "")
	}
	for i := range l.sites {
		l.buildSite(&s, &l.sites[i], i+1)
	}
	must(os.WriteFile("network.sh", []byte(s.String()), 0o644))
	shell(s.String())
}

func (l *lab) buildSite(s *script, at *site, number int) {
	public := fmt.Sprintf("198.18.0.%d", number)
	if at.router == nil {
		m := l.addMember(at.members, at, public)
		s.machine(m.name, "", at, public+"/16", "198.18.0.254")
		if at.only != 4 {
			m.addr6 = fmt.Sprintf("2001:db8::%x", number)
			s.Add("ip -n %s addr add %s/64 dev eth0 nodad", m.name, m.addr6)
			s.Add("ip -n %s route add default via 2001:db8::fe", m.name)
		}
		return
	}
	lan := at.router.lan
	if lan == "" && at.router.nat != "" {
		lan = fmt.Sprintf("192.168.%d", number)
	} else if lan == "" {
		lan = fmt.Sprintf("198.19.%d", number)
		s.Add("ip route add %s.0/24 via %s", lan, public)
	}
	name, uplink := fmt.Sprintf("router%d", number), ""
	if at.carrier {
		uplink, public = "carrier", fmt.Sprintf("100.64.0.%d", 1+number)
	}
	var nat strings.Builder
	for i, member := range strings.Fields(at.members) {
		m := l.addMember(member, at, fmt.Sprintf("%s.%d", lan, 2+i))
		if at.router.cone {
			nat.WriteString(fmt.Sprintf("oifname wan ip saddr %s udp sport %d snat to %s:%d\n", m.addr, m.port(), public, 41000+i))
		}
	}
	s.router(name, uplink, at.router, public, lan, nat.String())
	for _, m := range l.members {
		if m.site == at {
			s.machine(m.name, name, at, m.addr+"/24", lan+".1")
		}
	}
}

// A script builds the network of a topology. Site n has the address 198.18.0.n on the Internet.
type script struct{ netlab.Script }

// router adds a router with the address public, behind another one if uplink is not empty.
func (s *script) router(name, uplink string, r *router, public, lan, nat string) {
	if r.nat != "" {
		nat += "oifname wan " + r.nat
	}
	s.Router(netlab.Router{Name: name, Uplink: uplink, Public: public, LAN: lan, NAT: nat, Output: r.output, Stray: r.stray, MTU: r.mtu})
}

// machine adds the network of a member behind a router, or on the Internet if router is empty.
func (s *script) machine(name, router string, at *site, addr, gateway string) {
	var link *netlab.Link
	if at.delay > 0 {
		var err error
		link, err = netlab.NewLink(name, rand.Uint64(), netlab.Conditions{Delay: at.delay, Loss: float64(at.loss)})
		must(err)
	}
	s.Cable(router, name, "eth0", at.mtu, link)
	if at.only != 6 {
		s.Address(name, "eth0", addr, gateway)
	}
	if at.input != "" {
		s.Rules(name, `table inet own { chain input { type filter hook input priority 0
iifname eth0 %s
}
}`, at.input)
	}
}
