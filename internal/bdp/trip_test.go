package bdp

import (
	"testing"
	"time"
)

func TestTrip(t *testing.T) {
	const busy = 64 << 10
	type ping struct {
		ms       time.Duration
		bytes    uint64
		draining bool // afterwards
	}
	for name, test := range map[string]struct {
		pings []ping // after one of 2 ms
		ms    time.Duration
	}{
		"shorter route":      {[]ping{{1, busy, false}}, 1},
		"lost packet":        {[]ping{{200, 0, false}, {2, 0, false}, {200, 0, false}}, 2},
		"longer route, idle": {[]ping{{100, 0, false}, {110, 0, false}}, 100},
		"longer route, busy": {[]ping{{2, busy, false}, {100, busy, false}, {100, busy, true}, {100, 9000, true}, {100, 0, false}}, 100},
		"rise in two steps":  {[]ping{{2, 3000, false}, {51, 0, false}, {100, 0, false}, {100, 9 * busy, false}, {100, 9 * busy, true}}, 51},
		"slow link":          {[]ping{{100, busy, false}, {100, busy, true}, {2, 0, false}, {100, busy, false}, {100, busy, false}}, 2},
		"growing queue":      {[]ping{{2, busy, false}, {20, 10 * busy, false}, {20, 10 * busy, false}}, 2},
		"other traffic":      {[]ping{{300, busy, false}, {300, busy, true}, {300, busy, true}, {300, busy, true}, {300, busy, false}}, 2},
		"very long queue":    {[]ping{{900, busy, false}, {900, busy, false}}, 2},
	} {
		var trip Trip
		now := time.Unix(0, 0)
		trip.Add(2*time.Millisecond, 0, now)
		for i, p := range test.pings {
			now = now.Add(p.ms * time.Millisecond)
			trip.Add(p.ms*time.Millisecond, p.bytes, now)
			if trip.Draining() != p.draining {
				t.Errorf("%s: Draining() = %v after ping %d", name, trip.Draining(), i)
			}
		}
		if want := test.ms * time.Millisecond; trip.Min() != want {
			t.Errorf("%s: Min() = %v, want %v", name, trip.Min(), want)
		}
	}
}
