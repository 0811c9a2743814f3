package simnet

import (
	"time"

	"kith/gossip/internal/wire"
)

// An item is something that happens at a given time: a message arrives, the timer of a machine
// fires, or a function is called.
type item struct {
	at       time.Duration
	seq      uint64
	sent     time.Duration // when the message was sent
	gen      uint64        // generation of the sender
	kind     wire.Kind
	payload  []byte
	do       func()
	to, from int32
	run      int32 // generation of the sender, or of the timer's node
	what     what
}

type what uint8

const (
	message what = iota
	timer
	call
)

// An entry is the position of an item in the heap.
type entry struct {
	at   time.Duration
	seq  uint64 // at the same time, the item added first comes first
	item int32  // index in queue.items
}

func (e *entry) before(o *entry) bool { return e.at < o.at || (e.at == o.at && e.seq < o.seq) }

// A queue is a heap with four children per node: it has fewer levels than a binary heap, and the
// children are next to each other in memory.
type queue struct {
	heap  []entry
	items []item
	free  []int32 // unused places in items
	seq   uint64
}

func (q *queue) push(e item) {
	q.seq++
	e.seq = q.seq
	q.reinsert(e)
}

func (q *queue) reinsert(e item) {
	t := entry{e.at, e.seq, int32(len(q.items))}
	if n := len(q.free); n > 0 {
		t.item, q.free = q.free[n-1], q.free[:n-1]
		q.items[t.item] = e
	} else {
		q.items = append(q.items, e)
	}
	q.heap = append(q.heap, t)
	i := len(q.heap) - 1
	for i > 0 {
		up := (i - 1) / 4
		if !t.before(&q.heap[up]) {
			break
		}
		q.heap[i] = q.heap[up]
		i = up
	}
	q.heap[i] = t
}

// next returns the time of the first item. The queue must not be empty.
func (q *queue) next() time.Duration { return q.heap[0].at }

func (q *queue) pop() item {
	first, n := q.heap[0].item, len(q.heap)-1
	t := q.heap[n]
	q.heap = q.heap[:n]
	for i := 0; n > 0; {
		least := 4*i + 1
		for k := least + 1; k < min(4*i+5, n); k++ {
			if q.heap[k].before(&q.heap[least]) {
				least = k
			}
		}
		if least >= n || !q.heap[least].before(&t) {
			q.heap[i] = t
			break
		}
		q.heap[i] = q.heap[least]
		i = least
	}
	e := q.items[first]
	q.items[first] = item{}
	q.free = append(q.free, first)
	return e
}

// last returns when the last message between two nodes arrives, or 0.
func (q *queue) last(from, to int) (at time.Duration) {
	for i := range q.items {
		if e := &q.items[i]; e.what == message && int(e.from) == from && int(e.to) == to && !e.kind.Lossy() {
			at = max(at, e.at)
		}
	}
	return at
}

// lastFrom returns when the last message of a node arrives anywhere, or 0.
func (q *queue) lastFrom(from int) (at time.Duration) {
	for i := range q.items {
		if e := &q.items[i]; e.what == message && int(e.from) == from {
			at = max(at, e.at)
		}
	}
	return at
}
