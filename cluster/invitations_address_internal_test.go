package cluster

import (
	"strings"
	"testing"

	"kith/gossip"
	"kith/node"
)

func TestChooseAddresses(t *testing.T) {
	type members = []gossip.Member
	at := func(reach gossip.Reach, addresses ...string) gossip.Member {
		return gossip.Member{State: gossip.Alive, AcceptsJoins: true, Reach: reach, Addresses: addresses}
	}
	self := func(m gossip.Member) gossip.Member { m.Self = true; return m }
	var unknown gossip.Reach
	dialled, hidden := gossip.Reach{Relay: true}, gossip.Reach{Relays: []node.ID{{1}}}
	old, dead := at(dialled, "203.0.113.8:1"), at(dialled, "203.0.113.9:1")
	old.AcceptsJoins, dead.State = false, gossip.Dead
	worker := func(addresses ...string) gossip.Member { m := at(dialled, addresses...); m.ID[0] = 1; return m }
	inFleet := func(id node.ID) bool { return id[0] == 1 }
	own := []string{"127.0.0.1:1", "192.168.1.2:1"}
	for _, c := range []struct {
		name    string
		members members
		own     []string
		want    string
		private bool
	}{
		{"alone", members{self(at(unknown))}, own, "192.168.1.2:1", true},
		{"only loopback", members{self(at(unknown, "127.0.0.1:1"))}, own[:1], "127.0.0.1:1", true},
		{"advertised name", members{self(at(unknown, "pub.example:1"))}, own, "pub.example:1 192.168.1.2:1", false},
		{"behind a router", members{self(at(hidden, "198.51.100.1:1")), at(dialled, "203.0.113.7:1")}, own, "203.0.113.7:1 192.168.1.2:1", false},
		{"no member helps", members{self(at(hidden, "198.51.100.1:1")), old, dead, at(dialled, "0.0.0.0:1", "\x1b:1")}, own, "192.168.1.2:1", true},
		{"workers add nothing", members{worker("203.0.113.1:1"), self(at(unknown, "pub.example:1"))}, nil, "pub.example:1", false},
		{"private workers", members{worker("10.0.0.1:1"), self(at(unknown))}, own, "192.168.1.2:1", true},
		{
			"only workers are public",
			members{worker("203.0.113.1:1"), worker("203.0.113.2:1"), worker("203.0.113.3:1"), self(at(unknown))},
			own, "192.168.1.2:1 203.0.113.1:1 203.0.113.2:1", false,
		},
		{
			"one public worker has room",
			members{worker("203.0.113.1:1"), self(at(unknown, "10.0.0.1:1", "10.0.0.2:1"))},
			own, "10.0.0.1:1 10.0.0.2:1 203.0.113.1:1", false,
		},
		{"none accepts joins", members{self(old)}, own, "", false},
		{
			"different members first",
			members{at(dialled, "10.0.0.1:1", "203.0.113.1:1", "203.0.113.2:1"), at(unknown, "203.0.113.3:1"), self(at(dialled, "203.0.113.4:1"))},
			own, "203.0.113.4:1 203.0.113.1:1 203.0.113.2:1", false,
		},
	} {
		if got, private := chooseAddresses(c.members, c.own, inFleet); strings.Join(got, " ") != c.want || private != c.private {
			t.Errorf("%s: %v, private: %v; want [%s], %v", c.name, got, private, c.want, c.private)
		}
	}
}

func TestChooseAddresses_KeepsURL(t *testing.T) {
	for _, c := range []struct{ own, second, third, fleet, want string }{
		{"10.0.0.1:1 wss://10.0.0.1/k", "10.0.0.2:1", "10.0.0.3:1", "", "10.0.0.1:1 10.0.0.2:1 wss://10.0.0.1/k"},
		{"a.example:1 wss://a.example/k", "b.example:1", "c.example:1", "", "a.example:1 b.example:1 wss://a.example/k"},
		{"10.0.0.1:1 wss://10.0.0.1/k", "10.0.0.2:1", "", "f.example:1", "10.0.0.1:1 f.example:1 wss://10.0.0.1/k"},
		{"10.0.0.1:1 wss://localhost/k", "", "", "", "10.0.0.1:1"},
	} {
		var members []gossip.Member
		for i, addresses := range []string{c.own, c.second, c.third, c.fleet} {
			members = append(members, gossip.Member{
				ID: node.ID{byte(i)}, Self: i == 0, State: gossip.Alive, AcceptsJoins: true, Addresses: strings.Fields(addresses),
			})
		}
		got, _ := chooseAddresses(members, nil, func(id node.ID) bool { return id[0] == 3 })
		if strings.Join(got, " ") != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
