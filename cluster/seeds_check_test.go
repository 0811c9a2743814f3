package cluster_test

import (
	"slices"
	"testing"

	"kith/cluster"
	"kith/mtls"
	"kith/node"
)

func TestCheckSeeds_LastDialFindsOutsider(t *testing.T) {
	withSigner(t, func(t *testing.T, w *joinWorld) {
		h, outsider := w.member("a", 0).start().knows(2), w.member("outsider", 0)
		must(0, h.AwaitJoin(t.Context()))
		outsider.files.Seeds = nil
		outsider.start()
		for last, want := range map[*joinHost]node.ID{w.pub: {}, outsider: outsider.ID().ID} {
			backends := slices.Repeat([]int{slices.Index(w.hosts, w.pub)}, 7)
			network := &balancedNetwork{Network: h.m, backends: append(backends, slices.Index(w.hosts, last))}
			transport := &mtls.Transport{Credentials: h.certs, Network: network, NoQUIC: true, Logger: discard()}
			got := cluster.SurveySeed(h.Node, t.Context(), transport, &node.Node{Hosts: []string{balancerAddr.String()}})
			if got.Err != nil || got.Outsider != want {
				t.Errorf("the check = %+v, want the outsider %v", got, want)
			}
		}
	})
}
