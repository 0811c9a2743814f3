package tunnel

import (
	"bytes"
	"encoding/binary"
	"time"

	"kith/internal/ring"
	"kith/internal/udpflow"
)

const (
	maxQueued = 2 << 20 // bytes
	maxWrite  = 64 << 10
	// maxAge applies to every datagram. It leaves time for a dial.
	maxAge = 3 * time.Second
	// A datagram is dropped earlier only if alwaysKept newer bytes wait. A modest flow then loses nothing while it takes turns
	// with a download on the same session.
	alwaysKept = 8 << 10
	// A burst may wait for burstWait. If nothing has been sent within shortWait for that long, the link is full and shortWait
	// applies, as in CoDel (RFC 8289). TCP inside the tunnel would otherwise keep the longer queue filled.
	burstWait = 100 * time.Millisecond
	shortWait = 5 * time.Millisecond
)

// A udpQueue has the datagrams that wait for the bytes of a connection, in that format. It drops the oldest. It has no clock
// and no lock.
type udpQueue struct {
	counter *udpflow.Counter
	bytes   bytes.Buffer
	entries ring.Queue[queueEntry]
	opened  time.Time // of the connection; waiting for that is no congestion
	prompt  time.Time // when the queue was last shorter than shortWait, without drops

	waitingSince time.Time // when the queue was last empty or taken from
}

type queueEntry struct {
	size  int
	since time.Time
}

func (q *udpQueue) isEmpty() bool { return q.entries.Len() == 0 }

func (q *udpQueue) push(d datagram, now time.Time) {
	if q.isEmpty() {
		q.waitingSince = now
	}
	size := udpHead + len(d.data)
	for q.bytes.Len()+size > maxQueued || q.entries.Len() >= maxQueued/64 { // an entry is larger than an empty datagram
		q.dropFirst(q.cause(now))
	}
	var head [udpHead]byte
	binary.BigEndian.PutUint16(head[:], uint16(len(d.data)))
	binary.BigEndian.PutUint32(head[lengthSize:], uint32(now.UnixMilli()))
	binary.BigEndian.PutUint32(head[lengthSize+timeSize:], d.flow)
	q.bytes.Write(head[:])
	q.bytes.Write(d.data)
	q.entries.Push(queueEntry{size, now})
}

// cause tells an outage from a slow link, which still takes something now and then.
func (q *udpQueue) cause(now time.Time) udpflow.Cause {
	if !q.isEmpty() && now.Sub(q.waitingSince) > maxAge {
		return udpflow.NoConnection
	}
	return udpflow.Congestion
}

func (q *udpQueue) dropFirst(why udpflow.Cause) {
	q.bytes.Next(q.entries.Pop().size)
	q.counter.Drop(why, 1)
}

// tryAll empties the queue if write accepts all of it.
func (q *udpQueue) tryAll(write func([]byte) bool, now time.Time) bool {
	if !write(q.bytes.Bytes()) {
		return false
	}
	q.bytes.Reset()
	for !q.isEmpty() {
		q.entries.Pop()
	}
	q.prompt = now
	return true
}

// take appends the datagrams of the next write to b, and returns their number.
func (q *udpQueue) take(b []byte, now time.Time) (_ []byte, n int) {
	if q.isEmpty() || q.firstWait(now) <= shortWait {
		q.prompt = now
	}
	for why := q.cause(now); !q.isEmpty() && q.isFirstTooOld(now); {
		q.dropFirst(why)
	}
	q.waitingSince = now
	for !q.isEmpty() && (n == 0 || len(b)+q.entries.First().size <= maxWrite) {
		b = append(b, q.bytes.Next(q.entries.Pop().size)...)
		n++
	}
	return b, n
}

func (q *udpQueue) firstWait(now time.Time) time.Duration {
	return min(now.Sub(q.entries.First().since), now.Sub(q.opened))
}

func (q *udpQueue) isFirstTooOld(now time.Time) bool {
	switch first := q.entries.First(); {
	case now.Sub(first.since) > maxAge:
		return true
	case q.bytes.Len()-first.size < alwaysKept:
		return false
	case now.Sub(q.prompt) > burstWait:
		return q.firstWait(now) > shortWait
	}
	return q.firstWait(now) > burstWait
}
