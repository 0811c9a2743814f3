package port

import (
	"context"
	"fmt"
	"math/bits"
	"sync"
	"time"

	"kith/internal/bdp"
)

// An assembly is a large message of which some fragments are still missing. Its memory grows with
// the data that has arrived, not with the announced size.
type assembly struct {
	id       uint32 // of the request; 0 for one-way messages
	buf      *buffer
	received int
	total    int
	keep     bool        // the receiver may keep the message, so its buffer is not reused
	discard  bool        // rejected or given up; the rest is read and dropped
	active   bool        // data has arrived since the last dropStalled
	headed   bool        // of a one-way message: it begins with a header
	call     *serverCall // nil if it is no request
}

const (
	firstCapacity = 128 << 10
	growth        = 8
)

// add appends a fragment. It returns false if the message is longer than announced.
func (a *assembly) add(p []byte) bool {
	a.received += len(p)
	if a.received > a.total {
		return false
	}
	a.active = true
	if a.discard {
		a.buf.recycle()
		a.buf = nil
		return true
	}
	if a.buf == nil || a.received > cap(a.buf.b) {
		a.grow()
	}
	a.buf.b = append(a.buf.b, p...)
	return true
}

// If there is an unused buffer for the whole message, grow takes it at once, because it costs no
// additional memory.
func (a *assembly) grow() {
	old := a.buf
	room := firstCapacity
	if old != nil {
		room = growth * cap(old.b)
	} else if !a.keep {
		a.buf = usedBuffer(a.total)
		if a.buf != nil {
			return
		}
	}
	room = max(room, a.received)
	switch {
	case room < a.total:
		a.buf = newBuffer(room)
	case a.keep:
		a.buf = &buffer{make([]byte, 0, a.total), notReused}
	default:
		a.buf = newBuffer(a.total)
	}
	if old != nil {
		a.buf.b = append(a.buf.b, old.b...)
		old.recycle()
	}
}

func (a *assembly) done() bool { return a.received == a.total }

// An arena is the unused part of the memory into which small messages are copied. It is short,
// because one message in use keeps all of it in memory.
type arena []byte

const (
	arenaSize = 4 << 10
	maxSmall  = MaxUnreliable // larger messages have a buffer of their own
)

func (a *arena) copy(p []byte) []byte {
	n := len(p)
	if n > arenaSize/4 { // it would leave too much of an arena unused
		return append([]byte(nil), p...)
	}
	if n > len(*a) {
		*a = make([]byte, arenaSize)
	}
	b := (*a)[:n:n]
	*a = (*a)[n:]
	copy(b, p)
	return b
}

// A buffer holds a message of more than maxSmall bytes. With ReuseData, it is reused when the
// handler has returned and the reply has been sent.
type buffer struct {
	b     []byte
	class int // index in buffers, or notReused
}

const (
	minClass  = 10 // log2 of the size of the smallest buffer
	classes   = (30 - minClass + 1) * 4
	notReused = -1
)

// copyLarge copies a received message of more than maxSmall bytes.
func copyLarge(p []byte, reuse bool) *buffer {
	if !reuse {
		return &buffer{append([]byte(nil), p...), notReused}
	}
	b := newBuffer(len(p))
	b.b = append(b.b, p...)
	return b
}

// buffers are pools by size. There are four sizes from one power of two to the next.
var buffers [classes]sync.Pool

// classOf returns the smallest size for n bytes, at most 1 GiB, and its index in buffers.
func classOf(n int) (class, size int) {
	if n <= 1<<minClass {
		return 0, 1 << minClass
	}
	e := bits.Len(uint(n-1)) - 1 // 1<<e < n <= 2<<e
	step := 1 << (e - 2)
	k := (n - 1<<e + step - 1) / step
	return (e-minClass)*4 + k, 1<<e + k*step
}

// usedBuffer returns an unused buffer of at least n bytes from the pool, or nil.
func usedBuffer(n int) *buffer {
	class, _ := classOf(n)
	b, _ := buffers[class].Get().(*buffer)
	return b
}

func newBuffer(n int) *buffer {
	if b := usedBuffer(n); b != nil {
		return b
	}
	class, size := classOf(n)
	return &buffer{make([]byte, 0, size), class}
}

// recycle returns the buffer to the pool. b may be nil.
func (b *buffer) recycle() {
	if b != nil && b.class != notReused {
		b.b = b.b[:0]
		buffers[b.class].Put(b)
	}
}

// A budget limits the memory of all large messages of a Mux that are arriving, waiting or being
// handled. It counts announced sizes. When it is used up, requests are rejected and one-way
// messages wait in order of arrival.
type budget struct {
	mu      sync.Mutex
	total   int64 // limit for all links
	perLink int64 // limit for each link
	held    int64
	waiting []*serverStream

	extensions bdp.Budget // for the windows of one-way messages on long links; not a part of held
}

