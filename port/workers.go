package port

import (
	"sync"
	"sync/atomic"
	"time"

	"kith/internal/ring"
)

// A pool runs the handlers of all ports on a limited number of goroutines.
//
// It increases the request rate, because waking a goroutine costs more than most handlers. A worker
// takes one request after the other, and only one worker, the last that became idle, is woken for
// every perWake requests.
//
// So that a blocked handler does not delay the requests behind it, a timer checks after each tick how
// much waiting work has been taken since the last one. If it is little, the awake workers are stuck
// in handlers, and more are woken. No port gets more than three quarters of the workers, so that
// hanging handlers leave some for other ports. The limits rise for handlers that make calls of their
// own, see nested.go.
type pool struct {
	mux *Mux

	mu         sync.Mutex // protects the fields below; never held while waiting
	ready      ring.Queue[*service]
	full       []*service      // have work, but had reached their limit at the last tick
	idle       []chan struct{} // one channel for each idle worker; closing it stops the worker
	workers    int
	maxWorkers int
	maxPerPort int // workers that one port may use
	maxNested  int // see nested.go; 0 if the limits are fixed
	maxQueue   int // requests that may wait at one port
	jobsTaken  uint64
	jobsSeen   uint64 // jobsTaken at the last tick
	ticker     *time.Timer
	ticking    time.Duration    // for which ticker was set, or 0 if it is not running
	watch      *time.Timer      // calls rejectBlocked
	watching   bool             // watch is running
	spare      *job             // for serverCall.Run, or nil
	batches    []*datagramBatch // those that may contain unclaimed messages for other workers
	links      int              // number of links; idle workers stop with the last one
	running    int              // number of jobs
	waiting    int              // requests, streams with one-way messages, and unreliable messages
	closed     bool
	loops      sync.WaitGroup
}

const (
	perWake  = 8                // requests for each worker that is woken
	maxIdle  = 32               // idle workers to keep
	tick     = time.Millisecond // interval at which the pool looks for stuck workers
	slowTick = 10 * tick        // the same if no more workers are allowed at the moment
	stuckAge = 2                // ticks after which a worker with unreliable messages counts as stuck
)

// work waits for a worker: a request, or a stream that has one-way messages.
type work struct {
	svc    *service
	call   *serverCall
	stream *serverStream
}

// drop releases the memory of work that no worker will take, because the pool is closed.
func (w work) drop() {
	if w.call != nil {
		w.call.releaseBudget()
		return
	}
	l := w.stream.link
	for more := true; more; more = w.stream.more() {
		for _, it := range w.stream.take().items {
			l.mux.budget.release(l, it.held)
		}
	}
}

// push queues what a link has received. Requests are rejected if the queue of their port is full.
func (p *pool) push(works []work) {
	var over []*serverCall
	var dropped []work
	calls, streams := 0, 0
	p.mu.Lock()
	for i := range works {
		w := &works[i]
		switch {
		case p.closed:
			dropped = append(dropped, *w)
		case w.stream != nil:
			p.waiting++
			streams++
			w.svc.queue.Push(*w)
			p.scheduleLocked(w.svc)
		case w.svc.waiting >= p.maxQueue:
			over = append(over, w.call)
		default:
			p.waiting++
			w.svc.waiting++
			calls++
			w.svc.queue.Push(*w)
			p.scheduleLocked(w.svc)
		}
	}
	p.wakeLocked(streams + (calls+perWake-1)/perWake)
	p.mu.Unlock()
	p.reject(over, "the port's queue is full")
	for _, w := range dropped {
		w.drop()
	}
}

func (p *pool) pushDatagram(s *service, d inDatagram) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return
	}
	for !s.hasRoom(d) {
		s.popDatagram()
		p.waiting--
		s.drops.Add(1)
	}
	p.waiting++
	s.datagrams.Push(d)
	s.datagramBytes += len(d.data)
	if idle := !s.inReady && s.running == 0; idle {
		p.scheduleLocked(s)
		p.wakeLocked(1)
	} else if s.datagrams.Len()%maxBatchDatagrams == 0 {
		p.scheduleLocked(s)
		p.wakeLocked(1)
	}
}

// scheduleLocked makes s ready if it has work and may use another worker.
func (p *pool) scheduleLocked(s *service) {
	switch {
	case s.inReady || s.queue.Len() == 0 && s.datagrams.Len() == 0:
	case p.mayUseLocked(s):
		s.inReady = true
		p.ready.Push(s)
	case !s.inFull:
		s.inFull = true
		p.full = append(p.full, s)
		p.tickLocked(slowTick)
		p.watchLocked()
	}
}

