package port

import (
	"math"
	"sync/atomic"
	"time"
)

// An outMessage waits to be written to the session. While it is in a sendQueue, link.mu protects
// it.
type outMessage struct {
	kind       kind   // if it fits into one frame; see nextFrame for fragments
	code       code   // of an error
	id         uint32 // of a request
	stream     uint32
	index      uint32
	timeout    uint32
	detail     uint64
	data       []byte
	counted    int // size of a reply, as added to link.queuedReplyBytes
	sent       int // bytes of data that have been written
	begun      bool
	done       bool       // all of it has been written
	marked     bool       // see link.hasOldCall
	queue      *sendQueue // the queue that contains it, or nil
	next, prev *outMessage

	allSent chan struct{} // receives a value when all is written; may be nil
	call    *serverCall   // the call that it answers, or nil
	conn    *connStream   // the connection whose bytes it has, or nil
}

// A sendQueue contains the messages of one direction of a stream that wait for credit or for the
// session. Its length is limited by the number of waiting calls.
type sendQueue struct {
	ordered     bool   // messages are sent one after the other and not interleaved
	left        bool   // no further one-way messages are accepted
	posting     int    // messages that are being written past the queue, with TryPost
	fromFill    uint64 // the first call of fill that cannot overtake those messages
	credit      int
	first, last *outMessage
	inReady     bool
}

const (
	// smallSize is the size of the largest request or reply that needs no credit. Their memory is
	// limited by maxCalls.
	smallSize = 4 << 10
	// overhead is added to the cost of a one-way message, so that small messages cannot fill the
	// peer's memory.
	overhead = 64
	// Messages take turns after fragmentsInRow fragments, but only the first maxInterleaved of a
	// queue: with more, the peer's buffers would not stay in the CPU caches.
	fragmentsInRow = 4
	maxInterleaved = 8
	// maxFragment limits the frames that are sent, so that other messages do not wait long.
	maxFragment = 16 << 10
)

// enqueue puts o into q, or into the queue for small messages that need no credit.
func (l *link) enqueue(q *sendQueue, o *outMessage) {
	l.mu.Lock()
	if l.err != nil || q.left && o.kind == kindSend {
		l.mu.Unlock()
		return // link.fail or clientStream.leave notifies the waiting caller
	}
	if !q.ordered && len(o.data) <= smallSize {
		q = &l.smallQueue
	}
	q.push(o)
	if o.call != nil {
		o.call.state.Store(serverReplying)
		o.counted = len(o.data)
		l.queuedReplyBytes.Add(int64(o.counted))
		l.queuedReplies++
	}
	wake := l.scheduleLocked(q)
	l.mu.Unlock()
	if wake {
		l.direct.Wake()
	}
}

// withdraw removes o from its queue. It reports whether writing has begun, and whether all has been
// written.
func (l *link) withdraw(o *outMessage) (begun, all bool) {
	l.mu.Lock()
	q := o.queue
	if q != nil {
		q.remove(o)
		o.data = nil
		if o.call != nil {
			l.uncountLocked(o)
		}
		l.scheduleLocked(q)
	}
	begun, all = o.begun, o.done
	if q != nil && o.kind == kindSend && begun {
		q.pushFront(&outMessage{kind: kindAbort, stream: o.stream})
		l.scheduleLocked(q)
	}
	ready := l.ready.Len() > 0
	l.mu.Unlock()
	if q != nil && ready {
		l.direct.Wake()
	}
	return begun, all
}

// reserveCredit takes credit for a message that is to be written past the queue with TryPost. It
// returns false if other messages wait or credit is lacking; otherwise settleCredit must be called.
func (l *link) reserveCredit(q *sendQueue, cost int) bool {
	l.mu.Lock()
	// A control frame may open the stream. A link that has failed drops queued messages, so none may follow them.
	ok := q.first == nil && q.credit >= cost && !q.left && len(l.control) == 0 && l.err == nil
	if ok {
		q.credit -= cost
		q.posting++
	}
	l.mu.Unlock()
	return ok
}

// settleCredit completes reserveCredit; ok reports whether the message was written. The session's
// writer may have started a round before it accepted the message. The next call of fill adds to
// that round, so it must not send later messages of the queue.
func (l *link) settleCredit(q *sendQueue, cost int, ok bool) bool {
	l.mu.Lock()
	q.posting--
	if ok {
		q.fromFill = l.fills + 2
	} else {
		q.credit += cost
	}
	wake := l.scheduleLocked(q)
	l.mu.Unlock()
	if wake {
		l.direct.Wake()
	}
	return ok
}

