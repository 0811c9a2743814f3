package mtls

import (
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/bdp"
	"kith/p2p"
)

func TestChannel_Recall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		a, b := pipe(t, w.transport("a"), w.transport("b"))
		as, bs := openBoth(t, a, b, twoChannels)
		defer closeBoth(a, b)
		carry := func(channel, messages int) {
			for range messages {
				time.Sleep(time.Millisecond)
				b.alive.trip.shortest.Store(int64(50 * time.Millisecond))
				b.alive.rtt.Store(int64(50 * time.Millisecond))
				if err := as[channel].WriteMsg(p2p.Msg{Payload: make([]byte, 64<<10)}); err != nil {
					t.Fatal(err)
				}
				if _, err := bs[channel].ReadMsg(); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(time.Second)
		}
		carry(0, 90)
		budget := &b.t.extensions
		before, others := budget.Used(), budget.NewShare(nil)
		others.Set(bdp.DefaultBudget / 2)
		carry(1, 3)
		others.Set(0)
		if after := budget.Used(); before == 0 || after != 0 {
			t.Errorf("the extension has %d bytes, and %d after the recall; want some and none", before, after)
		}
		carry(0, 20)
		if err := b.channels[0].receiveReturn(1); err == nil {
			t.Error("credit is taken back without a recall")
		}
	})
}
