package port

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"kith/internal/evict"
	"kith/internal/oneway"
	"kith/internal/wiring"
)

// A node of 0.8.0 has no sequences. This file has all that one-way messages to and from such a node need instead, and can
// be deleted when a release no longer has to run beside it. The frames of those messages are counted for each session,
// and the answer to a ping confirms all that were sent before. They are never repeated.

const (
	// maxConfirming limits the pings that a peer has not answered.
	maxConfirming = 1024
	// settledAfter looks without a new message take 20 s, in which the queues of a session empty at 0.25 Mbit/s.
	settledAfter = 2
)

// oldMessages is the part of a ledger that counts the frames of one-way messages.
type oldMessages struct {
	used                      atomic.Bool // the peer has accepted a stream without a sequence; sent is 0 otherwise
	sent, confirmed, received atomic.Int64
	usedByPeer                bool         // the same for the other direction, and received; protected by link.reading
	pingDue                   atomic.Bool  // a timer will call askArrival
	nextPing                  atomic.Int64 // its earliest time, as a duration since link.began

	mu    sync.Mutex // protects the fields below
	asked int64      // sent at the last ping
	seen  int64      // sent at the last look
	idle  int        // looks in a row that have found no new message
}

// oldLosses has the ledgers of the links that have ended with unconfirmed messages. Mux.mu protects it.
type oldLosses map[*ledger]struct{}

func (k kind) isMessage() bool { return k == kindSend || k == kindSendFirst || k == kindSendMore }

// isOld reports whether an open stream takes one-way messages without a sequence.
func (s *clientStream) isOld() bool { return s.mode == Send && s.outbox == nil }

// postOld passes a message to the session.
func (s *clientStream) postOld(p payload) bool {
	posted := s.tryPost(p)
	if posted {
		s.link.noteOldMessage()
	}
	return posted
}

// look is called every callerEvery. It gives the age of the last message, for which sending need not read the clock.
func (g *oldMessages) look() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.idle++
	if sent := g.sent.Load(); sent != g.seen {
		g.seen = sent
		g.idle = 0
	}
}

// mayBeUnderway reports whether recent messages are unconfirmed.
func (g *oldMessages) mayBeUnderway() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	sent := g.sent.Load()
	return sent > g.confirmed.Load() && (sent != g.seen || g.idle < settledAfter)
}

func (l *link) tracksArrival() bool {
	tracks := wiring.Of(l.mux).Tracks
	return tracks != nil && l.remote != nil && tracks()
}

// noteOldMessage counts a frame that the session has accepted. The caller may hold l.mu.
func (l *link) noteOldMessage() {
	g := &l.ledger.old
	if !g.used.Load() {
		return
	}
	g.sent.Add(1)
	if g.pingDue.Load() || !l.tracksArrival() || g.pingDue.Swap(true) {
		return
	}
	time.AfterFunc(time.Duration(g.nextPing.Load())-time.Since(l.began), func() {
		g.nextPing.Store(int64(time.Since(l.began) + confirmEvery))
		g.pingDue.Store(false)
		l.askArrival()
		l.keepOldLoss() // the link may have ended just before the frame was counted
	})
}

// askArrival sends a ping if messages have followed the last one. Besides the timer, two events call it after which
// the peer may close the session: this side leaves a stream, or the peer drains.
func (l *link) askArrival() {
	if !l.tracksArrival() || l.receipts.sent.Load() >= l.receipts.answered.Load()+maxConfirming {
		return
	}
	g := &l.ledger.old
	g.mu.Lock()
	before := g.asked
	g.asked = g.sent.Load()
	due := g.asked > before
	g.mu.Unlock()
	if due {
		l.pingArrival(func() {})
	}
}

// keepOldLoss remembers a link that has ended with unconfirmed messages.
func (l *link) keepOldLoss() {
	g, m := l.ledger, l.mux
	select {
	case <-g.ended:
	default:
		return
	}
	if !l.tracksArrival() || g.old.confirmed.Load() >= g.old.sent.Load() {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	evict.MakeRoom(m.oldLosses, maxLosses, func(*ledger, struct{}) bool { return false })
	m.oldLosses[g] = struct{}{}
}

// appendOldLosses adds the errors of the links with these destinations that have ended after since, unless errs has them.
func (m *Mux) appendOldLosses(errs []error, to destinations, since time.Time) []error {
	m.mu.Lock()
	losses := slices.Collect(maps.Keys(m.oldLosses))
	m.mu.Unlock()
	for _, g := range losses {
		if g.endedAt.After(since) && g.leadsTo(to) && !slices.Contains(errs, g.cause) {
			errs = append(errs, g.cause)
		}
	}
	return errs
}

// flushOld returns nil if the peer confirms all messages of the session of s. Otherwise the count includes those of other
// Clients, and each fragment.
func (c *Client) flushOld(ctx context.Context, s *clientStream) *oneway.Loss {
	l, g := s.link, &s.link.ledger.old
	sent := g.sent.Load()
	if g.confirmed.Load() >= sent {
		return nil
	}
	_ = l.roundTrip(ctx) // the count shows its result
	left := int(sent - g.confirmed.Load())
	switch err := l.endErr(); {
	case left <= 0:
		return nil
	case err != nil:
		return c.describeLoss(s, left, err)
	}
	return c.describeLoss(s, left, errNoAnswer)
}

// awaitOldMessages waits until all peers have confirmed the recent messages, or their sessions have closed. It returns the
// number of sessions on which it has given up, because ctx has ended, or nothing has arrived within patience.
func (m *Mux) awaitOldMessages(ctx context.Context, patience time.Duration) (late int) {
	var count atomic.Int64
	var all sync.WaitGroup
	for _, l := range m.currentLinks() {
		if l.remote == nil || !l.ledger.old.mayBeUnderway() {
			continue
		}
		all.Go(func() {
			defer l.newLease().Release()
			ctx, cancel := untilSilent(ctx, patience, func() *link { return l })
			defer cancel()
			if l.roundTrip(ctx) != nil && l.endErr() == nil {
				count.Add(1)
			}
		})
	}
	all.Wait()
	return int(count.Load())
}

// moveOld leaves a stream before its successor is used, because nothing else keeps the order of their messages.
func (c *Client) moveOld(r *redial, old, next *leasedStream) {
	c.current.Store(nil) // new messages wait for r
	old.finish(c.ctx)
	c.endRedial(r, next, nil)
	old.release()
}

// noteOldDrop counts a message for a closed port, whose sender learns nothing of it.
func (st *serverStream) noteOldDrop() {
	if st.sequence == nil {
		st.svc.sends.arrived.Add(1)
		st.svc.noteLoss()
	}
}

// OldLosses returns an error if sessions with 0.8.0 were closed after since, and had unconfirmed messages.
func (*muxInternals) OldLosses(m *Mux, since time.Time) (err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for g := range m.oldLosses {
		if g.endedAt.After(since) {
			err = errors.Join(err, fmt.Errorf("the last data may not have arrived: %w", g.cause))
		}
	}
	return err
}