func (b *budget) reserve(l *link, n int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.reserveLocked(l, int64(n))
}

func (b *budget) reserveLocked(l *link, n int64) bool {
	if b.held+n > b.total || l.heldBytes.Load()+n > b.perLink {
		return false
	}
	b.held += n
	l.heldBytes.Add(n)
	return true
}

// isScarce reports whether less than an eighth is left. By default, that is the largest message for a link.
func (b *budget) isScarce(l *link) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.total-b.held < b.total/8 || b.perLink-l.heldBytes.Load() < b.perLink/8
}

func (b *budget) idle() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.held == 0 && len(b.waiting) == 0
}

// wait takes n bytes for the message that is arriving on st, or returns false and calls st.unblock
// later.
func (b *budget) wait(st *serverStream, n int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.reserveLocked(st.link, int64(n)) {
		return true
	}
	st.wants = int64(n)
	b.waiting = append(b.waiting, st)
	return false
}

// cancel stops the wait of st and reports whether there was one.
func (b *budget) cancel(st *serverStream) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, w := range b.waiting {
		if w == st {
			b.waiting = append(b.waiting[:i], b.waiting[i+1:]...)
			return true
		}
	}
	return false
}

// release returns n bytes and passes them on to waiting streams.
func (b *budget) release(l *link, n int64) {
	if n == 0 {
		return
	}
	b.mu.Lock()
	b.held -= n
	l.heldBytes.Add(-n)
	var unblocked []*serverStream
	keep := b.waiting[:0]
	for i, st := range b.waiting {
		if b.held+st.wants > b.total { // smaller messages must not overtake it, or it might wait forever
			keep = append(keep, b.waiting[i:]...)
			break
		}
		if b.reserveLocked(st.link, st.wants) {
			unblocked = append(unblocked, st)
		} else {
			keep = append(keep, st)
		}
	}
	clear(b.waiting[len(keep):])
	b.waiting = keep
	b.mu.Unlock()
	for _, st := range unblocked {
		st.unblock()
	}
}

// A large message of which nothing arrives between two checks, stallTimeout apart, is dropped,
// after at most twice that time, so that a silent peer does not keep a part of the budget.
const stallTimeout = time.Minute

var stalledText = fmt.Sprintf("timed out: the rest of the message did not arrive within %v", stallTimeout)

// The caller holds l.reading.
func (l *link) startStallTimer() {
	switch {
	case l.stallTimerSet:
		return
	case l.stallTimer == nil:
		l.stallTimer = time.AfterFunc(stallTimeout, l.dropStalled)
	default:
		l.stallTimer.Reset(stallTimeout)
	}
	l.stallTimerSet = true
}

// dropStalled drops the messages of which nothing has arrived since its last call.
func (l *link) dropStalled() {
	l.reading.Lock()
	defer l.reading.Unlock()
	l.stallTimerSet = false
	if l.stopped {
		return
	}
	for slot, a := range l.partialRequests {
		if a.active {
			a.active = false
			l.startStallTimer()
		} else {
			l.timeOutRequest(slot, a)
		}
	}
	for _, st := range l.serverStreams {
		switch a := st.partial; {
		case a == nil || a.discard:
		case st.window.Remaining() < maxFragment: // the peer waits for credit from this side
			a.active = true // the peer has the full time from now on
			l.startStallTimer()
		case a.active:
			a.active = false
			l.startStallTimer()
		default:
			l.timeOutSend(st)
		}
	}
}

// Later fragments of the request are ignored.
func (l *link) timeOutRequest(slot uint32, a *assembly) {
	delete(l.partialRequests, slot)
	c := a.call
	if c == nil || !c.state.CompareAndSwap(serverArriving, serverAnswered) {
		return
	}
	a.buf.recycle()
	c.cancel(context.DeadlineExceeded)
	c.releaseBudget()
	c.freeSlot()
	c.stream.svc.errors.Add(1)
	l.refuseRequest(a.id, codeBusy, 0, stalledText)
}

// timeOutSend also closes the stream, because a stream must not lose a message. Later fragments are
// read and dropped.
func (l *link) timeOutSend(st *serverStream) {
	a := st.partial
	a.discard = true
	a.buf.recycle()
	a.buf = nil
	if !l.mux.budget.cancel(st) {
		l.mux.budget.release(l, int64(a.total))
	}
	st.returnCredit(l.takeWithheld(st))
	st.svc.drops.Add(1)
	l.closeStream(st, codeBusy, 0, stalledText)
}
