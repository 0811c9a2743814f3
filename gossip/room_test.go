package gossip_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"kith/gossip"
)

// Whatever CheckRoom accepts can be published, together with the longest name.
func TestMember_CheckRoom(t *testing.T) {
	runCluster(t, 1, lan(t), func(t *testing.T, r *rig) {
		g := r.node("n0").g
		err := errors.Join(g.SetName(strings.Repeat("n", 64)), g.SetMeta("k", make([]byte, 1024)), g.SetRoots([]string{"orders"}))
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct {
			nameLength int
			want       string
		}{{4, "number of ports is 257, the limit is 256"}, {64, "the limit is 15360"}} {
			self := g.Self()
			self.Ports = nil
			for self.CheckRoom() == nil {
				number := uint16(len(self.Ports) + 1)
				self.Ports = append(self.Ports, gossip.Port{Number: number, Name: fmt.Sprintf("%0*d", c.nameLength, number)})
			}
			if limit, ok := errors.AsType[*gossip.LimitError](self.CheckRoom()); !ok || !strings.HasSuffix(limit.Error(), c.want) {
				t.Errorf("CheckRoom with %d ports = %v, want %s", len(self.Ports), self.CheckRoom(), c.want)
			}
			if err := g.SetPorts(self.Ports[:len(self.Ports)-1]); err != nil {
				t.Errorf("SetPorts of what CheckRoom has accepted = %v", err)
			}
		}
	})
}