// fill writes waiting messages; the session's writer calls it when there is room. The queues take
// turns after each fragment.
func (l *link) fill(put func(code uint64, head, body []byte) bool) {
	l.mu.Lock()
	l.fills++
	room := l.fillControlLocked(put) && l.fillDatagramsLocked(put)
	postponed := 0 // queues that have to wait for a later call
	for room && l.ready.Len() > postponed {
		q := l.ready.First()
		if q.ordered && l.fills < q.fromFill {
			l.ready.Push(l.ready.Pop())
			postponed++
			continue
		}
		room = l.sendTurnLocked(q, put)
		if room {
			postponed = 0
			l.ready.Pop()
			q.inReady = false
			l.scheduleLocked(q)
		}
	}
	l.mu.Unlock()
	if postponed > 0 {
		l.direct.Wake()
	}
}

// sendTurnLocked writes one fragment of q, or small messages of that size. It returns false if
// there is no room.
func (l *link) sendTurnLocked(q *sendQueue, put func(code uint64, head, body []byte) bool) bool {
	for left := l.maxBody; left > 0 && q.canSend(l.maxBody); left -= maxHead {
		n, _ := q.first.nextFragment(l.maxBody)
		if !l.sendFragmentLocked(q, put) {
			return false
		}
		left -= n
	}
	return true
}

// sendFragmentLocked writes the next fragment of the first message in q. It returns false if there
// is no room.
func (l *link) sendFragmentLocked(q *sendQueue, put func(code uint64, head, body []byte) bool) bool {
	o := q.first
	n, cost := o.nextFragment(l.maxBody)
	last := o.sent+n == len(o.data)
	if last && o.call != nil {
		o.call.freeSlot() // before the peer can use the slot again
	}
	fr := o.nextFrame(n)
	if !put(uint64(fr.kind), fr.appendHead(l.head[:0]), o.data[o.sent:o.sent+n]) {
		return false
	}
	q.credit -= cost
	o.sent += n
	o.begun = true
	switch {
	case last:
		q.remove(o)
		l.doneLocked(o)
	case !q.ordered && o.sent%(fragmentsInRow*l.maxBody) == 0:
		q.moveBack(o)
	}
	return true
}

func (l *link) doneLocked(o *outMessage) {
	if o.call != nil {
		l.uncountLocked(o)
		o.call.recycleRequest()
	}
	o.data = nil
	o.done = true
	if o.allSent != nil {
		o.allSent <- struct{}{}
	}
	if o.conn != nil {
		o.conn.setSent()
	}
}

func (l *link) uncountLocked(o *outMessage) {
	l.queuedReplyBytes.Add(-int64(o.counted))
	l.queuedReplies--
}

// credit returns the credit in a frame. It is limited, so that sums fit into an int on every
// machine.
func credit(window uint32) int { return int(min(window, 1<<30)) }

func (l *link) addCredit(q *sendQueue, window uint32) {
	n := credit(window)
	l.mu.Lock()
	q.credit = min(q.credit, math.MaxInt32-n) + n
	wake := l.scheduleLocked(q)
	l.mu.Unlock()
	if wake {
		l.direct.Wake()
	}
}

// scheduleLocked makes fill send from q if possible, and reports whether to wake the session's
// writer.
func (l *link) scheduleLocked(q *sendQueue) bool {
	if q.inReady || !q.canSend(l.maxBody) {
		return false
	}
	q.inReady = true
	l.ready.Push(q)
	return true
}

func (q *sendQueue) canSend(maxBody int) bool {
	if q.first == nil || q.posting > 0 {
		return false
	}
	_, cost := q.first.nextFragment(maxBody)
	return q.credit >= cost
}

func (q *sendQueue) push(o *outMessage) {
	o.queue = q
	o.next = nil
	o.prev = q.last
	if q.last == nil {
		q.first = o
	} else {
		q.last.next = o
	}
	q.last = o
}

func (q *sendQueue) pushFront(o *outMessage) {
	o.queue = q
	o.next = q.first
	o.prev = nil
	if q.first == nil {
		q.last = o
	} else {
		q.first.prev = o
	}
	q.first = o
}

// moveBack moves the first message, o, behind those that take turns with it.
func (q *sendQueue) moveBack(o *outMessage) {
	at := o
	for range maxInterleaved - 1 {
		if at.next == nil {
			break
		}
		at = at.next
	}
	if at == o {
		return
	}
	q.remove(o)
	o.prev, o.next = at, at.next
	if at.next == nil {
		q.last = o
	} else {
		at.next.prev = o
	}
	at.next = o
	o.queue = q
}

