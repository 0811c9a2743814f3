package bdp

import (
	"testing"
	"time"
)

// A yielder is a window whose peer answers at once.
type yielder struct{ Share }

func (y *yielder) Recall() { y.Set(0) }

func TestBudget_Reclaim(t *testing.T) {
	const size = 1 << 20
	for name, test := range map[string]struct {
		others, perTick int
		rtt             time.Duration
		want            int
	}{
		"idle, ample":         {size, 0, 0, size},
		"idle, scarce":        {2 * size, 0, 0, 0},
		"heartbeats, scarce":  {2 * size, 100, 0, 0},
		"busy, scarce":        {2 * size, size / idlePart, 0, size},
		"waiting for a reply": {2 * size, 0, time.Second, size},
	} {
		b, now := Budget{Size: 4 * size}, time.Unix(0, 0)
		y, others := new(yielder), b.NewShare(nil)
		y.Share = b.NewShare(y)
		y.Use(0, now, test.rtt)
		y.Set(size)
		others.Set(test.others)
		for range 10 {
			now = now.Add(100 * time.Millisecond)
			y.Use(test.perTick, now, test.rtt)
			b.Reclaim(now)
		}
		if y.Size() != test.want || b.Used() != int64(test.want+test.others) {
			t.Errorf("%s: the share has %d of %d bytes, want %d", name, y.Size(), b.Used(), test.want)
		}
	}
}