func (p *pool) wakeLocked(n int) {
	if p.ready.Len() == 0 || p.closed {
		return
	}
	for range n {
		if k := len(p.idle); k > 0 {
			p.idle[k-1] <- struct{}{} // never blocks: the channel has room for one and is empty
			p.idle = p.idle[:k-1]
		} else if p.mayStartLocked() {
			p.workers++
			p.loops.Go(func() { p.runWorker(job{}) })
		} else {
			break
		}
	}
	if len(p.idle) > 0 || p.mayStartLocked() {
		p.tickLocked(tick)
	} else {
		p.tickLocked(slowTick)
		p.watchLocked()
	}
}

// runWorker runs jobs until the worker has to stop. The first job, j, is empty or the rest of one
// that another worker could not finish.
func (p *pool) runWorker(j job) {
	park := make(chan struct{}, 1)
	j.lap.together = true
	defer func() {
		if j.svc != nil { // the handler has called runtime.Goexit
			p.continueJob(&j)
		}
	}()
	if j.svc != nil {
		j.run()
	}
	for p.next(&j, park) {
		j.run()
	}
}

// continueJob starts another worker after a handler has called runtime.Goexit.
func (p *pool) continueJob(j *job) {
	j.exited()
	p.loops.Go(func() { p.runWorker(*j) })
}

// next finishes the last job and waits for another. It returns false if the worker has to stop.
func (p *pool) next(j *job, park chan struct{}) bool {
	p.mu.Lock()
	if j.more && p.closed {
		j.more = false
		defer work{stream: j.stream}.drop() // without the lock
	}
	p.doneLocked(j)
	for p.ready.Len() == 0 {
		if p.closed || p.links == 0 || len(p.idle) >= maxIdle {
			p.workers--
			p.mu.Unlock()
			j.lap.end()
			return false
		}
		p.idle = append(p.idle, park)
		p.mu.Unlock()
		j.lap.end()
		if _, ok := <-park; !ok {
			return false
		}
		p.mu.Lock()
	}
	p.takeLocked(j)
	p.mu.Unlock()
	return true
}

func (p *pool) takeLocked(j *job) {
	s := p.ready.Pop()
	s.inReady = false
	p.startLocked(s)
	j.svc = s
	switch {
	case s.datagrams.Len() > 0:
		if j.datagrams == nil {
			j.datagrams = new(datagramBatch)
		}
		p.takeDatagramsLocked(s, j.datagrams)
	default:
		w := s.queue.Pop()
		p.waiting--
		j.call, j.stream = w.call, w.stream
		if w.call != nil {
			s.waiting--
		}
	}
	p.scheduleLocked(s)
}

func (p *pool) startLocked(s *service) {
	s.running++
	p.running++
	p.jobsTaken++
	s.taken++
}

func (p *pool) doneLocked(j *job) {
	s := j.svc
	if s == nil {
		return
	}
	s.running--
	p.running--
	if j.more {
		p.waiting++
		s.queue.Push(work{svc: s, stream: j.stream})
	}
	if j.call == nil && j.stream == nil {
		p.endBatchLocked(j.datagrams)
	}
	p.scheduleLocked(s)
	*j = job{datagrams: j.datagrams, slab: j.slab, lap: j.lap}
}

// A job is one request, the waiting one-way messages of a stream, or some unreliable messages of a
// port.
type job struct {
	svc       *service
	call      *serverCall
	stream    *serverStream
	messages  *messageBatch
	datagrams *datagramBatch // kept by the worker; used if call and stream are nil
	next      int            // the message of messages that is being handled
	owed      int            // credit to return to the peer
	more      bool           // stream has more messages by now
	lap       lap            // kept by the worker
	slab      []Message      // unused ones; kept by the worker
	reused    Message        // the argument of every handler, with ReuseData
}

func (j *job) run() {
	switch {
	case j.call != nil:
		j.call.run(j)
	case j.stream != nil:
		j.runMessages()
	default:
		j.runDatagrams()
	}
}

// runMessages handles the one-way messages of a stream. Their credit is returned as they are
// handled, a quarter of the first window at a time.
func (j *job) runMessages() {
	st, s := j.stream, j.svc
	if j.messages == nil {
		j.messages = st.take()
		s.bytesIn.Add(uint64(j.messages.bytes))
		st.caller.calls.Add(uint64(len(j.messages.items)))
	}
	l, b := st.link, j.messages
	for ; j.next < len(b.items); j.next++ {
		j.handle(l, b.items[j.next].data)
		j.handled()
	}
	st.returnCredit(j.owed)
	b.recycle()
	j.messages, j.more = nil, st.more()
	if l.relayed {
		st.sendLeft()
	}
}

