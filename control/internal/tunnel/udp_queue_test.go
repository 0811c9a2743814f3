package tunnel

import (
	"testing"
	"time"

	"kith/internal/udpflow"
)

func TestUDPQueue_DropsTheOldest(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		count, size  int
		dial, waited time.Duration
		kept         int
	}{
		"a burst":                     {100, 1024 - udpHead, 0, burstWait, 100},
		"a burst that waits too long": {100, 1024 - udpHead, 0, burstWait + ms, alwaysKept / 1024},
		"a modest flow":               {8, 1024 - udpHead, 0, maxAge, 8},
		"the largest datagram":        {1, 65507, 0, maxAge, 1},
		"after an outage":             {1, 10, 0, maxAge + ms, 0},
		"during a dial":               {100, 1024 - udpHead, time.Second, ms, 100},
		"during a slow dial":          {100, 1024 - udpHead, maxAge, ms, 0},
		"too many bytes":              {3000, 1024 - udpHead, 0, 0, maxQueued / 1024},
		"too many datagrams":          {40000, 0, 0, 0, maxQueued / 64},
	} {
		now := time.Now()
		q := udpQueue{counter: new(udpflow.Counter), opened: now.Add(c.dial), prompt: now}
		for i := range c.count {
			q.push(datagram{flow: uint32(i), data: make([]byte, c.size)}, now)
		}
		var sent []datagram
		for !q.isEmpty() {
			b, _ := q.take(nil, now.Add(c.dial+c.waited))
			sent, _ = appendDatagrams(sent, b)
		}
		why := udpflow.Congestion
		if c.dial+c.waited > maxAge {
			why = udpflow.NoConnection
		}
		dropped := int(q.counter.Dropped[why].Load())
		if len(sent) != c.kept || dropped != c.count-c.kept || (c.kept > 0 && int(sent[0].flow) != dropped) {
			t.Errorf("%s: %d are sent and %d dropped, want the last %d of %d", name, len(sent), dropped, c.kept, c.count)
		}
	}
}

// The link carries 1,400 bytes in a millisecond, and is offered twice as much.
func TestUDPQueue_IsShortOnAFullLink(t *testing.T) {
	start := time.Now()
	at := func(ms int) time.Time { return start.Add(time.Duration(ms) * time.Millisecond) }
	q, free, carried := udpQueue{counter: new(udpflow.Counter), opened: start}, 0, 0
	for ms := range 2000 {
		for range 2 {
			q.push(datagram{flow: uint32(ms), data: make([]byte, 1400)}, at(ms))
		}
		if ms < free {
			continue
		}
		b, n := q.take(nil, at(ms))
		free, carried = ms+n, carried+n
		if sent, _ := appendDatagrams(nil, b); ms > 500 && at(ms).Sub(at(int(sent[0].flow))) > shortWait {
			t.Fatalf("after %d ms, a datagram from %d ms is sent", ms, sent[0].flow)
		}
	}
	if carried < 2000 {
		t.Errorf("the link has carried %d datagrams, want 2000", carried)
	}
}
