package mtls

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quic-go/quic-go"

	"kith/internal/bdp"
	"kith/p2p"
)

// With the first window, 4 MiB need at least 16 round trips, and so they do if the budget is used up.
func TestQUIC_WindowGrowsWithinBudget(t *testing.T) {
	const size, rtt = 4 << 20, 100 * time.Millisecond
	for _, budget := range []int64{bdp.DefaultBudget, 1} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			a, b := w.transport("a"), w.transport("b")
			b.windows.budget.Size = budget
			u := newUDPNet(t)
			u.latency = rtt / 2
			from, at := u.socket(a), u.socket(b)
			l, stop := u.serve(b, at)
			x, y := u.pair(a, b, from, l)
			as, bs := openPair(t, x, y)
			x.receiveCredit(x.channels[0], unlimited)
			y.channels[0].mu.Lock()
			y.channels[0].allowed = 2 * size // only QUIC limits the sender
			y.channels[0].mu.Unlock()
			began := time.Now()
			var sender sync.WaitGroup
			sender.Go(func() {
				if err := as[0].WriteMsg(p2p.Msg{Payload: make([]byte, size)}); err != nil {
					t.Error(err)
				}
			})
			if _, err := bs[0].ReadMsg(); err != nil {
				t.Error(err)
			}
			sender.Wait()
			trips, grown := time.Since(began)/rtt, b.windows.budget.Used()
			if free := budget > 1; (trips < size/firstQUICWindow) != free || (grown > 0) != free {
				t.Errorf("with a budget of %d bytes: %d round trips, and the window has grown by %d bytes", budget, trips, grown)
			}
			closeBoth(x, y)
			stop()
			a.release(from)
			b.release(at)
			u.net.Close()
			synctest.Wait()
			if got := b.windows.budget.Used(); got != 0 {
				t.Errorf("after the session, %d bytes of the budget are taken, want 0", got)
			}
		})
	}
}

func TestQUICWindows_Share(t *testing.T) {
	var w quicWindows
	if w.grow(new(quic.Conn), 1) {
		t.Error("the window of a peer that has not been verified may grow")
	}
	sizes := make([]uint64, 1000)
	for i := range sizes {
		conn := new(quic.Conn)
		w.add(conn)
		for sizes[i] = firstQUICWindow; sizes[i] < maxQUICWindow && w.grow(conn, sizes[i]); {
			sizes[i] *= 2
		}
	}
	if sizes[4] != maxQUICWindow || sizes[15] < 1<<20 || w.budget.Used() > bdp.DefaultBudget {
		t.Errorf("the first windows are %d, and all have grown by %d; want 5 of the largest size, 16 of 1 MiB or more, and at most %d",
			sizes[:16], w.budget.Used(), bdp.DefaultBudget)
	}
}
