package mesh

import (
	"time"

	"kith/internal/quota"
)

// A pace allows a burst of events, and then one in each interval. Each goroutine uses its own copy of those below.
type pace struct {
	burst    int
	interval time.Duration
	bucket   quota.Bucket
}

var (
	// punchPace limits the dials of addresses that a peer has chosen. One costs 12 kB for each address.
	punchPace = pace{burst: 4, interval: 10 * time.Second}
	// messagePace limits the messages of a peer. Its burst lets a program join all its swarms one by one.
	messagePace = pace{burst: 4 * maxSwarms, interval: time.Second / 10}
	// acceptPace limits relayed handshakes, which have no address that the server could throttle. A flood can therefore
	// keep other relayed callers out, but not direct ones.
	acceptPace = pace{burst: 128, interval: time.Second / 100}
	// listPace limits the lists of members that a relay sends to one node, to about 2 kB per second.
	listPace = pace{burst: 2 * maxSwarms, interval: time.Second / 4}
)

// take returns how long to wait before the next event.
func (p *pace) take(now time.Time) time.Duration {
	p.bucket.Take(p.interval, time.Duration(p.burst)*p.interval, now)
	return p.bucket.Debt(now)
}

// wait returns false if done is closed while it waits.
func (p *pace) wait(done <-chan struct{}) bool {
	pause := p.take(time.Now())
	if pause == 0 {
		return true
	}
	select {
	case <-time.After(pause):
		return true
	case <-done:
		return false
	}
}
