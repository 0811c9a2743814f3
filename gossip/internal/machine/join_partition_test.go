package machine

import (
	"slices"
	"testing"

	"kith/gossip/internal/wire"
	"kith/node"
)

func TestJoin_NoTableAfterPartition(t *testing.T) {
	s := newCluster(t, 30)
	m := s.Nodes[0].Machine
	for i, c := range []struct {
		count uint32
		table bool
	}{{1, true}, {2*K + 1, true}, {15, false}} {
		r := s.row(0, i+1)
		j := wire.Join{Count: c.count, Entries: r.entriesFor(s.Now, true)}
		if err := m.Receive(s.Now, node.Ref{ID: r.rec.ID, Generation: r.rec.Generation}, wire.KindJoin, j.Append(nil)); err != nil {
			t.Fatal(err)
		}
		out, _ := m.Take()
		at := slices.IndexFunc(out, func(o wire.Send) bool { return o.Kind == wire.KindTable })
		if at < 0 {
			t.Fatalf("a member that knows %d gets no answer", c.count)
		}
		if got, err := wire.ParseTable(out[at].Payload); err != nil || len(got.Entries) > 0 != c.table {
			t.Errorf("a member that knows %d gets %d entries, %v", c.count, len(got.Entries), err)
		}
	}
}