func (j *job) handled() {
	it, l := &j.messages.items[j.next], j.stream.link
	l.mux.budget.release(l, it.held)
	it.large.recycle()
	it.data, it.large = nil, nil
	j.owed += it.cost
	if j.owed >= firstSendWindow/4 {
		j.stream.returnCredit(j.owed)
		j.owed = 0
	}
}

func (j *job) runDatagrams() {
	for d, ok := j.datagrams.claim(); ok; d, ok = j.datagrams.claim() {
		j.svc.bytesIn.Add(uint64(len(d.data)))
		j.handle(d.link, d.data)
	}
}

func (j *job) handle(l *link, data []byte) {
	s := j.svc
	if s.removed.Load() {
		s.drops.Add(1)
		return
	}
	if _, err := s.callHandler(l.ctx, j.message(l, data), &j.lap); err != nil && expected(err) == nil {
		s.countFailure(err)
		s.mux.log().Debug("port handler failed", "port", s.number, "peer", l.peerName, "err", err)
		return
	}
	s.countSuccess()
}

const messageSlab = 8 // Messages that are allocated together; one that is kept keeps all in memory

// message returns the argument for the handler.
func (j *job) message(l *link, data []byte) *Message {
	var m *Message
	switch {
	case j.svc.reuse:
		m = &j.reused
	case len(data) > maxSmall:
		m = new(Message)
	default:
		if len(j.slab) == 0 {
			j.slab = make([]Message, messageSlab)
		}
		m, j.slab = &j.slab[0], j.slab[1:]
	}
	*m = Message{Data: data, From: l.peer, Caller: l.callerName(), Port: j.svc.number, Mode: j.svc.mode}
	return m
}

// exited finishes the message whose handler has called runtime.Goexit. Another worker continues the
// job.
func (j *job) exited() {
	j.svc.logPanic(errGoexit)
	switch {
	case j.call != nil:
		j.call.respond(j.svc, nil, errGoexit)
		j.call.cancel(errGoexit)
		j.call.releaseBudget()
		j.call = nil
	case j.stream != nil:
		j.handled()
		j.next++
	}
}

// tickLocked calls tick after d or earlier.
func (p *pool) tickLocked(d time.Duration) {
	if p.ticking != 0 && p.ticking <= d {
		return
	}
	p.ticking = d
	p.jobsSeen = p.jobsTaken
	if p.ticker == nil {
		p.ticker = time.AfterFunc(d, p.tick)
	} else {
		p.ticker.Reset(d)
	}
}

// tick wakes workers if all awake ones are stuck in handlers, and returns to the queue what stuck
// workers have not begun. The timer stops when there is no work to take.
func (p *pool) tick() {
	p.mu.Lock()
	p.ticking = 0
	var rejected []*serverCall
	if !p.closed {
		taken := int(p.jobsTaken - p.jobsSeen)
		rejected = p.raiseLimitsLocked()
		p.wakeMoreLocked(taken)
	}
	p.mu.Unlock()
	p.reject(rejected, tooManyNested)
}

// wakeMoreLocked wakes workers if fewer jobs than that were taken since the last tick.
func (p *pool) wakeMoreLocked(taken int) {
	n := p.reclaimLocked()
	if len(p.batches) > 0 {
		p.tickLocked(tick)
	}
	if taken == 0 {
		n = max(n, 1)
	}
	for range p.ready.Len() {
		s := p.ready.Pop()
		p.ready.Push(s)
		n = max(n, s.queue.Len()/perWake-taken)
	}
	p.wakeLocked(n)
}

func (p *pool) addLinks(n int) {
	p.mu.Lock()
	p.links += n
	var idle []chan struct{}
	if p.links == 0 {
		idle, p.idle = p.idle, nil
		p.workers -= len(idle)
	}
	p.mu.Unlock()
	for _, park := range idle {
		close(park)
	}
}

// close stops idle workers at once, and the others after their job. Waiting work is dropped.
func (p *pool) close() {
	p.mu.Lock()
	p.closed = true
	dropped := p.takeAllLocked()
	idle := p.idle
	p.idle = nil
	p.workers -= len(idle)
	for _, t := range []*time.Timer{p.ticker, p.watch} {
		if t != nil {
			t.Stop()
		}
	}
	p.mu.Unlock()
	for _, park := range idle {
		close(park)
	}
	for _, w := range dropped {
		w.drop()
	}
}

// takeAllLocked empties the queues of all ports.
func (p *pool) takeAllLocked() (works []work) {
	services := p.full
	p.full = nil
	for p.ready.Len() > 0 {
		services = append(services, p.ready.Pop())
	}
	for _, s := range services {
		p.waiting -= s.queue.Len()
		s.waiting = 0
		for s.queue.Len() > 0 {
			works = append(works, s.queue.Pop())
		}
	}
	return works
}

