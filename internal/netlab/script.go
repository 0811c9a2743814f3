//go:build linux

package netlab

import (
	"cmp"
	"fmt"
	"strings"
)

// Internet is the script for a bridge in the network of this process. Its addresses, 198.18.0.0/16, are
// reserved for tests (RFC 2544); Kith would treat private addresses differently.
// Packets to other networks vanish, as on the Internet.
const Internet = `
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

// A Script collects the shell commands that build a network.
type Script struct{ strings.Builder }

// Add adds commands.
func (s *Script) Add(format string, args ...any) { fmt.Fprintf(s, format+"\n", args...) }

// Rules adds nftables rules to a network.
func (s *Script) Rules(name, text string, args ...any) {
	s.Add("ip netns exec %s nft -f - <<'END'\n%s\nEND", name, fmt.Sprintf(text, args...))
}

// Cable adds the network of a machine, and connects its interface dev to the bridge of a router, or to
// the Internet if router is empty. An mtu of 0 means 1500. A link, if not nil, must lead to the Internet.
func (s *Script) Cable(router, name, dev string, mtu int, link *Link) {
	in, bridge := "", "internet"
	if router != "" {
		in, bridge = "-n "+router, "lan"
	}
	s.Add("ip netns add %s\nip -n %[1]s link set lo up", name)
	if link != nil { // only the Link may drop packets, not the interfaces while this process is busy
		s.Add("ip link set of-%s netns %[1]s name %s txqueuelen 10000\nip link set to-%[1]s txqueuelen 10000", name, dev)
	} else {
		s.Add("ip %s link add to-%s type veth peer name %s netns %[2]s", in, name, dev)
	}
	s.Add("ip %s link set to-%s master %s up", in, name, bridge)
	s.Add("ip -n %s link set %s mtu %d up", name, dev, cmp.Or(mtu, 1500))
}

// Address gives an interface an address with a prefix length, and its network a default route.
func (s *Script) Address(name, dev, addr, gateway string) {
	s.Add("ip -n %s addr add %s dev %s\nip -n %[1]s route add default via %[4]s", name, addr, dev, gateway)
}

// A Router has the interface wan, and the bridge lan for its machines. Like most home routers, it lets
// packets in only if they belong to a connection that one of these has opened.
type Router struct {
	Name   string
	Uplink string // the router of a provider, with the network 100.64.0; empty means the Internet
	Public string // the address of wan
	LAN    string // the first three bytes of the network, in which the router has the address 1
	NAT    string // nftables rules that change the source of packets
	Output string // more rules for packets that pass
	Stray  string // the rule for packets that belong to no connection
	MTU    int    // of wan, if not 0. Larger packets are lost without notice
	Link   *Link  // to the Internet; may be nil
}

// Router adds a router.
func (s *Script) Router(r Router) {
	s.Cable(r.Uplink, r.Name, "wan", r.MTU, r.Link)
	if r.Uplink == "" {
		s.Address(r.Name, "wan", r.Public+"/16", "198.18.0.254")
	} else {
		s.Address(r.Name, "wan", r.Public+"/24", "100.64.0.1")
	}
	s.Add("ip -n %s link add lan type bridge\nip -n %[1]s link set lan up\nip -n %[1]s addr add %s.1/24 dev lan", r.Name, r.LAN)
	s.Add("ip netns exec %s sh -e <<'END'%sEND", r.Name, forwarding)
	icmp := ""
	if r.MTU > 0 {
		icmp = "meta l4proto icmp drop"
	}
	s.Rules(r.Name, `table ip nat { chain out { type nat hook postrouting priority 100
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
}`, r.NAT, r.Output, r.Stray, icmp)
}
