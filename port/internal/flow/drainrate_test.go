package flow

import (
	"testing"
	"time"
)

// Each case begins with a window of 512 KiB, and 250 kB/s arrive.
func TestDrainRate_Size(t *testing.T) {
	const rtt, large = 40 * time.Millisecond, 512 << 10
	for name, test := range map[string]struct {
		conn        bool
		cond        conditions
		least, most int
	}{
		"keys in a queue":     {true, conditions{rtt: rtt, delay: time.Second, small: true}, 30_000, 33_000},
		"requests":            {false, conditions{rtt: rtt, delay: time.Second, small: true}, FirstWindow, FirstWindow},
		"no small messages":   {true, conditions{rtt: rtt, delay: time.Second}, large, large},
		"a slow reader":       {true, conditions{rtt: rtt, delay: rtt, small: true}, large, large},
		"a wireless network":  {true, conditions{rtt: 3 * time.Millisecond, delay: 15 * time.Millisecond, small: true}, large, large},
		"a busy host, nearby": {true, conditions{rtt: time.Millisecond, delay: time.Second, small: true}, large, large},
	} {
		w := Window{conn: test.conn}
		w.Init(large, MaxWindow)
		w.min = FirstWindow
		now := time.Unix(0, 0)
		run := func(cond conditions) {
			cond.congested = true
			for range 5000 {
				now = now.Add(4 * time.Millisecond)
				w.consume(1000, now, cond)
			}
		}
		if run(test.cond); w.size < test.least || w.size > test.most {
			t.Errorf("%s: window of %d bytes, want %d to %d", name, w.size, test.least, test.most)
		}
		if run(conditions{rtt: rtt, delay: time.Second}); w.size < FirstWindow {
			t.Errorf("%s: window of %d bytes when the small messages have ended, want at least %d", name, w.size, FirstWindow)
		}
	}
}
