package discover

import (
	"context"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/tier"
	"kith/node"
)

// A finder takes all nodes from Nodes, like a server with free slots.
type finder struct {
	*Discovery
	mu   sync.Mutex
	last map[node.ID]time.Time // when each node was last returned
}

func find(t *testing.T, d *Discovery) *finder {
	f := &finder{Discovery: d, last: make(map[node.ID]time.Time)}
	ctx, stop := context.WithCancel(t.Context())
	var loop sync.WaitGroup
	t.Cleanup(func() { stop(); loop.Wait() })
	loop.Go(func() {
		for n := range d.Nodes(ctx) {
			f.mu.Lock()
			f.last[n.ID] = time.Now()
			f.mu.Unlock()
		}
	})
	return f
}

// since returns how many nodes were returned since a time.
func (f *finder) since(began time.Time) (n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, at := range f.last {
		if !at.Before(began) {
			n++
		}
	}
	return n
}

// startFinders returns a network in which all nodes search, and its boot node.
func startFinders(t *testing.T, a *memNet, v Versions, size int) (all []*finder, boot *node.Node) {
	d, self := startWith(t, a, v, 1)
	all = append(all, find(t, d))
	for i := range size - 1 {
		d, _ := startWith(t, a, v, i+2, self.Node())
		all = append(all, find(t, d))
	}
	return all, self.Node()
}

// packetRate returns the packets that a node sends in a second, on average over d.
func packetRate(all []*finder, d time.Duration) float64 {
	sent := func() (n uint64) {
		for _, f := range all {
			n += f.Stats().Sent
		}
		return n
	}
	before := sent()
	time.Sleep(d)
	return float64(sent()-before) / d.Seconds() / float64(len(all))
}

// Without KITH_LONG=1 the nodes use only discv5, because discv4 signs each packet.
func TestSearch_NetworkOfTwentySettles(t *testing.T) {
	tier.Integration(t)
	versions := V5
	if os.Getenv("KITH_LONG") != "" {
		versions = Both
	}
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		all, _ := startFinders(t, newMemNet(t), versions, 20)
		time.Sleep(2 * time.Minute)
		for _, f := range all {
			if n := f.since(began); n < 16 {
				t.Errorf("a node has found %d of the 19 others, want at least the 16 that a server dials", n)
			}
		}
		rate := packetRate(all, time.Minute)
		if t.Logf("%.1f packets a second", rate); rate > 5 {
			t.Errorf("a node sends %.1f packets a second after two minutes, want at most 5", rate)
		}
	})
}

func TestSearch_SpeedsUpAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newMemNet(t)
		all, boot := startFinders(t, a, V5, 3)
		time.Sleep(10 * time.Minute)
		if rate := packetRate(all, 10*time.Minute); rate > 0.5 {
			t.Errorf("a node sends %.2f packets a second in a settled network of 3, want at most 0.5", rate)
		}

		f := all[0]
		for f.since(time.Now().Add(-repeatAfter)) > 0 { // until the middle of a pause
			time.Sleep(time.Second)
		}
		began := time.Now()
		f.Search()
		time.Sleep(time.Second)
		if n := f.since(began); n != 2 {
			t.Errorf("Nodes has returned %d nodes within a second of Search, want 2", n)
		}

		time.Sleep(10 * time.Minute)
		_, late := startWith(t, a, V5, 9, boot)
		time.Sleep(tableInterval + 5*time.Second)
		for i, f := range all {
			f.mu.Lock()
			if f.last[late.ID()].IsZero() {
				t.Errorf("node %d has not returned a new node after 15 s", i)
			}
			f.mu.Unlock()
		}
	})
}

func TestSearch_FrequentCallsCauseTwoWalksASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		new(Discovery).Search()
		all, _ := startFinders(t, newMemNet(t), V5, 2)
		time.Sleep(10 * time.Minute)
		before := all[1].Stats().Sent
		for range 1000 {
			all[1].Search()
			time.Sleep(10 * time.Millisecond)
		}
		if sent := all[1].Stats().Sent - before; sent < 10 || sent > 100 {
			t.Errorf("%d packets in 10 s, want those of about 20 walks", sent)
		}
	})
}
