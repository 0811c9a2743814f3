package port

import (
	"context"
	"encoding/binary"
	"errors"
	"sync"
	"time"
)

// MaxUnreliable is the size, in bytes, of the largest unreliable message. It fits into a QUIC
// packet on every path. If a transport has shorter datagrams, the limit is lower.
const MaxUnreliable = 1140

const (
	// maxUnsentDatagrams limits the messages that wait for a session without a datagram carrier;
	// the oldest are dropped.
	maxUnsentDatagrams = 256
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
	// datagramHead is the size of the stream id in front of a message.
	datagramHead = 4
	// carrierWait is how long Connect waits for a datagram carrier, which then carries already the
	// first message. The attempt continues until carrierTimeout, and the next one follows
	// carrierRetry after a failure, so that a network without UDP delays only one Connect.
	carrierWait    = 300 * time.Millisecond
	carrierTimeout = 3 * time.Second
	carrierRetry   = 30 * time.Second
)

// An outDatagram waits for the session, an inDatagram for a handler.
type outDatagram struct {
	stream uint32
	data   []byte
}

type inDatagram struct {
	link *link
	data []byte
}

// sendUnreliable never blocks. It fails only if the message is too large.
func (s *clientStream) sendUnreliable(data []byte) error {
	l := s.link
	if most := s.maxSize(); len(data) > most {
		return &TooLargeError{Size: len(data), Limit: most}
	}
	if l.hasCarrier() {
		h := heads.Get().(*[maxHead]byte)
		if !l.datagrams.SendDatagram(binary.BigEndian.AppendUint32(h[:0], s.id), data) {
			l.mux.sent.drops.Add(1)
		}
		heads.Put(h)
		return nil
	}
	l.mu.Lock()
	queued := l.unsent.Len() > 0
	l.mu.Unlock()
	if queued || !l.tryPost(&frame{kind: kindDatagram, id: s.id}, data) {
		l.queueDatagram(s.id, data)
	}
	return nil
}

func (s *clientStream) maxSize() int {
	if s.mode == Unreliable && s.link.datagrams != nil {
		return min(s.maxMessage, s.link.datagrams.MaxDatagram()-datagramHead)
	}
	return s.maxMessage
}

func (l *link) queueDatagram(stream uint32, data []byte) {
	d := outDatagram{stream, append([]byte(nil), data...)}
	l.mu.Lock()
	if l.err != nil {
		l.mu.Unlock()
		return
	}
	if l.unsent.Len() == maxUnsentDatagrams {
		l.unsent.Pop()
		l.mux.sent.drops.Add(1)
	}
	l.unsent.Push(d)
	l.mu.Unlock()
	l.direct.Wake()
}

func (l *link) fillDatagramsLocked(put func(code uint64, head, body []byte) bool) bool {
	for l.unsent.Len() > 0 {
		d := l.unsent.First()
		f := frame{kind: kindDatagram, id: d.stream}
		if !put(uint64(kindDatagram), f.appendHead(l.head[:0]), d.data) {
			return false
		}
		l.unsent.Pop()
	}
	return true
}

// A datagramState records the attempts to send datagrams beside the session.
type datagramState struct {
	mu    sync.Mutex
	tried time.Time     // when the last attempt has begun, or finished
	busy  chan struct{} // closed when the current attempt has finished; nil if there is none
	err   error
}

// ensureCarrier opens a datagram carrier and waits a moment for it. Until there is one, unreliable
// messages are sent over the session.
func (l *link) ensureCarrier(ctx context.Context) {
	if l.datagrams == nil || l.datagrams.HaveDatagrams() {
		return
	}
	c := &l.datagramState
	c.mu.Lock()
	start := c.busy == nil && (c.tried.IsZero() || time.Since(c.tried) > carrierRetry)
	if start {
		c.busy, c.tried = make(chan struct{}), time.Now()
	}
	busy, wait := c.busy, carrierWait-time.Since(c.tried)
	c.mu.Unlock()
	if start && !l.mux.spawn(l.openCarrier) {
		l.openCarrier() // fails at once, because the Mux is closed
	}
	if busy == nil {
		return
	}
	select {
	case <-busy:
	case <-time.After(wait):
	case <-ctx.Done():
	}
}

func (l *link) openCarrier() {
	ctx, cancel := context.WithTimeout(l.ctx, carrierTimeout)
	defer cancel()
	err := l.datagrams.OpenDatagrams(ctx)
	c := &l.datagramState
	c.mu.Lock()
	first := c.err == nil
	c.err, c.tried = err, time.Now()
	close(c.busy)
	c.busy = nil
	c.mu.Unlock()
	// A session through another node has no datagrams by design.
	if err != nil && first && l.ctx.Err() == nil && !errors.Is(err, errors.ErrUnsupported) {
		l.mux.log().Info("no datagrams, sending unreliable messages over the session", "peer", l.peerName, "err", err)
	}
}

func (l *link) hasCarrier() bool { return l.datagrams != nil && l.datagrams.HaveDatagrams() }

func (c *datagramState) failed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err != nil
}

// The reader of the carrier calls deliverDatagram.
func (l *link) deliverDatagram(b []byte) {
	if len(b) < datagramHead {
		l.mux.strays.Add(1)
		return
	}
	l.mu.Lock()
	st, dead := l.serverStreams[binary.BigEndian.Uint32(b)], l.err != nil
	l.mu.Unlock()
	if !dead {
		l.takeDatagram(st, append([]byte(nil), b[datagramHead:]...))
	}
}

func (l *link) takeDatagram(st *serverStream, data []byte) {
	switch {
	case st == nil:
		l.mux.strays.Add(1)
	case code(st.closed.Load()) == codeNotAllowed:
		st.svc.drops.Add(1)
		l.recordRefusal(st.svc, l.refusal())
	case st.svc.mode != Unreliable || st.closed.Load() != 0 || len(data) > MaxUnreliable:
		st.svc.drops.Add(1)
	default:
		st.countCalls(1)
		l.mux.pool.pushDatagram(st.svc, inDatagram{l, data})
	}
}

// isBehind reports whether the oldest message must make way for a new one, because the queue has been long for more
// than a burst. The caller holds pool.mu.
func (s *service) isBehind() bool {
	if s.datagrams.Len() == 0 {
		s.burstBegan = time.Time{}
	}
	if s.datagrams.Len() < steadyDatagrams && s.datagramBytes < steadyDatagramBytes {
		return false
	}
	if s.burstBegan.IsZero() {
		s.burstBegan = time.Now()
	}
	return time.Since(s.burstBegan) > burstTime
}
