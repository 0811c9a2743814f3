package cluster_test

import (
	"net"
	"slices"
	"testing"
	"time"

	"kith/cluster"
	"kith/internal/tier"
	"kith/p2p/p2ptest"
	"kith/port"
)

func TestAdvertise_ObservedAddresses(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	for _, test := range []struct{ name, all, loopback string }{{"IPv4", "0.0.0.0", "127.0.0.1"}, {"IPv6", "::", "::1"}} {
		t.Run(test.name, func(t *testing.T) {
			l, err := net.Listen("tcp", net.JoinHostPort(test.loopback, "0"))
			if err != nil {
				t.Skipf("SKIP %s: %v", test.name, err)
			}
			l.Close()
			dir := testCerts(t)
			a := start(t, onSockets(dir, "a", test.all))
			seed := net.JoinHostPort(test.loopback, portOf(a))
			b, c := start(t, onSockets(dir, "b", test.all, seed)), start(t, onSockets(dir, "c", test.all, seed))
			all := []*cluster.Node{a, b, c}
			for _, n := range all {
				for _, of := range all {
					want := net.JoinHostPort(test.loopback, portOf(of))
					eventually(t, socketTimeout, "every node advertises the loopback address", func() bool {
						m, ok := n.Member(of.ID().ID)
						return ok && len(m.Addresses) > 0 && m.Addresses[0] == want
					})
				}
			}
			b.Handle(8080, "echo", port.Request, echo)
			client, err := c.Connect(t.Context(), b.ID(), 8080)
			if err != nil {
				t.Fatal(err)
			}
			client.Close()
		})
	}
}

func TestAdvertise_ConfiguredAddresses(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	dir := testCerts(t)
	n := onSockets(dir, "a", "0.0.0.0")
	n.Advertise = []string{"a.example:38080", "192.0.2.7:38080"}
	start(t, n)
	eventually(t, socketTimeout, "the node advertises the configured addresses", func() bool {
		time.Sleep(time.Second)
		m, _ := n.Member(n.ID().ID)
		return len(m.Addresses) == 2 && m.Addresses[0] == "a.example:38080"
	})
}

// An address that no node can dial is not advertised, and the log names the cause.
func TestAdvertise_IgnoresUndialableAddresses(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		log := new(logBuffer)
		n := inMemory(net, "a", "0.0.0.0")
		n.Advertise, n.Logger = []string{"0.0.0.0:38080", "[::]:38080", " A.example:38080 "}, log.logger()
		start(t, n)
		time.Sleep(time.Second)
		m, _ := n.Member(n.ID().ID)
		if !slices.Equal(m.Addresses, []string{"a.example:38080"}) {
			t.Errorf("advertised: %q, want only the address that can be dialled", m.Addresses)
		}
		if !log.has("advertise", "0.0.0.0 is only for listening") || !log.has("seed", "0.0.0.0 is only for listening") {
			t.Errorf("the log does not name the cause:\n%s", log)
		}
	})
}
