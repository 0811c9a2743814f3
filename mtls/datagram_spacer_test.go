package mtls

import (
	"testing"
	"time"

	"kith/internal/fresh"
	"kith/internal/udpsim"
	"kith/p2p"
)

// The sizes leave from 7 to 125 bytes of a pack free. With the short maximum age, no further pack waits behind the next.
func TestDatagrams_SessionPassesAnOverload(t *testing.T) {
	for _, tt := range []struct {
		size   int
		maxAge time.Duration
	}{{204, 0}, {1027, 0}, {1027, time.Millisecond}, {1104, 0}, {maxDatagram, 0}} {
		withLink(t, &udpsim.Link{Mbit: 0.5, Trip: homeTrip, Queue: 100 * time.Millisecond}, func(h *homes, from, to *channel) {
			const messages = 20
			var log ageLog
			go func() {
				for range messages {
					m, err := to.ReadMsg()
					if err != nil {
						return
					}
					log.add(m.Payload)
				}
			}()
			sender, interval := fresh.NewSender(tt.maxAge), time.Duration(tt.size)*8*time.Microsecond // twice the capacity
			for i := range messages + 5 {
				for range time.Second / interval {
					from.SendDatagramTo(1, sender, nil, make([]byte, tt.size))
					time.Sleep(interval)
				}
				if i < messages {
					h.must(from.WriteMsg(p2p.Msg{Payload: stamped(100)}))
				}
			}
			// The link also drops packets of the session. Each repetition waits for another spacer, which took up to 2.2 s in 2,500 runs.
			log.want(t, messages, 5*time.Second)
			if median := log.median(); median > 700*time.Millisecond {
				t.Errorf("half of the messages took at least %v, want the time between two spacers", median)
			}
		})
	}
}

// The stream takes 95 % of the link without padding, and the session needs no help.
func TestDatagrams_StreamBelowTheCapacityBesideTheSession(t *testing.T) {
	for _, size := range []int{204, 516, 1028} {
		withLink(t, &udpsim.Link{Mbit: 0.5, Trip: homeTrip, Queue: 300 * time.Millisecond}, func(_ *homes, from, to *channel) {
			var log ageLog
			to.OnDatagram(log.add)
			const ticks, packs = 160, 7
			perTick := packs * (maxDatagram / size)
			for range ticks {
				for range perTick {
					from.SendDatagram(stamped(size), nil)
				}
				time.Sleep(131 * time.Millisecond)
			}
			time.Sleep(time.Second)
			log.want(t, ticks*perTick, 200*time.Millisecond)
		})
	}
}
