package machine

import (
	"slices"
	"testing"

	"kith/gossip/internal/wire"
)

// Programs compare these entries with the names of members.
func TestEvidence_ThroughHasNames(t *testing.T) {
	m := newCluster(t, 3).Nodes[0].Machine
	observed := m.living[slices.IndexFunc(m.living, func(r *row) bool { return r.subject != nil })]
	helper := &row{rec: new(wire.Record), chain: &wire.Chain{SPIFFE: "spiffe://example.org/web"}}
	observed.subject.relays = []*row{helper}
	if got, want := m.evidence(0, observed).Through, []string{helper.rec.ID.Short()}; !slices.Equal(got, want) {
		t.Errorf("Through = %q, want %q", got, want)
	}
}
