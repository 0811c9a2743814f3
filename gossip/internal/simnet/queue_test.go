package simnet

import (
	"testing"
	"time"

	"kith/internal/seeded"
)

func TestQueue_Order(t *testing.T) {
	rng := seeded.Rand(t, 1)
	var q queue
	var last item
	pushed, popped := 0, 0
	for popped < 5000 {
		if pushed < 5000 && (len(q.heap) == 0 || rng.IntN(5) < 3) {
			q.push(item{at: last.at + time.Duration(rng.IntN(20))})
			pushed++
			continue
		}
		e := q.pop()
		popped++
		if e.at < last.at || e.at == last.at && e.seq < last.seq {
			t.Fatalf("(%d, %d) comes after (%d, %d)", e.at, e.seq, last.at, last.seq)
		}
		last = e
	}
	if len(q.heap) != 0 || len(q.free) != len(q.items) {
		t.Errorf("%d are left, %d of %d places are free", len(q.heap), len(q.free), len(q.items))
	}
}
