package updates

import (
	"fmt"
	"testing"
	"time"
)

const (
	ms     = time.Millisecond
	maxAge = 100 * ms
)

// stream lasts for 40 s. The last 3 s do not count, because a queue drains when its sender stops.
func stream(size, batch int, hz float64) trial {
	return trial{size: size, batch: batch, hz: hz, length: 40 * time.Second, from: time.Second, until: 37 * time.Second}
}

// load sends a multiple of what a link carries with plain UDP.
func load(times float64, kbit, size int) trial {
	tr := stream(size, 1, times*float64(kbit)*125/float64(size+28))
	tr.kbit, tr.queue = kbit, 100*ms
	return tr
}

func lossy(loss float64, size, batch int) trial {
	tr := stream(size, batch, 60)
	tr.loss = loss
	return tr
}

func slowHandler() trial {
	tr := stream(100, 1, 240)
	tr.work = 33 * ms
	return tr
}

func (tr trial) aging() trial {
	tr.maxAge = maxAge
	return tr
}

func (tr trial) over(p path) trial {
	tr.path = p
	return tr
}

func (tr trial) late() trial {
	tr.from = 20 * time.Second
	return tr
}

func TestTargets(t *testing.T) {
	tunnel := stream(200, 50, 1)
	tunnel.tunnelAt, tunnel.from = 5*time.Second, 15*time.Second
	burst := trial{kbit: 256, queue: 200 * ms, size: 1000, batch: 300, hz: 1, length: time.Second, until: time.Second}
	paused := trial{kbit: 2000, queue: 200 * ms, size: 1000, batch: 750, hz: 1, length: time.Second, until: time.Second, pause: 1200 * ms}
	for _, tt := range []struct {
		name  string
		trial trial
		share float64
		age   time.Duration
	}{
		{"bursts after the MTU has fallen", tunnel, 0.9, time.Second},
		{"a burst on a slow link", burst, 0.5, time.Minute},
		{"a burst to a receiver that pauses", paused, 0.8, time.Minute},
		{"an overloaded link", load(8, 256, 1100).late(), 0.06, 4 * time.Second},
		{"an overloaded link with a maximum age", load(8, 500, 1100).aging(), 0.1, time.Second},
		{"the same with small messages", load(8, 500, 100).aging(), 0.1, time.Second},
		{"the same on QUIC alone", load(8, 500, 1100).aging().over(onlyQUIC), 0.1, time.Second},
		{"an overloaded handler with a maximum age", slowHandler().aging(), 0.12, 500 * ms},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := tt.trial.measure(t)
			t.Log(r)
			if r.share() < tt.share || r.percentile(99) > tt.age {
				t.Errorf("want at least %.0f %%, and an age of at most %v", 100*tt.share, tt.age)
			}
		})
	}
}

// Heartbeats that waited behind the messages would cause suspicions throughout a run. The only exception is slow start:
// then the link itself drops more than half of the packets, so a run can lose three heartbeats in a row.
func TestTargets_HeartbeatsPassTheBacklog(t *testing.T) {
	for _, tr := range []trial{load(2, 500, 1100), load(8, 500, 100).over(onlyQUIC), load(8, 500, 1024).over(onlyQUIC)} {
		r := tr.measure(t)
		if n := r.steady.Load(); n > 0 {
			t.Errorf("%+v: outside of slow start, the receiver has suspected a member %d times", tr, n)
		}
		if n := r.suspected.Load(); n > runs {
			t.Errorf("%+v: the receiver has suspected a member %d times in %d runs, want at most once in each", tr, n, runs)
		}
	}
}

// Heartbeats that used the session would wait behind the upload.
func TestTargets_HeartbeatsPassAnUpload(t *testing.T) {
	tr := load(2, 1000, 1000)
	tr.queue, tr.length, tr.upload = 800*ms, 2*time.Minute, true
	if n := tr.measure(t).suspected.Load(); n > 12 {
		t.Errorf("the receiver has suspected a member %d times", n)
	}
}

// TestTable prints the share of the messages that arrive, and the 99th percentile of their age.
func TestTable(t *testing.T) {
	fmt.Println("| situation | plain UDP | mode `unreliable` | with a maximum age of 100 ms |\n|---|---|---|---|")
	for _, row := range []struct {
		name  string
		trial trial
	}{
		{"half of the link's capacity", load(0.5, 500, 1100)},
		{"eight times its capacity", load(8, 500, 1100)},
		{"the same, from the 20th second on", load(8, 500, 1100).late()},
		{"the same, over TCP alone", load(8, 500, 1100).late().over(onlyTCP)},
		{"the same, through a relay", load(8, 500, 1100).late().over(relayed)},
		{"5 % loss, 60 × 100 bytes a second", lossy(0.05, 100, 1)},
		{"5 % loss, 480 × 1,000 bytes a second", lossy(0.05, 1000, 8)},
	} {
		plain, kith, aging := row.trial.over(plainUDP).measure(t), row.trial.measure(t), row.trial.aging().measure(t)
		fmt.Printf("| %s | %v | %v | %v |\n", row.name, plain, kith, aging)
		if min(plain.share(), kith.share(), aging.share()) == 0 {
			t.Errorf("%s: nothing has arrived", row.name)
		}
	}
}
