package dash

import (
	"testing"

	"kith/cluster"
	"kith/gossip"
	"kith/port"
)

func TestPorts_CoverOnlyTheSamples(t *testing.T) {
	const fast, slow = 10, 20 // elements of a port.Latency: 1 ms and 1 s
	old := cluster.CallSample{Port: 1, Calls: 1000, Errors: 900, Latency: port.Latency{slow: 1000}}
	for name, last := range map[string]cluster.CallSample{
		"an old port":  {Port: 1, Calls: 1100, Errors: 925, Latency: port.Latency{fast: 100, slow: 1000}},
		"opened again": {Port: 1, Calls: 100, Errors: 25, Latency: port.Latency{fast: 100}},
	} {
		v := viewOf(gossip.Alive)
		v.ports = []port.Port{{Number: 1, Stats: port.PortStats{Latency: last.Latency}}}
		v.history.Samples = []cluster.Sample{{Calls: []cluster.CallSample{old}}, {Calls: []cluster.CallSample{last}}}
		if p := v.portList()[0]; p.Failed != 0.25 || p.P50 != 1.024 || p.P99 != 1.024 {
			t.Errorf("%s: %+v, want a quarter failed, and 1.024 ms", name, p)
		}
	}
}
