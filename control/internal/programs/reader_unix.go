//go:build unix

package programs

import (
	"bufio"
	"context"
	"io"
	"net"
	"os"
	"sync/atomic"
	"syscall"

	"kith/control/internal/admin"
	"kith/internal/deadline"
)

// A socketReader reads a program's Unix socket, and knows when its caller has handled all that was written there.
type socketReader struct {
	raw   syscall.RawConn
	reads atomic.Int64
	idle  atomic.Bool // the caller has come back for more, and has found nothing
	ended atomic.Bool

	// These belong to the current Read. With a closure, each would allocate.
	attempt func(fd uintptr) bool
	buffer  []byte
	n       int
	err     error
}

// newSocketReader returns nil for TCP. Such a program gets no credit, because the reset at its exit discards unread frames.
func newSocketReader(conn net.Conn) *socketReader {
	unix, ok := conn.(*net.UnixConn)
	if !ok {
		return nil
	}
	raw, err := unix.SyscallConn()
	if err != nil { // the connection is closed, which reading it reports too
		return nil
	}
	s := &socketReader{raw: raw}
	s.attempt = s.try
	return s
}

// after returns a reader of what in has buffered, and then of the socket. s may be nil, as for end and awaitRead.
func (s *socketReader) after(in *bufio.Reader) io.Reader {
	if s == nil {
		return in
	}
	return io.MultiReader(io.LimitReader(in, int64(in.Buffered())), s)
}

func (s *socketReader) Read(p []byte) (int, error) {
	s.reads.Add(1)
	s.buffer = p
	err := s.raw.Read(s.attempt)
	s.buffer = nil
	switch {
	case err != nil:
		return 0, err
	case s.err != nil:
		return 0, os.NewSyscallError("read", s.err)
	case s.n == 0:
		return 0, io.EOF
	}
	return s.n, nil
}

func (s *socketReader) try(fd uintptr) (done bool) {
	s.idle.Store(false) // before the socket becomes empty
	for s.err = syscall.EINTR; s.err == syscall.EINTR; {
		s.n, s.err = syscall.Read(int(fd), s.buffer)
	}
	s.idle.Store(s.err == syscall.EAGAIN)
	return s.err != syscall.EAGAIN
}

// end is called when the caller reads no more.
func (s *socketReader) end() {
	if s != nil {
		s.ended.Store(true)
	}
}

// enoughReads take more than a socket holds. They end the wait for a program that never pauses.
const enoughReads = 256

// awaitRead returns when the caller of Read has handled what is in the socket now, or ctx is cancelled.
func (s *socketReader) awaitRead(ctx context.Context) {
	if s == nil {
		return
	}
	goal := s.reads.Load() + enoughReads
	for !s.ended.Load() && s.reads.Load() < goal {
		handled := s.isEmpty() && s.idle.Load()
		if handled || !deadline.Sleep(ctx, admin.DrainPoll) {
			return
		}
	}
}

func (s *socketReader) isEmpty() (empty bool) {
	_ = s.raw.Control(func(fd uintptr) { // fails only after end
		_, _, err := syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK)
		empty = err == syscall.EAGAIN
	})
	return empty
}
