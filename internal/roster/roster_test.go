package roster

import (
	"slices"
	"strings"
	"testing"

	"kith/gossip"
	"kith/node"
)

func TestRoster_Apply(t *testing.T) {
	states := map[byte]gossip.State{'+': gossip.Alive, '!': gossip.Dead, '-': gossip.Unknown}
	var r Roster[string]
	for _, step := range []struct {
		whole         bool
		changes, want string
	}{
		{true, "+a +b !c +d", "a b d"},
		{false, "", "a b d"},
		{false, "!a +c", "b c d"},
		{false, "+d2 -c -x", "b d2"},
		{false, "-d -b +a", "a"},
		{true, "+e", "e"},
	} {
		d := gossip.Delta{Whole: step.whole}
		for c := range strings.FieldsSeq(step.changes) {
			d.Members = append(d.Members, gossip.Member{State: states[c[0]], ID: node.ID{c[1]}, Name: c[1:]})
		}
		r.apply(d, func(m *gossip.Member) (string, bool) { return m.Name, m.State != gossip.Dead })
		if got := strings.Join(slices.Sorted(slices.Values(r.values)), " "); got != step.want {
			t.Errorf("after %q the values are %q, want %q", step.changes, got, step.want)
		}
	}
}
