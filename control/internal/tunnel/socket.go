package tunnel

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"kith/internal/deadline"
	"kith/internal/sockerr"
)

// A socket is a TCP connection at an end of a tunnel. Unlike a net.TCPConn, it never turns a failure into a
// normal end: not when a Write has consumed the error, and not when this process is killed.
//
// It can also be the connection of a Unix socket. That has no reset, so its program sees a failure as the end of
// the data. Failures of the program are noticed as with TCP.
type socket struct {
	systemConn
	tcp    *net.TCPConn // nil for a Unix socket
	report func(error)  // receives the argument of Fail; may be nil

	mu       sync.Mutex // protects the fields below; held while writing, which Read can interrupt
	writeErr error
	endErr   error // of CloseWrite
}

// A systemConn is a *net.TCPConn or a *net.UnixConn.
type systemConn interface {
	net.Conn
	syscall.Conn
	CloseWrite() error
}

// adopt returns a socket for a connection of the system, and other connections unchanged.
func adopt(c Conn) Conn {
	switch c.(type) {
	case *net.TCPConn, *net.UnixConn:
		return newSocket(c.(systemConn), nil)
	}
	return c
}

func newSocket(c systemConn, report func(error)) *socket {
	s := &socket{systemConn: c, report: report}
	if s.tcp, _ = c.(*net.TCPConn); s.tcp != nil {
		allowLateOptions(c)
		// From now on the system resets the connection when it is closed, also when this process is killed.
		_ = s.tcp.SetLinger(0) // fails only if the connection is broken, which Read reports
	}
	return s
}

// Read returns io.EOF only if no Write has failed. The system reports a reset once: if a Write receives it,
// reads see a normal end.
func (s *socket) Read(b []byte) (int, error) {
	n, err := s.systemConn.Read(b)
	if err != io.EOF {
		return n, err
	}
	// A running Write may have the error already, or may be blocked for a long time. The deadline makes it
	// return in both cases.
	if err := s.SetWriteDeadline(time.Unix(1, 0)); err != nil {
		return n, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.writeErr != nil {
		return n, s.writeErr
	}
	if err := s.SetWriteDeadline(time.Time{}); err != nil {
		return n, err
	}
	return n, io.EOF
}

func (s *socket) Write(b []byte) (n int, err error) {
	for {
		k, err := s.writeOnce(b[n:])
		if n += k; !errors.Is(err, os.ErrDeadlineExceeded) {
			return n, err
		}
		runtime.Gosched() // Read is waiting for the lock
	}
}

func (s *socket) writeOnce(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, err := s.systemConn.Write(b)
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		s.writeErr = err
	}
	return n, err
}

func (s *socket) CloseWrite() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endErr = s.systemConn.CloseWrite()
	if s.tcp == nil && sockerr.Is(s.endErr, syscall.ENOTCONN) {
		s.endErr = nil // on macOS, the program has merely closed first (soshutdown in XNU)
	}
	return s.endErr
}

// Wait returns when the peer's system has acknowledged all data and the end, or has reset the connection, as
// it does if data arrives for a program that has closed it. On a Unix socket of Linux, the program must have read
// the data.
func (s *socket) Wait(ctx context.Context) error {
	var err error
	if !s.poll(ctx, func(fd uintptr) (closed bool) {
		if s.tcp != nil {
			closed, err = closedState(fd)
		} else if closed = unacknowledged(fd) == 0; closed {
			err = pendingError(fd)
		}
		return closed
	}) {
		return errStopped
	}
	if err != nil {
		return &net.OpError{Op: "write", Net: s.LocalAddr().Network(), Source: s.LocalAddr(), Addr: s.RemoteAddr(), Err: err}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.endErr
}

// drain waits until the written data has reached the peer's system, because a reset discards the rest.
func (s *socket) drain(ctx context.Context, _ string, progress *atomic.Uint64) {
	if s.tcp == nil {
		return // the peer can still read it after Close
	}
	last := 0
	s.poll(ctx, func(fd uintptr) bool {
		left := unacknowledged(fd)
		if left < last {
			progress.Add(1)
		}
		last = left
		closed, _ := closedState(fd) // the connection is reset in any case
		return left == 0 || closed
	})
}

// maxPoll is the longest interval of poll. On one machine, the first or second attempt succeeds.
const maxPoll = 250 * time.Millisecond

// poll calls done until it returns true, because no event announces an acknowledgement. It returns false if
// ctx is cancelled or the socket is closed before.
func (s *socket) poll(ctx context.Context, done func(fd uintptr) bool) bool {
	raw, err := s.SyscallConn()
	for delay := time.Millisecond; err == nil; delay = min(2*delay, maxPoll) {
		finished := false
		if err = raw.Control(func(fd uintptr) { finished = done(fd) }); finished {
			return true
		}
		if !deadline.Sleep(ctx, delay) {
			return false
		}
	}
	return false
}

// Close closes the connection normally.
func (s *socket) Close() error {
	if s.tcp == nil {
		return s.systemConn.Close()
	}
	return errors.Join(s.tcp.SetLinger(-1), s.tcp.Close())
}

// ResetFor resets the connection. TCP cannot carry the reason.
func (s *socket) ResetFor(string) error { return s.systemConn.Close() }

// Fail resets a connection that cannot be served, and reports that to the owner of the listener.
func (s *socket) Fail(err error) {
	_ = s.systemConn.Close() // fails if it is closed already
	if s.report != nil {
		s.report(err)
	}
}
