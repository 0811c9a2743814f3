package port

import (
	"context"
	"fmt"
	"time"
)

// Drain rejects new work with ErrDraining. It returns when all accepted work is done, accepted connections are
// closed, and the peers have acknowledged that they have their replies and that no call is on its way; or when
// ctx is cancelled. It gives up on a peer that does not acknowledge within 2 seconds. To close idle HTTP
// connections, call http.Server.Shutdown before.
//
// This node can still make calls. Its own ports accept them while accepted work is in progress, which may need them.
func (m *Mux) Drain(ctx context.Context) error {
	m.setUp()
	m.draining.Store(true)
	poll := time.NewTicker(5 * time.Millisecond)
	defer poll.Stop()
	for !m.drained() {
		select {
		case <-poll.C:
		case <-ctx.Done():
			if m.idle() { // only acknowledgements are missing
				return m.flushAdapters(ctx, poll.C)
			}
			running, waiting, replies := m.pending()
			return fmt.Errorf("port: drain: %d running, %d waiting, %d replies not sent, %d connections open: %w",
				running, waiting, replies, m.openConns(), context.Cause(ctx))
		}
	}
	return m.flushAdapters(ctx, poll.C)
}

// drained takes the next steps of Drain, and reports whether none is left.
func (m *Mux) drained() bool {
	links := m.currentLinks()
	for _, l := range links {
		l.reading.Lock() // so that no stream is being opened, and all accepted requests are in the pool
		if l.draining() {
			l.closeServerStreams(nil, codeDraining)
		}
		l.reading.Unlock()
	}
	idle := m.idle()
	all := idle
	for _, l := range links {
		all = l.acknowledged(idle) && all
	}
	return all && m.idle()
}

func (m *Mux) idle() bool {
	running, waiting, replies := m.pending()
	return running+waiting+replies+m.openConns() == 0 && m.budget.idle()
}

func (m *Mux) currentLinks() []*link {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.linksLocked()
}

// draining reports whether new work from the link is rejected. Handlers need not pass their context on, so any call
// of the node to itself may be a part of accepted work.
func (l *link) draining() bool { return l.mux.draining.Load() && !(l.own && l.mux.hasAcceptedWork()) }

// followsUp reports whether work that arrives now is admitted only for the sake of accepted work. It does not
// admit further calls in turn, or a node that keeps calling itself would never finish.
func (l *link) followsUp() bool { return l.own && l.mux.draining.Load() }

func (m *Mux) hasAcceptedWork() bool {
	m.pool.mu.Lock()
	running := m.pool.running > m.pool.followUps
	m.pool.mu.Unlock()
	if running {
		return true
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, q := range m.quotas {
		if q.conns > 0 && id != m.Self.ID {
			return true
		}
	}
	return false
}

// A drainAck finds out whether calls of a peer may still be on their way. After the frames that close the streams,
// the draining side sends pings, which all versions answer. The pong follows what the peer has sent before. Since
// version 0.3.0, it also says whether a caller is about to send, or still waits for its reply.
type drainAck struct {
	asked bool      // a ping is on its way
	pongs int       // since the last frame of a call
	since time.Time // when the wait for them began, or zero
}

const (
	// These tokens of pings and pongs are not reached by those that measure the round trip.
	drainToken  = 1<<32 - 1
	notYetToken = 1<<32 - 2
	// ackPongs are needed in a row, because a pong can overtake frames that wait for the session's writer.
	ackPongs = 2
	// ackWait is well within the 6 s that "kith up" has for stopping, unlike the 7 s until a silent session is closed.
	ackWait = 2 * time.Second
)

func (a *drainAck) restart() { a.pongs, a.since = 0, time.Time{} }

// note is called for each frame that arrives.
func (a *drainAck) note(k kind) {
	if kindRequest <= k && k <= kindRequestMore || kindSend <= k && k <= kindSendMore {
		a.restart()
	}
}

// pong returns false if the token is that of another ping.
func (a *drainAck) pong(token uint32) bool {
	switch token {
	case drainToken:
		a.pongs++
	case notYetToken:
		a.pongs = 0
	default:
		return false
	}
	a.asked = false
	return true
}

// acknowledged reports whether Drain need not wait for the peer. Otherwise it asks the peer, if the Mux is idle.
func (l *link) acknowledged(idle bool) bool {
	l.reading.Lock()
	defer l.reading.Unlock()
	a := &l.drainAck
	switch {
	case !idle:
		a.since = time.Time{}
		return false
	case len(l.serverStreams) == 0 || a.pongs >= ackPongs || l.endErr() != nil:
		return true
	case a.since.IsZero():
		a.since = time.Now()
	}
	if !a.asked {
		a.asked = true
		l.sendControl(&frame{kind: kindPing, id: drainToken})
	}
	return time.Since(a.since) >= ackWait
}

// pongFor returns the token with which to answer a ping.
func (l *link) pongFor(token uint32) uint32 {
	if token != drainToken {
		return token
	}
	closed := make(map[uint32]bool)
	l.mu.Lock()
	for id, s := range l.clientStreams {
		if !s.isClosed() {
			continue
		}
		closed[id+1] = true
		s.queue.left = true // for a sender that has just found the stream open
		if s.queue.first != nil || s.queue.posting > 0 {
			token = notYetToken
		}
	}
	l.mu.Unlock()
	if len(closed) == 0 {
		return token
	}
	for c := range l.clientCalls.all() {
		if closed[c.stream.Load()] {
			return notYetToken
		}
	}
	return token
}

// flushAdapters waits until the sessions without p2p.Direct have what was sent on them. Closing a session
// writes what it has, but not what waits in its adapter.
func (m *Mux) flushAdapters(ctx context.Context, poll <-chan time.Time) error {
	for _, l := range m.currentLinks() {
		a, ok := l.direct.(*adapter)
		if !ok {
			continue
		}
		for left := a.unwritten(); left() > 0; {
			select {
			case <-poll:
			case <-ctx.Done():
				return fmt.Errorf("port: drain: %d messages to %s not sent: %w", left(), l.peerName, context.Cause(ctx))
			}
		}
	}
	return nil
}

// pending counts the replies last, or it would miss that of a handler that returns meanwhile.
func (m *Mux) pending() (running, waiting, replies int) {
	running, waiting = m.pool.load()
	for _, l := range m.currentLinks() {
		l.mu.Lock()
		if l.err == nil {
			replies += l.queuedReplies
		}
		l.mu.Unlock()
	}
	return running, waiting, replies
}
