package cluster

import (
	"testing"
	"time"
)

// CopyInvitation is for nodes on a simulated network, which have a Transport instead of the paths that Prepare needs.
func CopyInvitation(to, prepared *Node) {
	to.rejoin = prepared.rejoin
	to.StateFile = prepared.statePath()
}

// CopySlot also gives a node the choice of Prepare, so that it starts as the prepared node would.
func CopySlot(to, prepared *Node) { to.slot = prepared.slot }

func TestStreak(t *testing.T) {
	var s streak
	for _, step := range []struct {
		now         int64
		holds, want bool
	}{
		{10, false, false},
		{5000, true, false}, // the machine wakes up
		{5029, true, false},
		{5030, false, false},
		{6001, true, false},
		{6031, true, true},
	} {
		if got := s.lasts(step.holds, time.Unix(step.now, 0), 30*time.Second); got != step.want {
			t.Errorf("lasts(%v, %d) = %v, want %v", step.holds, step.now, got, step.want)
		}
	}
}