func (q *sendQueue) remove(o *outMessage) {
	if o.prev == nil {
		q.first = o.next
	} else {
		o.prev.next = o.next
	}
	if o.next == nil {
		q.last = o.prev
	} else {
		o.next.prev = o.prev
	}
	o.queue = nil
	o.next = nil
	o.prev = nil
}

// nextFragment returns the size of the next fragment and the credit that it costs.
func (o *outMessage) nextFragment(maxBody int) (n, cost int) {
	n = min(len(o.data)-o.sent, maxBody)
	whole := n == len(o.data)
	switch {
	case o.conn != nil: // as much as there is credit for, but no tiny fragments
		if has := o.queue.credit; has >= smallSize {
			n = min(n, has)
		}
		return n, n
	case o.kind == kindSend && !o.begun:
		return n, n + overhead
	case o.kind == kindError || o.kind == kindAbort || o.kind == kindLeave || whole && n <= smallSize:
		return n, 0
	}
	return n, n
}

// nextFrame returns the frame for the next n bytes, without its body. After the kind of a whole
// message come those of its first and its later fragments.
func (o *outMessage) nextFrame(n int) frame {
	f := frame{
		kind: o.kind, code: o.code, id: o.id, stream: o.stream, index: o.index, timeout: o.timeout,
		total: uint32(len(o.data)), detail: o.detail,
	}
	switch {
	case o.conn != nil: // all fragments are alike
	case o.begun:
		f.kind = o.kind + 2
	case n < len(o.data):
		f.kind = o.kind + 1
	}
	if o.kind == kindSend || o.kind == kindAbort || o.kind == kindLeave {
		f.id = o.stream
	}
	return f
}

// A window limits what the peer may send in one direction of a stream. Callers pass the current
// time.
//
// If the session offers p2p.Direct, this is the only window: mtls then lifts its own, which grows
// by a similar rule (takeGrantLocked in mtls/channel.go). On other sessions both are active.
type window struct {
	size       int           // credit that the peer has, data that is not consumed yet, and owed, together
	min        int           // smallest size
	max        int           // largest size
	owed       int           // consumed, but not returned as credit yet
	lastReturn time.Time     // when credit was last returned
	switches   uint64        // link.switches when credit was last returned
	lastOther  time.Time     // when data for another window was last noticed
	remaining  atomic.Int64  // what the peer may still send
	grant      kind          // kind of the frame that returns credit
	conn       bool          // it belongs to a connection
	bulk       uint8         // 0 if the last two frames were small; only the reader uses it
	pace       *pace         // nil until credit is returned on a long link
	budget     *atomic.Int64 // what the size is taken from; nil if there is no common limit
	free       int           // the part of the size that is not taken from budget
}

const (
	// firstWindow is the initial and the smallest window for requests and for replies. It is small,
	// because small messages wait behind the data in flight, and grows if the round trip is long. With
	// half of it, four streams carry a quarter less, and small requests beside them are a seventh faster.
	firstWindow = 64 << 10
	// firstSendWindow is the initial window for one-way messages, most of which are small.
	firstSendWindow = 256 << 10
	// maxWindow limits windows for requests and replies. It can be large, because the credit is
	// returned when the data is copied.
	maxWindow = 16 << 20
	// maxSendWindow limits windows for one-way messages. Their credit is returned when they are
	// handled, so a stream uses that much memory if the handler is stuck.
	maxSendWindow = 1 << 20
	// sendWindowBudget limits the sum of the windows for one-way messages of a session. When it is
	// used up, further streams get minSendWindow, which does not grow. That must exceed two
	// fragments and the part of a large message whose credit is returned last.
	sendWindowBudget = 8 << 20
	minSendWindow    = 64 << 10

	// Streams contend for the connection if they return credit within contendedWithin.
	contendedWithin = 5 * time.Millisecond
	// exclusiveWindow is the size to which a window grows even if the round trip is short, as long
	// as no other data arrives. Both sides then sleep less often, which doubles the rate of 64 KiB
	// requests and raises that of a connection by two fifths. With 4 MiB, the data in flight does not fit
	// into the CPU caches, which costs 1.2 times the CPU time. Half of the window must be consumed within
	// exclusiveTime, the time that a new stream has to wait, and no other data may have arrived for
	// exclusiveAfter.
	exclusiveWindow = 1 << 20
	exclusiveTime   = 5 * time.Millisecond
	exclusiveAfter  = 100 * time.Millisecond

	// A link is long if its round trip exceeds longTrip. On shorter ones, the CPUs are the limit and
	// cause most of the delay, so windows are neither learned nor tightened.
	longTrip = 2 * time.Millisecond
	// maxLearnedWindow limits the first window of a connection, because the link may have become slower.
	maxLearnedWindow = 1 << 20
)

