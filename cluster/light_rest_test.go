package cluster_test

import (
	"sync/atomic"
	"testing"
	"time"

	"kith/cluster"
	"kith/gossip"
	"kith/internal/wallclock"
)

// The periodic tasks read the date, so its readers count the work of the process. That of the host is subtracted.
func TestLight_RestsWhileIdle(t *testing.T) {
	var reads atomic.Int64
	defer wallclock.Simulate(func() time.Duration { reads.Add(1); return 0 })()
	count := func() int64 {
		time.Sleep(time.Minute + time.Second/7)
		before := reads.Load()
		time.Sleep(time.Minute)
		return reads.Load() - before
	}
	withFleet(t, 1, 0, nil, func(t *testing.T, c *simFleet) {
		host := count()
		d := c.addDevice()
		if got := count() - host; got > host/2 {
			t.Errorf("an idle light member reads the date %d times a minute, want at most half of the %d of a full one", got, host)
		}
		if !d.Live() {
			t.Error("a resting light member is not live")
		}
		if got := len(d.Status().History.Samples); got < 23 {
			t.Errorf("after two minutes, a light member has %d samples, want one for every 5 s", got)
		}
	})
}

// Wherever in its rest an event falls, a light member reacts to it equally fast.
func TestLight_EventEndsTheRest(t *testing.T) {
	var delays []time.Duration
	for _, phase := range []time.Duration{0, 3 * time.Second} {
		withFleet(t, 1, 1, nil, func(t *testing.T, c *simFleet) {
			d, host := c.devices[0], c.servers[0]
			time.Sleep(time.Until(time.Now().Truncate(time.Minute).Add(2*time.Minute + phase + time.Second/7)))
			must(0, host.Close())
			eventually(t, 2*time.Minute, "the device has lost its host", func() bool { return d.sees(host).State != gossip.Alive })
			began := time.Now()
			eventually(t, time.Minute, "the device records a problem", func() bool { return hasProblemEvent(d.Status().History) })
			delays = append(delays, time.Since(began))
		})
	}
	if (delays[0] - delays[1]).Abs() > time.Second {
		t.Errorf("the problem was recorded after %v, want the same delays", delays)
	}
}

func hasProblemEvent(h cluster.History) bool { return len(h.Problems) > 0 }
