package machine

import (
	"testing"
	"time"

	"kith/gossip/internal/event"
	"kith/node"
)

// A new generation is accepted immediately, however recently the previous one joined.
func TestRestart_SeveralInARow(t *testing.T) {
	for _, n := range []int{2, 5, 50} {
		s := newCluster(t, n)
		for range 3 {
			s.Crash(1, true)
			s.Run(50 * time.Millisecond)
			s.Boot(1)
			s.within(900*time.Millisecond, "joined", s.Nodes[1].Machine.Joined)
		}
	}
}

// A node may leave while it knows only the seed that has just accepted it. All members see that it
// left.
func TestLeave_BeforeTableArrives(t *testing.T) {
	for _, n := range []int{3, 5, 50} {
		s := newCluster(t, n)
		x := s.Nodes[1]
		s.Crash(x.Index, true)
		s.Run(20 * time.Second)
		s.Boot(x.Index)
		for end := s.Now + time.Second; x.Machine.seeds[0].id == (node.ID{}); s.Run(100 * time.Microsecond) {
			if s.Now > end {
				t.Fatal("the seed has not accepted the node within a second")
			}
		}
		if x.Machine.Joined() {
			t.Fatal("the table has already arrived")
		}
		left := make([]int, n)
		s.OnEvent = func(y *simNode, e *event.Event) {
			switch {
			case y == x:
			case e.Kind == event.Died:
				t.Errorf("n%d saw a death", y.Index)
			case e.Kind == event.Departed:
				left[y.Index]++
			}
		}
		x.Machine.Leave(s.Now)
		s.Settle(x)
		s.Run(200 * time.Millisecond)
		s.Crash(x.Index, true)
		s.Run(20 * time.Second)
		for i, got := range left {
			if i != x.Index && got != 1 {
				t.Errorf("n=%d: n%d saw %d leaves, want 1", n, i, got)
			}
		}
	}
}

func TestRestart_OneLeaveAndOneJoin(t *testing.T) {
	for _, n := range []int{2, 5, 50} {
		s := newCluster(t, n)
		seen := make([][event.Superseded + 1]int, n)
		s.OnEvent = func(x *simNode, e *event.Event) { seen[x.Index][e.Kind]++ }
		s.Crash(1, true)
		s.Run(100 * time.Millisecond)
		s.Boot(1)
		s.Run(20 * time.Second)
		for i, got := range seen {
			if i != 1 && (got[event.Departed] != 1 || got[event.Joined] != 1 || got[event.Died] != 0) {
				t.Errorf("n=%d: n%d saw %d leaves, %d joins and %d deaths, want 1, 1, 0", n, i, got[event.Departed], got[event.Joined], got[event.Died])
			}
		}
	}
}
