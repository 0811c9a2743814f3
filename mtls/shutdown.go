package mtls

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"

	"kith/internal/linger"
	"kith/internal/optional"
	"kith/p2p"
)

var _ optional.Lingerer = (*session)(nil)

// Shutdown implements optional.Lingerer. The connection has no deadline until Close sets it.
func (s *session) Shutdown(ctx context.Context, reason error) error {
	defer s.Close(reason)
	if !s.outstanding() {
		return nil
	}
	s.mu.Lock()
	first := s.queueDisconnectLocked(reason)
	s.mu.Unlock()
	err := linger.Wait(ctx, s.done, s.outstanding)
	if err == nil && first && s.wasCut() {
		err = linger.ErrCut
	}
	if err != nil {
		return fmt.Errorf("mtls: shut down the session with %s: %w", s.cfg.short(s.remote), err)
	}
	return nil
}

// wasCut reports whether a closing session has ended before the peer had its disconnect frame.
func (s *session) wasCut() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last == nil && !s.inOrder
}

// isCut reports whether a connection that ends with err may have lost what was written.
func (s *session) isCut(err error) bool {
	_, relay := s.conn.kind()
	if c, ok := s.conn.(*tcpCarrier); ok && relay.IsZero() { // the error of TCP does not show what the peer has read
		return linger.IsCut(c.raw.Conn)
	}
	d, ok := errors.AsType[*p2p.DisconnectError](err)
	return !errors.Is(err, errClosedByPeer) && (!ok || !d.Remote)
}

var _ optional.Exemptible = (*channel)(nil)

// Exempt implements optional.Exemptible.
func (c *channel) Exempt() {
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	c.exempt = true
}

// countLocked records that the session has accepted n messages of c.
func (c *channel) countLocked(n uint64) {
	c.s.out.msgs += n
	if !c.exempt {
		c.s.out.awaited += n
	}
}

// Stalled implements optional.Lingerer. A circuit has no measure of its own: its credit also stops for a slow
// reader. It fails with the sessions that carry it.
func (s *session) Stalled() bool {
	if c, ok := s.conn.(*quicCarrier); ok {
		return c.stalled()
	}
	c, ok := s.conn.(*tcpCarrier)
	if !ok {
		return false
	}
	if web, ok := c.raw.Conn.(*webConn); ok {
		return linger.Stalled(web.Conn)
	}
	return linger.Stalled(c.raw.Conn)
}

func (s *session) outstanding() bool {
	var socket net.Conn
	if c, ok := s.conn.(*tcpCarrier); ok {
		socket = c.raw.Conn
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recordPongLocked()
	queued := s.out.writing && s.running.Load() == 2 // writing stays set when the writer has returned
	return s.ledger.Outstanding(s.sentLocked(), queued, socket)
}

// recordPingLocked is called before a ping is sent. That may overtake the rest of a long message, and then confirms
// nothing new.
func (s *session) recordPingLocked() {
	s.recordPongLocked()
	if !slices.ContainsFunc(s.channels, func(c *channel) bool { return len(c.pending) > 0 }) {
		s.ledger.Pinged(s.sentLocked())
	}
}

func (s *session) recordPongLocked() {
	if s.alive.ponged.Load() == s.alive.pinged.Load() {
		s.ledger.Answered()
	}
}

func (s *session) sentLocked() linger.Position {
	_, bytes := s.conn.counts()
	return linger.Position{Msgs: s.out.awaited, Bytes: bytes}
}
