package rlpx

import (
	"context"
	"fmt"
	"time"

	"kith/internal/linger"
)

// Shutdown is like Close, but waits up to 20 seconds while written messages are on their way. It returns an error if
// that time has passed, ctx was cancelled, or the connection has ended before they were acknowledged. Only Linux shows
// the acknowledgements, and only a reply proves that a message has arrived.
func (s *Session) Shutdown(ctx context.Context, reason error) error {
	defer s.Close(reason)
	if !s.startShutdown(disconnectError(reason)) {
		return nil
	}
	err := linger.Wait(ctx, s.done, s.outstanding)
	if err == nil && s.wasCut() {
		err = linger.ErrCut
	}
	if err != nil {
		return fmt.Errorf("rlpx: shut down the session with %v: %w", s.conn.conn.RemoteAddr(), err)
	}
	return nil
}

// startShutdown is startClose without a deadline. It does nothing and returns false if there is nothing to wait for.
func (s *Session) startShutdown(why *DisconnectError) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil || !s.outstandingLocked() {
		return false
	}
	s.lingers = true
	s.conn.conn.SetDeadline(time.Time{})
	s.startCloseLocked(why)
	return true
}

func (s *Session) wasCut() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cut || s.out.err != nil
}

func (s *Session) outstanding() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.outstandingLocked()
}

func (s *Session) outstandingLocked() bool {
	return s.out.err == nil && s.alive.ledger.Outstanding(s.sentLocked(), s.out.writing, s.conn.conn)
}

func (s *Session) sentLocked() linger.Position {
	return linger.Position{Msgs: s.out.messages, Bytes: s.conn.bytesOut.Load()}
}
