package port

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"kith/internal/lograte"
	"kith/internal/safetext"
)

// failures describes the latest failed calls of a port.
type failures struct {
	*streak
	warnings lograte.Limit // about connections
}

// A streak has the calls that have failed since the last successful one. It passes to the next handler of the same
// port, because a program that crashes on every call would otherwise never seem to have failed twice.
type streak struct {
	failing   atomic.Uint64
	lastError atomic.Pointer[string]
}

// A pastPort is a removed port. Its handlers may still be running, and add to the streak.
type pastPort struct {
	number uint16
	name   string
	streak *streak
}

// maxPastPorts limits the removed ports whose consecutive failures pass to the next handler with the same number and
// name.
const maxPastPorts = 256

func (m *Mux) keepStreakLocked(s *service) {
	if s.mode == Stream {
		return
	}
	if len(m.past) == maxPastPorts {
		m.past = slices.Delete(m.past, 0, 1)
	}
	m.past = append(m.past, pastPort{s.number, s.name, s.streak})
}

// takeStreakLocked returns the streak for a port that is being added.
func (m *Mux) takeStreakLocked(s *service) *streak {
	i := slices.IndexFunc(m.past, func(p pastPort) bool { return p.number == s.number && p.name == s.name })
	if i < 0 || s.mode == Stream {
		return new(streak)
	}
	found := m.past[i].streak
	m.past = slices.Delete(m.past, i, i+1)
	return found
}

// warnEvery limits the warnings about the connections of one port. Each one has the totals.
const warnEvery = 10 * time.Second

func (s *service) countFailure(err error) {
	text := safetext.Line(fmt.Sprint(err), maxErrorText)
	s.lastError.Store(&text)
	s.failing.Add(1)
	s.errors.Add(1)
}

// countSuccess is called for each message, so it writes to memory only after a failure.
func (s *service) countSuccess() {
	if s.failing.Load() != 0 {
		s.failing.Store(0)
	}
}

// Fail is for the side that has accepted the connection, when it cannot serve it. It resets the connection
// for this reason if it is still open, counts the failure in the port's [PortStats] and logs it, as a warning
// at most once in 10 seconds. An error that wraps ErrBusy counts as Busy, any other one in Errors.
//
// If the connection is from [Mux.ListenDeferred] and has not been used, the peer's Dial fails with the
// error.
func (c *Conn) Fail(err error) {
	why, text := codeHandler, err.Error()
	switch {
	case c.opener:
	case errors.Is(err, ErrBusy):
		why = codeBusy
		c.svc.busy.Add(1)
		c.svc.logConn(c.link(), true, "connection refused", text)
	default:
		c.svc.countFailure(err)
		c.svc.logConn(c.link(), true, "connection failed", text)
	}
	c.refuse(why, text)
	_ = c.ResetFor(text) // fails if the connection is closed already
}

// logRefusal logs a connection that the Mux has rejected. Any node of an open network can cause that, so it is
// a warning only if the peer has a certificate.
func (s *service) logRefusal(l *link, reason string) {
	l.recordRefusal(s, reason)
	s.logConn(l, l.callerLabel() != "", "connection refused", reason)
}

func (s *service) logConn(l *link, warn bool, message, reason string) {
	level := slog.LevelDebug
	if warn {
		level = s.warnings.Level(warnEvery)
	}
	s.mux.log().Log(context.Background(), level, message, "port", s.number, "peer", l.peerName,
		"err", safetext.Line(reason, maxErrorText), "failed", s.errors.Load(), "refused", s.busy.Load()+s.refused.Load())
}
