package port

import (
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/p2p/p2ptest"
)

// A longLink connects two nodes with a round trip of 40 ms.
type longLink struct {
	*rig
	t     *testing.T
	ln    net.Listener
	loops sync.WaitGroup
	conns []net.Conn
}

const longLinkTrip = 40 * time.Millisecond

func newLongLink(t *testing.T, bytesPerSecond int) *longLink {
	r := newRig(t, &p2ptest.Network{Delay: longLinkTrip / 2, Bandwidth: bytesPerSecond}, new(Mux), new(Mux))
	l := &longLink{rig: r, t: t, ln: listen(t, r.b, 80)}
	t.Cleanup(func() {
		for _, c := range l.conns {
			c.Close()
		}
		l.loops.Wait()
	})
	return l
}

func (l *longLink) open() (near, far net.Conn) {
	near, err := l.a.Dial(l.t.Context(), l.srvA, l.nodeB, 0, 80)
	if err != nil {
		l.t.Fatal(err)
	}
	if far, err = l.ln.Accept(); err != nil {
		l.t.Fatal(err)
	}
	l.conns = append(l.conns, near, far)
	return near, far
}

// upload sends until the end of the test, and adds what arrives to total.
func (l *longLink) upload(total *atomic.Int64) {
	near, far := l.open()
	l.loops.Go(func() {
		for b, err := make([]byte, 32<<10), error(nil); err == nil; {
			_, err = near.Write(b)
		}
	})
	l.loops.Go(func() {
		for b := make([]byte, 32<<10); ; {
			n, err := far.Read(b)
			if total.Add(int64(n)); err != nil {
				return
			}
		}
	})
}

// typeKeys returns the median time for the echo of n keys.
func (l *longLink) typeKeys(n int) time.Duration {
	near, far := l.open()
	l.loops.Go(func() { io.Copy(far, far) })
	took := make([]time.Duration, n)
	for i := range took {
		time.Sleep(97 * time.Millisecond)
		began, key := time.Now(), []byte{1}
		near.Write(key)
		if _, err := near.Read(key); err != nil {
			l.t.Fatal(err)
		}
		took[i] = time.Since(began)
	}
	slices.Sort(took)
	return took[n/2]
}

// Keys wait for about one more round trip, or for the smallest windows, and the link stays full.
func TestPace_KeysBesideUploads(t *testing.T) {
	for name, test := range map[string]struct {
		rate, uploads int // bytes per second
		want          time.Duration
	}{
		"20 Mbit/s":              {2_500_000, 1, 2*longLinkTrip + 10*time.Millisecond},
		"2 Mbit/s":               {250_000, 1, 4 * longLinkTrip},
		"1 Mbit/s, four uploads": {125_000, 4, 700 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newLongLink(t, test.rate)
			var total atomic.Int64
			for range test.uploads {
				l.upload(&total)
			}
			time.Sleep(time.Second)
			began, before := time.Now(), total.Load()
			key := l.typeKeys(21)
			share := float64(total.Load()-before) / time.Since(began).Seconds() / float64(test.rate)
			if key > test.want || share < 0.95 {
				t.Errorf("%s: a key takes %v, and the uploads use %.2f of the link; want at most %v and at least 0.95", name, key, share, test.want)
			}
		})
	}
}

// transfer returns the round trips for 1 MiB on a new connection, which stays open.
func (l *longLink) transfer() int {
	near, far := l.open()
	began := time.Now()
	l.loops.Go(func() { near.Write(make([]byte, 1<<20)) })
	if _, err := io.CopyN(io.Discard, far, 1<<20); err != nil {
		l.t.Fatal(err)
	}
	return int(time.Since(began) / longLinkTrip)
}

func TestWindow_Learned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLongLink(t, 0)
		trips := []int{l.transfer(), l.transfer(), l.transfer()}
		if trips[0] < 4 || trips[2] > trips[0]/2 {
			t.Errorf("1 MiB on new connections takes %d round trips, want the last to take half of the first", trips)
		}
		for range 100 { // as in a pool of idle connections
			l.open()
		}
		l.b.mu.Lock()
		left := l.b.quotas[l.srvA.Self().ID].windows.Load()
		l.b.mu.Unlock()
		if left < connBudget*3/4 {
			t.Errorf("100 idle connections leave %d bytes of the budget, want three quarters of %d", left, connBudget)
		}
	})
}

// Each case begins with a window of 512 KiB, and 250 kB/s arrive.
func TestPace_Size(t *testing.T) {
	const rtt, large = 40 * time.Millisecond, 512 << 10
	for name, test := range map[string]struct {
		conn        bool
		cond        conditions
		least, most int
	}{
		"keys in a queue":     {true, conditions{rtt: rtt, delay: time.Second, small: true}, 30_000, 33_000},
		"requests":            {false, conditions{rtt: rtt, delay: time.Second, small: true}, firstWindow, firstWindow},
		"no small messages":   {true, conditions{rtt: rtt, delay: time.Second}, large, large},
		"a slow reader":       {true, conditions{rtt: rtt, delay: rtt, small: true}, large, large},
		"a wireless network":  {true, conditions{rtt: 3 * time.Millisecond, delay: 15 * time.Millisecond, small: true}, large, large},
		"a busy host, nearby": {true, conditions{rtt: time.Millisecond, delay: time.Second, small: true}, large, large},
	} {
		w := window{conn: test.conn}
		w.init(large, maxWindow, kindCredit)
		w.min = firstWindow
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
		if run(conditions{rtt: rtt, delay: time.Second}); w.size < firstWindow {
			t.Errorf("%s: window of %d bytes when the small messages have ended, want at least %d", name, w.size, firstWindow)
		}
	}
}

// The remainders of large writes are not small messages.
func TestLink_SmallMessages(t *testing.T) {
	var l link
	var a, b window
	now := time.Unix(0, 0)
	small := func(w *window, sizes ...int) bool {
		for _, n := range sizes {
			l.noteArrival(&a)
			a.charge(maxFragment)
			l.noteArrival(w)
			w.charge(n)
		}
		now = now.Add(smallWithin)
		return l.conditionsLocked(&a, now).small
	}
	small(&b, maxFragment)
	if small(&b, maxFragment, 50, maxFragment, maxFragment, 50) {
		t.Error("two uploads count as small messages")
	}
	if !small(&b, 1, 1, 1) {
		t.Error("keys do not count as small messages")
	}
}
