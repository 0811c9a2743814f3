package daemon

import (
	"testing"
	"time"
)

func TestExpiry_WaitsForARenewal(t *testing.T) {
	var e expiry
	at := func(seconds int) time.Time { return time.Unix(int64(seconds), 0) }
	for _, step := range []struct {
		now, notAfter int
		want          bool
	}{
		{10, 100, false},
		{5000, 100, false}, // the machine wakes up
		{5029, 100, false},
		{5030, 6000, false}, // renewed
		{6001, 6000, false},
		{6031, 6000, true},
	} {
		if got := e.isFinal(at(step.now), at(step.notAfter)); got != step.want {
			t.Errorf("isFinal(%d, %d) = %v, want %v", step.now, step.notAfter, got, step.want)
		}
	}
}
