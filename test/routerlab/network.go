//go:build linux

package main

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
)

// The Internet is a bridge in the network of this process. Site n has the address 198.18.0.n there, from
// a range that is reserved for tests (RFC 2544), because Kith treats private addresses differently.
// Packets to other networks vanish, as on the Internet.
const internet = `
ip link set lo up
ip link add internet type bridge
ip link set internet up
ip addr add 198.18.0.254/16 dev internet
ip addr add 2001:db8::fe/64 dev internet nodad
ip route add blackhole default
ip -6 route add blackhole default
` + forwarding

// Without the last lines, bridges would pass packets between machines of one network to nftables.
const forwarding = `
echo 1 >/proc/sys/net/ipv4/ip_forward
for f in /proc/sys/net/bridge/bridge-nf-call-*; do
	[ ! -e "$f" ] || echo 0 >"$f"
done
`

// buildNetwork creates all machines and routers. network.sh in the directory of the topology has the
// commands.
func (l *lab) buildNetwork() {
	var s script
	s.add(internet)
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
			s.add("ip -n %s addr add %s/64 dev eth0 nodad", m.name, m.addr6)
			s.add("ip -n %s route add default via 2001:db8::fe", m.name)
		}
		return
	}
	lan := at.router.lan
	if lan == "" && at.router.nat != "" {
		lan = fmt.Sprintf("192.168.%d", number)
	} else if lan == "" {
		lan = fmt.Sprintf("198.19.%d", number)
		s.add("ip route add %s.0/24 via %s", lan, public)
	}
	name, uplink := fmt.Sprintf("router%d", number), ""
	if at.carrier {
		uplink, public = "carrier", fmt.Sprintf("100.64.0.%d", 1+number)
	}
	nat := ""
	for i, member := range strings.Fields(at.members) {
		m := l.addMember(member, at, fmt.Sprintf("%s.%d", lan, 2+i))
		if at.router.cone {
			nat += fmt.Sprintf("oifname wan ip saddr %s udp sport %d snat to %s:%d\n", m.addr, m.port(), public, 41000+i)
		}
	}
	s.router(name, uplink, at.router, public, lan, nat)
	for _, m := range l.members {
		if m.site == at {
			s.machine(m.name, name, at, m.addr+"/24", lan+".1")
		}
	}
}

// A script collects shell commands.
type script struct{ strings.Builder }

func (s *script) add(format string, args ...any) { fmt.Fprintf(s, format+"\n", args...) }

// rules adds nftables rules to a network.
func (s *script) rules(ns, text string, args ...any) {
	s.add("ip netns exec %s nft -f - <<'END'\n%s\nEND", ns, fmt.Sprintf(text, args...))
}

// cable connects the interface dev of a network to the bridge of a router, or to the Internet if router
// is empty.
func (s *script) cable(router, name, dev string) {
	in, bridge := "", "internet"
	if router != "" {
		in, bridge = "-n "+router, "lan"
	}
	s.add("ip %s link add to-%s type veth peer name %s netns %[2]s", in, name, dev)
	s.add("ip %s link set to-%s master %s up", in, name, bridge)
}

// machine adds the network of a member behind a router, or on the Internet if router is empty.
func (s *script) machine(name, router string, at *site, addr, gateway string) {
	s.add("ip netns add %s\nip -n %[1]s link set lo up", name)
	if at.delay > 0 {
		slowLine("to-"+name, "of-"+name, at.delay, at.loss)
		s.add("ip link set of-%s netns %[1]s name eth0\nip link set to-%[1]s master internet up", name)
	} else {
		s.cable(router, name, "eth0")
	}
	s.add("ip -n %s link set eth0 mtu %d up", name, cmp.Or(at.mtu, 1500))
	if at.only != 6 {
		s.add("ip -n %s addr add %s dev eth0\nip -n %[1]s route add default via %[3]s", name, addr, gateway)
	}
	if at.input != "" {
		s.rules(name, `table inet own { chain input { type filter hook input priority 0
iifname eth0 %s
}
}`, at.input)
	}
}

// router adds a router with the address public, behind another one if uplink is not empty, and a bridge
// for its members. Like most home routers, it lets packets in only if they belong to a connection that a
// member has opened.
func (s *script) router(name, uplink string, r *router, public, lan, nat string) {
	s.add("ip netns add %s\nip -n %[1]s link set lo up", name)
	s.cable(uplink, name, "wan")
	s.add("ip -n %s link set wan mtu %d up", name, cmp.Or(r.mtu, 1500))
	if uplink == "" {
		s.add("ip -n %s addr add %s/16 dev wan\nip -n %[1]s route add default via 198.18.0.254", name, public)
	} else {
		s.add("ip -n %s addr add %s/24 dev wan\nip -n %[1]s route add default via 100.64.0.1", name, public)
	}
	s.add("ip -n %s link add lan type bridge\nip -n %[1]s link set lan up\nip -n %[1]s addr add %s.1/24 dev lan", name, lan)
	s.add("ip netns exec %s sh -e <<'END'%sEND", name, forwarding)
	if r.nat != "" {
		nat += "oifname wan " + r.nat
	}
	icmp := ""
	if r.mtu > 0 {
		icmp = "meta l4proto icmp drop"
	}
	s.rules(name, `table ip nat { chain out { type nat hook postrouting priority 100
%s
}
}
table inet filter {
chain forward { type filter hook forward priority 0
%s
ct state established,related accept
iifname lan accept
%s
}
chain input { type filter hook input priority 0
ct state established,related accept
iifname { lo, lan } accept
icmp type echo-request accept
%[3]s
}
chain output { type filter hook output priority 0
%[4]s
}
}`, nat, r.output, r.stray, icmp)
}
