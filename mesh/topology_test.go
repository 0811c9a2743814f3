package mesh

import (
	"testing"

	"kith/node"
)

func TestTopology_SharesSparesBetweenSwarms(t *testing.T) {
	const nodes, dialRatio = 30, 3
	names := []string{"a", "b", "c"}
	for maxPeers, want := range map[int]int{7: 0, 8: nodes / 3, 17: nodes / 3, 18: nodes} {
		spares := make(map[string]int)
		for i := range nodes {
			top := newTopology(node.ID{31: byte(i)}, maxPeers, dialRatio)
			for _, name := range names {
				top.swarms[swarmOf(name)] = new(swarm)
			}
			for _, name := range names {
				spares[name] += top.wantedSpares(swarmOf(name))
			}
		}
		for name, got := range spares {
			if got != want {
				t.Errorf("with MaxPeers %d, the nodes want %d spares in swarm %s, want %d", maxPeers, got, name, want)
			}
		}
	}
}
