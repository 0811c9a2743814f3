package p2ptest

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"kith/internal/deadline"
	"kith/p2p"
)

// A channel is one protocol on one end of a session.
type channel struct {
	s           *session
	index       uint16
	length      uint64
	maxMessage  int
	out         *window
	in          *inbox
	rng         rng // for messages; protected by s.out.mu
	datagramRNG rng // protected by s.out.mu

	onDatagram atomic.Pointer[func([]byte)]
	attached   atomic.Pointer[attachment]
	woken      atomic.Bool // fill is to be called
}

func newChannel(s *session, i int, ch p2p.Channel) *channel {
	c := &channel{
		s: s, index: uint16(i), length: ch.Length, maxMessage: maxMessage, out: newWindow(), in: newInbox(),
		rng: s.newRNG("messages", i), datagramRNG: s.newRNG("datagrams", i),
	}
	if ch.MaxMessage > 0 {
		c.maxMessage = min(c.maxMessage, ch.MaxMessage)
	}
	return c
}

// Protocols find interfaces with a type assertion, so the values that Open returns have only the
// methods that the Transport offers.
type (
	stream    struct{ *channel }
	direct    struct{ *channel }
	datagrams struct{ *channel }
)

func (c *channel) offer(withDirect, withDatagrams bool) p2p.MsgReadWriter {
	switch {
	case withDirect && withDatagrams:
		return struct {
			stream
			direct
			datagrams
		}{stream{c}, direct{c}, datagrams{c}}
	case withDirect:
		return struct {
			stream
			direct
		}{stream{c}, direct{c}}
	case withDatagrams:
		return struct {
			stream
			datagrams
		}{stream{c}, datagrams{c}}
	}
	return stream{c}
}

func (c stream) WriteMsg(m p2p.Msg) error {
	return c.in.writeError(c.post(m.Code, m.Payload, nil, maxMessage))
}

func (c stream) ReadMsg() (p2p.Msg, error) {
	m, err := c.in.get()
	if err == nil {
		c.returnRoom(frameSize(len(m.Payload)))
	}
	return m, err
}

func frameSize(n int) int { return headerSize + n }

func (c *channel) returnRoom(n int) {
	peer := c.s.peer
	peer.mu.Lock()
	channels := peer.channels
	peer.mu.Unlock()
	if int(c.index) < len(channels) {
		if theirs := channels[c.index]; theirs.out.give(n) {
			theirs.wake()
		}
	}
}

func (c *channel) check(code uint64, n, limit int) error {
	if code >= c.length || code > math.MaxUint16 {
		return fmt.Errorf("p2ptest: message %d of %d codes: %w", code, c.length, p2p.ErrBadCode)
	}
	if limit = min(limit, c.maxMessage); n > limit {
		return fmt.Errorf("p2ptest: message of %d bytes, at most %d: %w", n, limit, p2p.ErrTooLarge)
	}
	return nil
}

// post waits until there is room.
func (c *channel) post(code uint64, head, body []byte, limit int) error {
	n := len(head) + len(body)
	if err := c.check(code, n, limit); err != nil {
		return err
	}
	if err := c.out.take(frameSize(n)); err != nil {
		return err
	}
	c.write(code, head, body)
	return nil
}

// The caller of write has taken the room for the message.
func (c *channel) write(code uint64, head, body []byte) {
	b := frame{kind: kindMsg, channel: c.index, code: uint16(code), payload: head}.bytes(body...)
	c.s.count.msgsOut.Add(1)
	c.s.count.bytesOut.Add(uint64(len(b)))
	c.s.out.send(b, c.rng)
}

func (c *channel) end(err error, discard bool) {
	c.out.end(err)
	c.in.end(err, discard)
}

const maxPost = 16 << 10

var errAttached = errors.New("p2ptest: Attach was already called")

var _ p2p.Direct = direct{}

// attachment holds the arguments of Attach.
type attachment struct {
	deliver func([]p2p.Msg)
	fill    func(put func(code uint64, head, body []byte) bool)
}

func (c direct) Attach(deliver func([]p2p.Msg), fill func(func(uint64, []byte, []byte) bool)) {
	if !c.attached.CompareAndSwap(nil, &attachment{deliver: deliver, fill: fill}) {
		panic(errAttached)
	}
	s := c.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil && !s.filling {
		s.filling = true
		s.loops.Go(s.fillLoop)
	}
	if c.woken.Load() { // fillLoop has ignored it until now
		c.wake()
	}
	s.in.notify() // deliver the messages that have already arrived
}

func (c direct) Post(code uint64, head, body []byte) error {
	return c.in.writeError(c.post(code, head, body, maxPost))
}

func (c direct) TryPost(code uint64, head, body []byte) bool {
	n := len(head) + len(body)
	if c.check(code, n, maxPost) != nil || !c.out.tryTake(frameSize(n)) {
		return false
	}
	c.write(code, head, body)
	return true
}

