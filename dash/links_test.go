package dash

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/gossip"
	"kith/port"
)

func TestStream_LinksWhileAProxyRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, func(n *cluster.Node) {
			if _, err := n.Listen(80, "home"); err != nil {
				t.Fatal(err)
			}
		}, "nas")
		s := &Server{Node: c.Node("nas")}
		without := s.shared.latest(s)
		unlink := s.LinkProxy(24082)
		time.Sleep(freshness)
		with := s.shared.latest(s)
		if got, want := with.since(without).Links, []Link{{"nas", 80, "home", "http://nas.localhost:24082/"}}; !slices.Equal(got, want) {
			t.Errorf("with a proxy, the links change to %v, want %v", got, want)
		}
		unlink()
		unlink()
		time.Sleep(freshness)
		if got := s.shared.latest(s).since(with).Links; got == nil || len(got) > 0 {
			t.Errorf("without a proxy, the links change to %#v, want an empty list", got)
		}
	})
}

func TestLinks(t *testing.T) {
	stream := func(number uint16, name string) gossip.Port {
		return gossip.Port{Number: number, Name: name, Mode: uint8(port.Stream)}
	}
	v := &view{proxy: 1080}
	add := func(name string, state gossip.State, ports ...gossip.Port) {
		v.members = append(v.members, gossip.Member{Name: name, State: state, Ports: ports})
	}
	add("NAS", gossip.Alive, stream(22, "ssh"), stream(443, "https"), stream(3000, ""), stream(9000, "grafana-HTTP"),
		gossip.Port{Number: 8080, Name: "web", Mode: uint8(port.Request)})
	add("dead", gossip.Dead, stream(80, ""))
	add("Twin", gossip.Alive, stream(8000, "")) // a browser would reach twin
	add("twin", gossip.Alive, stream(80, ""))
	add("twin", gossip.Suspect, stream(80, ""))
	add("other.example/#", gossip.Alive, stream(80, ""))
	add("\u212a", gossip.Alive, stream(80, "")) // its lower case is k
	var got []string
	for _, l := range v.links() {
		got = append(got, l.URL)
	}
	if want := []string{"http://3000.nas.localhost:1080/", "http://9000.nas.localhost:1080/", "http://twin.localhost:1080/"}; !slices.Equal(got, want) {
		t.Errorf("links = %q, want %q", got, want)
	}
	for number := range uint16(200) {
		add("many", gossip.Alive, stream(number+1, "web"))
	}
	if got := len(v.links()); got != maxLinks {
		t.Errorf("there are %d links, want %d", got, maxLinks)
	}
}
