package tunnel

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"
)

// A Stream is a connection through a Unix socket, or through TCP. Both have only one kind of end, but a
// program must know whether the data is complete. So each piece of data follows its length:
//
//	4 bytes  length, big endian
//	         0: the end of the data; the other direction continues
//	         2^31 + n: the connection was reset; n bytes of text say why
//	         2^30 + n: a notice, only if the program has asked for them: 1 if the connection waits or 0 if it
//	         continues, and n-1 bytes of text
//
// If the socket closes without an end or a reset, the process at the other end was killed. After the end of the data,
// notices and a reset can still follow, or a second 0, which confirms that both directions have arrived completely.
type Stream struct {
	// Confirms means that the other side confirms or resets each connection, as nodes do whose answer has the
	// header Kith-Confirm. It must be set before Wait is called.
	Confirms bool
	// Notify receives the notices, during Read and Wait. If it is nil, a notice is an error.
	Notify func(Notice)

	conn net.Conn
	in   *bufio.Reader
	left int   // of the current piece; only used by Read, as the next field
	end  error // of the data

	failed  atomic.Bool  // a write has failed
	notices *NoticeQueue // may be nil

	turn  chan struct{} // has an element during a write, which may then use the fields below
	out   *bufio.Writer
	stage stage
}

const (
	resetBit  = 1 << 31
	noticeBit = 1 << 30
	// maxPiece and maxReason are limits that both sides keep.
	maxPiece  = 1 << 20
	maxReason = 4 << 10
	// resetTimeout is how long the reason may wait for a process that does not read.
	resetTimeout = time.Second
)

// A ResetError is the reason why the other side has reset a Stream.
type ResetError string

func (e ResetError) Error() string { return string(e) }

var errWriteAfterEnd = errors.New("tunnel: write after the end of the data")

// A stage says what has been written to a Stream.
type stage int

const (
	sending  stage = iota
	ended          // the end of the data
	finished       // a reset or the confirmation
)

// NewStream returns the connection on conn, from which in reads.
func NewStream(conn net.Conn, in *bufio.Reader) *Stream {
	return &Stream{conn: conn, in: in, turn: make(chan struct{}, 1), out: bufio.NewWriter(conn)}
}

// Read returns a ResetError if the other side has reset the connection, and io.ErrUnexpectedEOF if it was
// killed. It joins the pieces that have arrived, so that they need only one turn in a busy session.
func (s *Stream) Read(b []byte) (int, error) {
	n, err := s.readPiece(b)
	for err == nil && n < len(b) && s.left == 0 && s.pieceArrived() {
		var more int
		more, err = s.readPiece(b[n:])
		n += more
	}
	return n, err
}

// pieceArrived reports whether data follows that can be read without waiting.
func (s *Stream) pieceArrived() bool {
	head, _ := s.in.Peek(s.in.Buffered()) // cannot fail
	if len(head) <= 4 {
		return false
	}
	n := binary.BigEndian.Uint32(head)
	return n > 0 && n <= maxPiece
}

func (s *Stream) readPiece(b []byte) (int, error) {
	for s.left == 0 && s.end == nil {
		s.left, s.end = s.readLength()
	}
	if s.left == 0 || len(b) == 0 {
		return 0, s.end
	}
	n, err := s.in.Read(b[:min(len(b), s.left)])
	s.left -= n
	return n, unexpected(err)
}

func unexpected(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// readLength returns the length of the next piece of data, or why there is none.
func (s *Stream) readLength() (int, error) {
	for {
		var head [4]byte
		if _, err := io.ReadFull(s.in, head[:]); err != nil {
			return 0, unexpected(err)
		}
		n := binary.BigEndian.Uint32(head[:])
		isNotice := s.Notify != nil && n > noticeBit && n <= noticeBit+maxReason
		switch {
		case n == 0:
			return 0, io.EOF
		case n <= maxPiece:
			return int(n), nil
		case !isNotice && (n > resetBit+maxReason || n < resetBit):
			return 0, fmt.Errorf("tunnel: a piece of %d bytes", n)
		}
		text := make([]byte, n&^(resetBit|noticeBit))
		if _, err := io.ReadFull(s.in, text); err != nil {
			return 0, unexpected(err)
		}
		if !isNotice {
			return 0, ResetError(text)
		}
		s.Notify(Notice{Waiting: text[0] == 1, Text: string(text[1:])})
	}
}

// SendNotices sends the notices of q between the pieces of data. Later data does not overtake them, because the
// program may exit when it has that. It must be called before Write.
func (s *Stream) SendNotices(q *NoticeQueue) {
	s.notices = q
	q.SendTo(s.sendNotice)
}

func (s *Stream) sendNotice(n Notice) {
	data := append([]byte{0}, n.Text[:min(len(n.Text), maxReason-1)]...)
	if n.Waiting {
		data[0] = 1
	}
	_ = s.write(noticeBit+uint32(len(data)), data, ended, sending) // the next piece or Read reports a broken socket
}

// Write sends data.
func (s *Stream) Write(b []byte) (n int, err error) {
	s.notices.flush()
	for n < len(b) && err == nil {
		piece := b[n:min(len(b), n+maxPiece)]
		if err = s.write(uint32(len(piece)), piece, sending, sending); err == nil {
			n += len(piece)
		}
	}
	return n, err
}

// write sends a length and what follows it, unless the Stream is past the stage latest. Small pieces take one
// system call.
func (s *Stream) write(length uint32, data []byte, latest, next stage) error {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	if s.stage > latest {
		return errWriteAfterEnd
	}
	s.stage = max(s.stage, next)
	var head [4]byte
	binary.BigEndian.PutUint32(head[:], length)
	_, _ = s.out.Write(head[:]) // Flush returns the error of each write
	_, _ = s.out.Write(data)
	err := s.out.Flush()
	if err != nil {
		s.failed.Store(true)
	}
	return err
}

// CloseWrite sends the end of this side's data.
func (s *Stream) CloseWrite() error { return s.write(0, nil, sending, ended) }

// Wait returns nil if everything that was written has arrived, or else the reason. Call it after Read has
// returned io.EOF. If the other side does not confirm, only the reason for a failed write is known. Close
// interrupts the wait.
func (s *Stream) Wait(context.Context) error {
	if !s.Confirms && !s.failed.Load() {
		return nil
	}
	switch _, err := s.readLength(); {
	case err == nil:
		return errors.New("tunnel: data after the end of the data")
	case err == io.EOF, err == io.ErrUnexpectedEOF && !s.Confirms:
		return nil
	default:
		return err
	}
}

func (s *Stream) confirm() error {
	s.notices.flush()
	return s.write(0, nil, ended, finished)
}

// drain sends the reason for a reset, however long the data before it has to wait. ResetFor interrupts the wait.
func (s *Stream) drain(_ context.Context, reason string, _ *atomic.Uint64) {
	_ = s.writeReset(reason) // the other side takes a missing reason for a failure too
}

func (s *Stream) writeReset(reason string) error {
	reason = reason[:min(len(reason), maxReason)]
	return s.write(resetBit+uint32(len(reason)), []byte(reason), ended, finished)
}

// ResetFor closes the connection with an error for the other side.
func (s *Stream) ResetFor(reason string) error {
	_ = s.conn.SetWriteDeadline(time.Now().Add(resetTimeout)) // also interrupts a Write that is running
	return errors.Join(s.writeReset(reason), s.Close())
}

// Close closes the connection in both directions.
func (s *Stream) Close() error { return s.conn.Close() }