func (p *pool) load() (running, waiting int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.running, p.waiting
}

// A datagramBatch contains unreliable messages that a worker has taken. The worker claims them one
// by one. If it gets stuck, the pool returns the others to the queue, where other workers can take
// them and the limits of the queue apply.
type datagramBatch struct {
	svc       *service
	datagrams []inDatagram
	next      atomic.Int64 // the first unclaimed message

	// Protected by pool.mu.
	taken int  // messages that have not been returned to the queue
	index int  // in pool.batches, or -1
	age   int8 // ticks since a worker took it; at stuckAge the worker counts as stuck
}

const (
	// maxBatchDatagrams is the number of unreliable messages that a worker takes at a time, because
	// taking one costs more than most handlers. Each stuck worker of the port halves it.
	maxBatchDatagrams = 64
	// maxTakenDatagrams limits the messages that all workers of a port have taken. Beyond it, each
	// takes one at a time.
	maxTakenDatagrams = 256
)

// claim takes the next message of the batch. b may be nil.
func (b *datagramBatch) claim() (d inDatagram, ok bool) {
	if b == nil {
		return inDatagram{}, false
	}
	i := b.next.Add(1) - 1
	if i >= int64(len(b.datagrams)) {
		return inDatagram{}, false
	}
	d, b.datagrams[i] = b.datagrams[i], inDatagram{}
	return d, true
}

func (p *pool) takeDatagramsLocked(s *service, b *datagramBatch) {
	n := min(s.datagrams.Len(), max(1, min(maxBatchDatagrams>>s.stuckWorkers, maxTakenDatagrams-s.takenDatagrams)))
	b.datagrams = b.datagrams[:0]
	for range n {
		b.datagrams = append(b.datagrams, s.popDatagram())
	}
	b.svc, b.taken, b.index, b.age = s, n, -1, 0
	b.next.Store(0)
	s.takenDatagrams += n
	p.waiting -= n
	if n > 1 {
		b.index = len(p.batches)
		p.batches = append(p.batches, b)
		p.tickLocked(tick)
	}
}

// endBatchLocked finishes a batch without unclaimed messages. b may be nil or already finished.
func (p *pool) endBatchLocked(b *datagramBatch) {
	if b == nil {
		return
	}
	b.svc.takenDatagrams -= b.taken
	b.taken = 0
	if b.age == stuckAge {
		b.svc.stuckWorkers--
		b.age = 0
	}
	p.unlistLocked(b)
}

func (p *pool) unlistLocked(b *datagramBatch) {
	if b.index < 0 {
		return
	}
	last := p.batches[len(p.batches)-1]
	p.batches[b.index], last.index = last, b.index
	p.batches[len(p.batches)-1] = nil
	p.batches = p.batches[:len(p.batches)-1]
	b.index = -1
}

// reclaimLocked puts messages that workers have not claimed after stuckAge ticks back into the queue,
// and returns the number of batches that had such messages.
func (p *pool) reclaimLocked() (batches int) {
	for i := len(p.batches) - 1; i >= 0; i-- {
		b := p.batches[i]
		b.age++
		if b.age < stuckAge {
			continue
		}
		p.unlistLocked(b)
		b.svc.stuckWorkers++
		left := b.datagrams[min(b.next.Swap(int64(len(b.datagrams))), int64(len(b.datagrams))):]
		if len(left) == 0 {
			continue
		}
		batches++
		b.taken -= len(left)
		b.svc.takenDatagrams -= len(left)
		p.requeueLocked(b.svc, left)
		clear(left)
	}
	return batches
}

// requeueLocked puts messages in front of later ones. If there is no room for all, the oldest are
// dropped.
func (p *pool) requeueLocked(s *service, datagrams []inDatagram) {
	n := len(datagrams)
	for n > 0 && s.hasRoom(datagrams[n-1]) {
		n--
		s.datagrams.PushFront(datagrams[n])
		s.datagramBytes += len(datagrams[n].data)
		p.waiting++
	}
	s.drops.Add(uint64(n))
	p.scheduleLocked(s)
}

// The caller holds pool.mu.
func (s *service) hasRoom(d inDatagram) bool {
	return s.datagrams.Len() < maxQueuedDatagrams && s.datagramBytes+len(d.data) <= maxDatagramBytes
}

// The caller holds pool.mu.
func (s *service) popDatagram() inDatagram {
	d := s.datagrams.Pop()
	s.datagramBytes -= len(d.data)
	return d
}