func (w *window) init(size, largest int, grant kind) {
	w.min = size
	w.size = size
	w.max = largest
	w.grant = grant
	w.remaining.Store(int64(size))
}

// initShared is like init for a window whose size is taken from a common budget. If that is used up, the
// window begins with the size least.
func (w *window) initShared(budget *atomic.Int64, least, size, largest int, grant kind) {
	w.budget = budget
	if !w.reserve(size) {
		w.free, size = least, least
	}
	w.init(size, largest, grant)
}

// initConnWindow begins the window of a connection with the size that the session has last found suitable.
// 1 MiB on a new connection then takes 3 or 4 round trips instead of 8. Most connections never use that
// size, so it may take only an eighth of the budget.
func (l *link) initConnWindow(w *window, grant kind) {
	budget, size := &l.quota.windows, firstWindow
	if budget.Load() > connBudget-connBudget/8 {
		size = max(size, int(l.learnedWindow.Load()))
	}
	w.initShared(budget, minConnWindow, size, maxWindow, grant)
	w.min, w.conn = min(w.min, firstWindow), true
}

// releaseBudget returns the size to the budget. Credit that is returned later does not make the window
// grow.
func (w *window) releaseBudget() {
	if w.budget != nil {
		w.budget.Add(int64(w.size - w.free))
		w.budget = nil
		w.max = 0
	}
}

// charge counts data that has arrived. It returns false if the peer had no credit for it.
func (w *window) charge(cost int) bool {
	w.bulk /= 2
	if cost > smallSize {
		w.bulk = 2
	}
	return w.remaining.Add(-int64(cost)) >= 0
}

// step returns how much has to be consumed before credit is returned.
func (w *window) step() int {
	if w.pace != nil && w.pace.tight {
		return w.size / 4
	}
	return w.size / 2
}

// returnCredit records that n bytes are consumed. The peer gets the credit when enough has
// accumulated.
func (l *link) returnCredit(w *window, stream uint32, n int) {
	l.mu.Lock()
	if w.owed+n < w.step() || l.err != nil { // without reading the clock
		w.owed += n
		l.mu.Unlock()
		return
	}
	now := time.Now()
	size := w.size
	n = w.consume(n, now, l.conditionsLocked(w, now))
	if w.conn && w.pace != nil && w.size != size {
		l.learnedWindow.Store(int32(min(w.size, maxLearnedWindow)))
	}
	l.lastWindow, l.lastReturn = w, now
	l.mu.Unlock()
	if n > 0 {
		l.sendControl(&frame{kind: w.grant, id: stream, window: uint32(n)})
	}
	l.ping(now)
}

// consume records that n bytes are consumed and returns the credit that the peer gets now. Credit
// is returned when half of the window is consumed, and the time that this took determines the new
// size:
//
//   - Less than two round trips, without congestion: the peer waits for credit, so the window is
//     doubled. If no other data arrives, it may also grow after a longer time, see exclusiveWindow.
//   - More than four round trips, while other streams are active: the window is only a queue in
//     which others wait, so it is halved.
//
// While small messages wait in a queue on a long link, the rule in pace.go applies instead.
func (w *window) consume(n int, now time.Time, cond conditions) int {
	w.owed += n
	if w.owed < w.step() {
		return 0
	}
	n, w.owed = w.owed, 0
	took, first := now.Sub(w.lastReturn), w.lastReturn.IsZero()
	w.lastReturn = now
	if w.pace == nil && cond.rtt > longTrip {
		w.pace = new(pace)
	}
	switch {
	case cond.rtt == 0 || first:
	case w.pace != nil && w.pace.record(n, took, now, cond):
		n += w.resize(w.tightSize(n, cond))
	case w.shouldGrow(took, cond):
		n += w.resize(min(2*w.size, w.max))
	case took > 4*cond.rtt && w.size > w.min && cond.contended:
		n += w.resize(max(w.size/2, w.min, w.size-n))
	}
	w.remaining.Add(int64(n))
	return n
}

// resize changes the size if the budget allows it, and returns the difference.
func (w *window) resize(size int) int {
	more := size - w.size
	if !w.reserve(more) {
		return 0
	}
	w.size = size
	return more
}

// conditions describe the connection when a window returns credit.
type conditions struct {
	rtt       time.Duration // without queueing; 0 if unknown
	congested bool          // much data is queued on the connection
	contended bool          // other streams are active
	exclusive bool          // no other data has arrived for a while
	delay     time.Duration // the round trip with queueing
	small     bool          // small messages of other streams have arrived within smallWithin
}

