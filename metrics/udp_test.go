package metrics_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"kith/cluster/clustertest"
	"kith/internal/udpflow"
	"kith/internal/wiring"
)

// Forwards in two containers can have the same address, which must not break the scrape.
func TestUDP_CountsEachEndOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.Start(t, nil, "a").Node("a")
		add := func(port uint16) (remove func()) {
			c := new(udpflow.Counter)
			c.Flows.Add(1)
			c.Delivered.Add(2)
			c.Drop(udpflow.Congestion, 3)
			return wiring.Of(n).Parts.UDP.Add(c, port, "udp:localhost:53")
		}
		add(0)
		add(0)
		add(53)
		add(53)()
		text := scrape(t, n)
		for _, line := range []string{
			`kith_udp_flows{address="udp:localhost:53",port=""} 2`,
			`kith_udp_delivered_total{address="udp:localhost:53",port="53"} 2`,
			`kith_udp_dropped_total{address="udp:localhost:53",port="",reason="congestion"} 6`,
			`kith_udp_dropped_total{address="udp:localhost:53",port="53",reason="unknown_user"} 0`,
		} {
			if !strings.Contains(text, line+"\n") {
				t.Errorf("the metrics lack %s", line)
			}
		}
	})
}