func (c direct) Wake() { c.wake() }

func (c direct) MaxPost() int { return min(maxPost, c.maxMessage) }

func (c *channel) wake() {
	c.woken.Store(true)
	select {
	case c.s.fillWake <- struct{}{}:
	default:
	}
}

// deliver passes the received messages to the protocols that use p2p.Direct. It overwrites the
// payloads afterwards, so that a test fails if a protocol keeps one.
func (s *session) deliver() {
	for _, c := range s.channels {
		a := c.attached.Load()
		if a == nil {
			continue
		}
		msgs := c.in.all()
		if len(msgs) == 0 || s.Err() != nil {
			continue
		}
		n := 0
		batch := slices.Clone(msgs) // the protocol may change it
		a.deliver(batch)
		for _, m := range msgs {
			n += frameSize(len(m.Payload))
			overwrite(m.Payload)
		}
		clear(batch)
		c.returnRoom(n)
	}
}

func overwrite(b []byte) {
	for i := range b {
		b[i] = 0xdb
	}
}

func (s *session) fillLoop() {
	for {
		select {
		case <-s.fillWake:
		case <-s.done:
			return
		}
		for _, c := range s.channels {
			if a := c.attached.Load(); a != nil && c.woken.Swap(false) && c.out.tryTake(0) {
				a.fill(c.put)
			}
		}
	}
}

// put returns false if there is no room. The receiver then wakes fillLoop when it has read
// something.
func (c *channel) put(code uint64, head, body []byte) bool {
	n := len(head) + len(body)
	if err := c.check(code, n, maxPost); err != nil {
		c.s.protocolError(err)
		return false
	}
	if !c.out.tryTake(frameSize(n)) {
		return false
	}
	c.write(code, head, body)
	return true
}

// windowSize limits the unread bytes of a channel. Above it, writers wait. The last message may
// exceed it.
const windowSize = 256 << 10

// A window counts the unread bytes at the sender.
type window struct {
	mu      sync.Mutex // protects the fields below
	room    sync.Cond  // signalled when bytes were read or err is set
	used    int
	err     error                // why nothing more can be sent
	refused bool                 // tryTake has failed since the last give
	watch   *deadline.WriteWatch // nil without LimitWrites
}

func newWindow() *window {
	w := new(window)
	w.room.L = &w.mu
	return w
}

// take waits until there is room.
func (w *window) take(n int) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.used >= windowSize && w.err == nil {
		w.watch.Begin()
		w.room.Wait()
		w.watch.End()
	}
	if w.err != nil {
		return w.err
	}
	w.used += n
	return nil
}

// With n = 0, tryTake only reports whether there is room.
func (w *window) tryTake(n int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.used >= windowSize {
		w.refused = true
		return false
	}
	if w.err != nil {
		return false
	}
	w.used += n
	return true
}

// give returns the room for n bytes, and reports whether a tryTake has failed before.
func (w *window) give(n int) (refused bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.used -= n
	w.watch.Progress()
	if w.used < windowSize {
		refused, w.refused = w.refused, false
		w.room.Broadcast()
	}
	return refused
}

func (w *window) end(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err == nil {
		w.err = err
	}
	w.watch.Stop()
	w.room.Broadcast()
}

// An inbox holds the messages of a channel that have not been read. The sender's window limits it.
type inbox struct {
	mu      sync.Mutex // protects the fields below
	arrived sync.Cond  // signalled when a message has arrived or err is set
	msgs    []p2p.Msg
	err     error // why no more messages arrive

	discarded int // messages that were written after the peer had closed the protocol
}

func newInbox() *inbox {
	q := new(inbox)
	q.arrived.L = &q.mu
	return q
}

// put returns false if nothing will read the message.
func (q *inbox) put(m p2p.Msg) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.err == nil {
		q.msgs = append(q.msgs, m)
		q.arrived.Signal()
	}
	return q.err == nil
}

// get waits for a message. It returns err only when all messages have been read.
func (q *inbox) get() (p2p.Msg, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.msgs) == 0 && q.err == nil {
		q.arrived.Wait()
	}
	if len(q.msgs) == 0 {
		return p2p.Msg{}, q.err
	}
	m := q.msgs[0]
	q.msgs[0] = p2p.Msg{}
	q.msgs = q.msgs[1:]
	return m, nil
}

func (q *inbox) all() []p2p.Msg {
	q.mu.Lock()
	defer q.mu.Unlock()
	msgs := q.msgs
	q.msgs = nil
	return msgs
}

// end rejects further messages. discard also drops and returns the unread ones.
func (q *inbox) end(err error, discard bool) (dropped []p2p.Msg) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.err == nil {
		q.err = err
	}
	if discard {
		dropped, q.msgs = q.msgs, nil
	}
	q.arrived.Broadcast()
	return dropped
}