// shouldGrow reports whether to double the window after half of it was consumed within took.
func (w *window) shouldGrow(took time.Duration, cond conditions) bool {
	needed := took < 2*cond.rtt && !cond.congested
	harmless := cond.exclusive && took < exclusiveTime && w.size < exclusiveWindow
	return w.size < w.max && (needed || harmless || w.size < w.min)
}

// reserve takes n bytes from the common limit, if there is one, and reports whether that was
// possible. A negative n is given back.
func (w *window) reserve(n int) bool {
	if w.budget == nil {
		return true
	}
	if w.budget.Add(-int64(n)) >= 0 || n <= 0 {
		return true
	}
	w.budget.Add(int64(n))
	return false
}

func (l *link) conditionsLocked(w *window, now time.Time) conditions {
	switches := l.switches.Load()
	if switches-w.switches > 1 && !w.lastReturn.IsZero() { // one switch is to w itself
		w.lastOther = now
	}
	w.switches = switches
	if l.smallArrived.Load() {
		l.smallArrived.Store(false)
		l.lastSmall = now
	}
	since := now.Sub(w.lastOther)
	contended := l.lastWindow != w && now.Sub(l.lastReturn) < contendedWithin ||
		w.size > firstWindow && since < exclusiveAfter
	return conditions{
		rtt:       l.rtt.minRTT(),
		congested: l.rtt.congested(),
		contended: contended,
		exclusive: since >= exclusiveAfter,
		delay:     l.rtt.delay(now),
		small:     now.Sub(l.lastSmall) < smallWithin,
	}
}

// noteArrival records for which window data has arrived: nil for small requests and replies. Only
// the reader calls it.
func (l *link) noteArrival(w *window) {
	if w != l.lastArrival {
		l.lastArrival = w
		l.switches.Add(1)
		if w == nil || w.bulk == 0 {
			l.smallArrived.Store(true)
		}
	}
}

// A roundTrip measures the session's round-trip time, one ping at a time. Windows need it without
// queueing, which p2p.SessionStats does not have. Callers pass the current time.
type roundTrip struct {
	token    uint32
	sent     time.Time // when the current ping was sent, or zero
	lastPing time.Time
	pongs    int

	latest    time.Duration    // includes the time in queues
	minima    [2]time.Duration // of the current span and the previous one, or 0
	spanStart time.Time
}

const (
	firstPings = 4 // sent without a pause, because a single result may be too long
	pingEvery  = 100 * time.Millisecond
	// minSpan is the length of a span. The minimum of the current and the previous one is used, so
	// that a changed route counts after ten minutes at most.
	minSpan = 5 * time.Minute
)

func (r *roundTrip) ping(now time.Time) (token uint32, ok bool) {
	if !r.sent.IsZero() || r.pongs >= firstPings && now.Sub(r.lastPing) < pingEvery {
		return 0, false
	}
	r.sent, r.lastPing = now, now
	r.token++
	return r.token, true
}

func (r *roundTrip) pong(token uint32, now time.Time) {
	if token != r.token || r.sent.IsZero() {
		return
	}
	r.latest = max(now.Sub(r.sent), 1)
	r.sent = time.Time{}
	r.pongs++
	if now.Sub(r.spanStart) > minSpan {
		r.minima = [2]time.Duration{0, r.minima[0]}
		r.spanStart = now
	}
	if r.minima[0] == 0 || r.latest < r.minima[0] {
		r.minima[0] = r.latest
	}
}

// minRTT returns 0 if the round-trip time is unknown.
func (r *roundTrip) minRTT() time.Duration {
	if r.minima[1] == 0 || r.minima[0] > 0 && r.minima[0] < r.minima[1] {
		return r.minima[0]
	}
	return r.minima[1]
}

// delay returns the latest round-trip time, or the age of the current ping if that is longer.
func (r *roundTrip) delay(now time.Time) time.Duration {
	if r.sent.IsZero() {
		return r.latest
	}
	return max(r.latest, now.Sub(r.sent))
}

func (r *roundTrip) congested() bool { return r.latest > 2*r.minRTT() }

func (l *link) ping(now time.Time) {
	l.mu.Lock()
	token, ok := l.rtt.ping(now)
	l.mu.Unlock()
	if ok {
		l.sendControl(&frame{kind: kindPing, id: token})
	}
}

func (l *link) onPong(f *frame) {
	now := time.Now()
	l.mu.Lock()
	l.rtt.pong(f.id, now)
	more := l.rtt.pongs < firstPings
	l.mu.Unlock()
	if more {
		l.ping(now)
	}
}
