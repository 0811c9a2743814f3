package lan

import (
	"errors"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"kith/node"
)

func TestResolve_MissingNodeCausesFewQueries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMDNS(node.ID{1}, openNode, rand.New(rand.NewPCG(1, 2)))
		m.nextQuery, m.queryInterval = time.Now().Add(time.Hour), time.Hour
		d := &Discovery{engine: &engine{self: node.NewLocal(m.self, node.Cert), ctx: t.Context(), mdns: m}}
		queries := 0
		for began := time.Now(); time.Since(began) < 55*time.Second; {
			if _, err := d.Resolve(t.Context(), node.ID{2}); !errors.Is(err, ErrNotFound) {
				t.Fatalf("Resolve = %v, want ErrNotFound", err)
			}
			if query, _ := m.due(time.Now()); query {
				queries++
			}
		}
		if queries != 6 {
			t.Errorf("%d queries in 55 s, want 6", queries)
		}
	})
}
