package dash

import (
	"encoding/json"
	"strings"
	"testing"

	"kith/cluster"
	"kith/gossip"
)

func TestUDP_StreamShowsATunnelAndItsEnd(t *testing.T) {
	v := viewOf(gossip.Alive)
	without := v.overview()
	v.udp = []cluster.UDPStats{{Port: 53, Address: "udp:localhost:53", Flows: 2, Dropped: map[string]uint64{"congestion": 3}}}
	with := v.overview()
	for want, update := range map[string]*Overview{
		`"udp":[{"port":53,"address":"udp:localhost:53","flows":2,"delivered":0,"dropped":{"congestion":3}}]`: with.since(without),
		`"udp":[]`: without.since(with),
	} {
		if b, err := json.Marshal(update); err != nil || !strings.Contains(string(b), want) {
			t.Errorf("the update is %s, %v; want %s", b, err, want)
		}
	}
}
