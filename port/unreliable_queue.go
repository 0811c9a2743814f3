package port

import (
	"time"

	"kith/internal/fresh"
	"kith/internal/optional"
	"kith/internal/ring"
)

const (
	// maxQueuedDatagrams and maxDatagramBytes limit the messages that wait at a port; the oldest
	// are dropped. A sender has 2,000 messages of 64 bytes in flight, so with room for 1,024, a
	// handler that did nothing lost 30 % of a burst of 10,000.
	maxQueuedDatagrams = 16 << 10
	maxDatagramBytes   = 1 << 20
	// If more than steadyDatagrams or steadyDatagramBytes have waited, and the queue has not been empty
	// within burstTime, they are its limits. A longer queue would only give a slow handler older data.
	steadyDatagrams     = 1024
	steadyDatagramBytes = 512 << 10
	burstTime           = 250 * time.Millisecond
)

// An inDatagram waits for a handler.
type inDatagram struct {
	stream  *serverStream
	data    []byte
	arrived time.Duration // since pool.epoch
}

// A datagramQueue has the unreliable messages that wait at a port. Package fresh explains how they stay recent.
// pool.mu protects it.
type datagramQueue struct {
	ring.Queue[inDatagram]
	bytes      int
	burstBegan time.Duration // see isFull; 0 if there is no burst
	heldBack   bool          // since the queue was empty, a message has waited although there was a worker for it

	arrived, served int64
	backlog         fresh.Backlog
	window          fresh.Window
	pauses          int

	senders senderQueues // instead of Queue, if the port has a maximum age
}

// waiting returns the number of messages.
func (q *datagramQueue) waiting() int { return q.Len() + q.senders.count }

// hasNext reports whether a message waits for a worker, and not for the end of its sender's turn.
func (q *datagramQueue) hasNext() bool { return q.Len() > 0 || q.senders.ready.Len() > 0 }

func (p *pool) pushDatagrams(st *serverStream, now time.Duration, messages ...[]byte) {
	st.countCalls(uint64(len(messages)))
	s := st.svc
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return
	}
	if s.maxAge > 0 {
		for _, data := range messages {
			s.queueAgingLocked(st, data, now)
		}
	} else {
		p.queueDatagramsLocked(st, now, messages)
	}
	p.scheduleLocked(s)
	p.wakeLocked()
}

func (p *pool) queueDatagramsLocked(st *serverStream, now time.Duration, messages [][]byte) {
	s := st.svc
	q := &s.datagrams
	q.arrived += int64(len(messages))
	if q.Len() == 0 {
		q.burstBegan, q.heldBack = 0, false
	}
	overloaded := s.isOverloadedLocked(now)
	for _, data := range messages {
		p.queueDatagramLocked(inDatagram{st, data, now}, overloaded)
	}
}

func (p *pool) queueDatagramLocked(d inDatagram, overloaded bool) {
	s, now := d.stream.svc, d.arrived
	q := &s.datagrams
	for q.Len() > 0 && (q.isFull(now, len(d.data), s.unusedWorkersLocked()) || (overloaded && now-q.First().arrived > fresh.MaxWait)) {
		q.pop()
		p.waiting--
		s.drops.Add(1)
	}
	p.waiting++
	q.Push(d)
	q.bytes += len(d.data)
}

func (s *service) isOverloadedLocked(now time.Duration) bool {
	q, p := &s.datagrams, &s.mux.pool
	if q.Len() == 0 && s.takesDatagramLocked() && p.mayUseLocked(s) {
		q.backlog = fresh.Backlog{}
		return false
	}
	served := q.served
	if f, ok := s.handler.(optional.Forwarder); ok {
		served -= int64(f.UnconfirmedMessages())
	}
	return q.backlog.Overloaded(now, q.arrived, served)
}

// takesDatagramLocked reports whether the handler would do more with another message than let it wait.
func (s *service) takesDatagramLocked() bool {
	q := &s.datagrams
	takes := q.pauses == 0 && (!q.window.Limited() || q.window.HasRoom(s.mux.pool.now()))
	q.heldBack = q.heldBack || !takes
	return takes
}

// unusedWorkersLocked returns how many of the messages that are held back could have had a worker. They do not count
// against the limits of the queue, so holding them back loses nothing of a burst.
func (s *service) unusedWorkersLocked() int {
	if !s.datagrams.heldBack {
		return 0
	}
	p := &s.mux.pool
	return max(0, p.maxPerPort+p.maxNested*3/4-s.running)
}

// isFull reports whether the oldest message must make way for one of this size. The exempt messages do not count.
func (q *datagramQueue) isFull(now time.Duration, size, exempt int) bool {
	exempt = min(exempt, q.Len())
	count, bytes := q.Len()-exempt, q.bytes-exempt*MaxUnreliable
	if count < steadyDatagrams && bytes < steadyDatagramBytes {
		return false
	}
	if q.burstBegan == 0 {
		q.burstBegan = max(now, 1)
	}
	return now-q.burstBegan > burstTime || count >= maxQueuedDatagrams || bytes+size > maxDatagramBytes
}

func (q *datagramQueue) pop() inDatagram {
	d := q.Pop()
	q.bytes -= len(d.data)
	return d
}

// startDatagramLocked moves the next message to a job, which must be passed to done.
func (s *service) startDatagramLocked(j *job, now time.Duration) {
	s.datagrams.window.Start(now)
	if s.maxAge > 0 {
		j.turn = s.startTurnLocked(now)
		j.datagram = inDatagram{stream: j.turn.queue.stream, data: j.turn.message.data}
		return
	}
	j.datagram = s.datagrams.pop()
	if st := j.datagram.stream; st.datagramContext == nil {
		st.datagramContext = fresh.WithPort(st.link.ctx, s)
	}
}

func (q *datagramQueue) done(j *job, now time.Duration) {
	if j.turn != nil && !j.turn.kept {
		j.turn.endLocked()
	}
	if j.rejected {
		q.window.Cancel()
		return
	}
	q.served++
	q.window.Done(j.started, now)
}

func (j *job) runDatagram() {
	d := &j.datagram
	j.svc.bytesIn.Add(uint64(len(d.data)))
	ctx := d.stream.datagramContext
	if j.turn != nil {
		ctx = fresh.WithPort(d.stream.link.ctx, j.turn)
	}
	j.handle(ctx, d.stream.link, payload{data: d.data})
}

var _ fresh.Port = (*service)(nil)

func (s *service) Pause()  { s.addPauses(1) }
func (s *service) Resume() { s.addPauses(-1) }

func (s *service) addPauses(n int) {
	p := &s.mux.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	s.datagrams.pauses += n
	p.scheduleLocked(s)
	p.wakeLocked()
}
