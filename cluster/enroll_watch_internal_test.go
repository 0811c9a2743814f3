package cluster

import (
	"testing"
	"time"
)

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
