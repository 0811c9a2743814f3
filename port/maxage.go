package port

import (
	"context"
	"errors"
	"fmt"
	"time"

	"kith/internal/fresh"
	"kith/internal/inband"
	"kith/internal/optional"
	"kith/internal/ring"
)

// ErrInvalidMaxAge means that the age of [MaxAge] is out of range, or that the port cannot have one.
var ErrInvalidMaxAge = errors.New("invalid maximum age")

// MaxAge returns h as the handler of a port of mode Unreliable whose messages replace each other, such as positions.
// A message that has waited for longer than age in a queue of Kith, at its sender or at the port, is dropped if its
// Client has sent a newer one. The port handles one message of each Client at a time, and different Clients in parallel.
//
// Handle returns [ErrInvalidMaxAge] for other modes, and unless age is between a millisecond and an hour. Pass the result
// to Handle or [ReuseData]. Inside another handler it cannot set the age, so its messages fail with the same error.
func MaxAge(age time.Duration, h Handler) Handler {
	if r, ok := h.(reusing); ok {
		return reusing{aging{r.Handler, age}}
	}
	return aging{h, age}
}

type aging struct {
	handler Handler
	age     time.Duration
}

// Handle is called only if the port has not seen a.
func (a aging) Handle(ctx context.Context, m *Message) ([]byte, error) {
	if fresh.PortOf(ctx) != nil && fresh.TurnOf(ctx) == nil {
		return nil, fmt.Errorf("port: %w: MaxAge is inside another handler; apply it last", ErrInvalidMaxAge)
	}
	return a.handler.Handle(ctx, m)
}

var _ inband.Restricted = aging{}

func (a aging) Callers() inband.List { return inband.ListOf(a.handler) }

var _ optional.Numbered = aging{}

func (a aging) SetChosenPort(number uint16) { setChosenPort(a.handler, number) }

func (r reusing) SetChosenPort(number uint16) { setChosenPort(r.Handler, number) }

func setChosenPort(h Handler, number uint16) {
	if numbered, ok := h.(optional.Numbered); ok {
		numbered.SetChosenPort(number)
	}
}

// splitMaxAge returns the arguments of MaxAge if h is its result, and otherwise h and 0.
func splitMaxAge(h Handler, mode Mode) (Handler, time.Duration, error) {
	a, ok := h.(aging)
	_, twice := a.handler.(aging)
	switch {
	case !ok:
		return h, 0, nil
	case twice:
		return nil, 0, fmt.Errorf("%w: it is set twice", ErrInvalidMaxAge)
	case mode != Unreliable:
		return nil, 0, fmt.Errorf("%w: it needs mode unreliable, not %v", ErrInvalidMaxAge, mode)
	case a.age < fresh.MinAge || a.age > fresh.MaxAge:
		return nil, 0, fmt.Errorf("%w: %v: want 1ms to 1h", ErrInvalidMaxAge, a.age)
	}
	return a.handler, a.age, nil
}

// sendUnlessOutdated sends an unreliable message that may have waited in a fresh.Line.
func (s *clientStream) sendUnlessOutdated(ctx context.Context, data []byte) error {
	if s.sender.OutdatedInLine(ctx) && len(data) <= s.maxSize() { // a message that is too large is still an error
		s.link.mux.sent.drops.Add(1)
		return nil
	}
	return s.sendUnreliable(data)
}

// A senderQueue has the messages of one stream that wait at a port with a maximum age. pool.mu protects it.
type senderQueue struct {
	ring.Queue[agingMessage]
	stream *serverStream
	sender *fresh.Sender
	busy   bool // it has a turn
}

type agingMessage struct {
	data  []byte
	stamp fresh.Stamp
}

// senderQueues replace the common queue of a port that has a maximum age. pool.mu protects them.
type senderQueues struct {
	ready        ring.Queue[*senderQueue] // have messages, and no turn
	count, bytes int                      // of all waiting messages
}

func (s *service) queueAgingLocked(st *serverStream, data []byte, now time.Duration) {
	all := &s.datagrams.senders
	if st.aging == nil {
		st.aging = &senderQueue{stream: st, sender: fresh.NewSender(s.maxAge)}
	}
	q := st.aging
	if q.Len() == 0 && !q.busy {
		if all.ready.Len() >= maxQueuedDatagrams { // streams can be opened and left without limit
			s.drops.Add(1)
			return
		}
		all.ready.Push(q)
	}
	q.Push(agingMessage{data, q.sender.Stamp(now)})
	all.count++
	all.bytes += len(data)
	s.mux.pool.waiting++
	s.trimLocked(q, now)
}

// trimLocked drops the outdated messages of a sender, and its oldest ones while the port is full. The newest one stays,
// so a sender that floods the port cannot displace the others.
func (s *service) trimLocked(q *senderQueue, now time.Duration) {
	all := &s.datagrams.senders
	for q.Len() > 1 && (q.First().stamp.Outdated(now) || all.count > maxQueuedDatagrams || all.bytes > maxDatagramBytes) {
		all.pop(q)
		s.mux.pool.waiting--
		s.drops.Add(1)
	}
}

func (all *senderQueues) pop(q *senderQueue) agingMessage {
	m := q.Pop()
	all.count--
	all.bytes -= len(m.data)
	return m
}

// A senderTurn lasts while a message of a sender is handled.
type senderTurn struct {
	*service
	queue *senderQueue

	// Protected by pool.mu.
	message     agingMessage
	kept, ended bool
}

var _ fresh.Turn = (*senderTurn)(nil)

// startTurnLocked removes the next message of the sender that has waited longest.
func (s *service) startTurnLocked(now time.Duration) *senderTurn {
	all := &s.datagrams.senders
	q := all.ready.Pop()
	q.busy = true
	s.trimLocked(q, now)
	return &senderTurn{service: s, queue: q, message: all.pop(q)}
}

func (t *senderTurn) Renew() []byte {
	p := &t.mux.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := p.now(); !t.ended && t.message.stamp.Outdated(now) {
		t.trimLocked(t.queue, now)
		t.message = t.datagrams.senders.pop(t.queue)
		p.waiting--
		t.drops.Add(1)
	}
	return t.message.data
}

func (t *senderTurn) Keep() {
	p := &t.mux.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	t.kept = true
}

func (t *senderTurn) End() {
	p := &t.mux.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	t.endLocked()
	p.scheduleLocked(t.service)
	p.wakeLocked()
}

func (t *senderTurn) endLocked() {
	if t.ended {
		return
	}
	t.ended, t.queue.busy = true, false
	if t.queue.Len() > 0 {
		t.datagrams.senders.ready.Push(t.queue)
	}
}
