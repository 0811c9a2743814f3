//go:build linux

package netlab

import (
	"math/rand/v2"
	"testing"
	"time"
)

// At 8 Mbit/s, a packet of 1000 bytes takes a millisecond.
func TestDirection_Queue(t *testing.T) {
	c := &Conditions{Delay: 20 * time.Millisecond, Mbit: 8, Queue: 5 * time.Millisecond}
	d := direction{random: rand.New(rand.NewPCG(1, 0))}
	for _, now := range []time.Time{time.Unix(0, 0), time.Unix(1, 0)} {
		for i := range 10 {
			due, ok := d.send(1000, now, c)
			if want := c.Delay + time.Duration(i+1)*time.Millisecond; ok != (i <= 5) || ok && due.Sub(now) != want {
				t.Errorf("packet %d of a burst: %v after %v, want the first 6, this one after %v", i, ok, due.Sub(now), want)
			}
		}
	}
}

func TestDirection_Loss(t *testing.T) {
	for _, loss := range []float64{0, 2, 100} {
		d, lost := direction{random: rand.New(rand.NewPCG(1, 0))}, 0.0
		for range 10_000 {
			if _, ok := d.send(1000, time.Unix(0, 0), &Conditions{Loss: loss}); !ok {
				lost++
			}
		}
		if got := lost / 100; got < 0.8*loss || got > 1.2*loss {
			t.Errorf("%v %% of the packets are lost, want %v %%", got, loss)
		}
	}
}
