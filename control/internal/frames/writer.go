package frames

import (
	"context"
	"encoding/binary"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
)

// A Writer writes frames. Add only queues them, and Run writes everything that waits with one system
// call.
type Writer struct {
	conn net.Conn
	wake chan struct{} // has room for one
	size atomic.Int64  // of what waits and of what is being written

	mu     sync.Mutex  // protects the fields below; never held while waiting
	full   net.Buffers // what precedes last
	last   []byte      // small frames, and the heads of large ones
	room   chan struct{}
	closed bool
}

const (
	// maxCopied is the size up to which copying data costs less than another part of a write.
	maxCopied = 8 << 10
	// maxSpare is the size up to which buffers are reused.
	maxSpare = 256 << 10
	// Limit is how many bytes may wait before WaitForRoom waits.
	Limit = 64 << 20
)

// NewWriter returns a Writer to conn. It writes nothing before Run.
func NewWriter(conn net.Conn) *Writer { return &Writer{conn: conn, wake: make(chan struct{}, 1)} }

// Add queues a frame whose body is head and data. It does not wait. data must not change afterwards,
// because it is only copied if it is small. After Close, Add does nothing.
func (w *Writer) Add(t Type, id uint32, head, data []byte) {
	n := len(head) + len(data)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return
	}
	w.last = binary.BigEndian.AppendUint32(w.last, uint32(headSize-4+n))
	w.last = append(w.last, byte(t))
	w.last = binary.BigEndian.AppendUint32(w.last, id)
	w.last = append(w.last, head...)
	if len(data) <= maxCopied {
		w.last = append(w.last, data...)
	} else {
		w.full = append(w.full, w.last, data)
		w.last = nil
	}
	w.size.Add(int64(headSize + n))
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// IsFull reports whether more than Limit bytes wait.
func (w *Writer) IsFull() bool { return w.size.Load() > Limit }

// WaitForRoom waits while the Writer is full. If it is full and closed, it returns net.ErrClosed.
func (w *Writer) WaitForRoom(ctx context.Context) error {
	for w.IsFull() {
		w.mu.Lock()
		if w.room == nil {
			w.room = make(chan struct{})
		}
		room, closed := w.room, w.closed
		w.mu.Unlock()
		switch {
		case closed:
			return net.ErrClosed
		case !w.IsFull():
			return nil
		}
		select {
		case <-room:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// Run writes frames until Close, or until the connection fails.
func (w *Writer) Run() error {
	defer w.Close()
	var spare []byte
	for range w.wake {
		for {
			runtime.Gosched() // lets goroutines that are ready add their frames: a fifth of the system calls
			full, last := w.take(spare)
			if len(full)+len(last) == 0 {
				spare = last
				break
			}
			if err := w.write(full, last); err != nil {
				return err
			}
			if spare = last[:0]; cap(spare) > maxSpare {
				spare = nil
			}
		}
	}
	return nil
}

// take returns everything that waits, and uses spare for what follows.
func (w *Writer) take(spare []byte) (full net.Buffers, last []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	full, last = w.full, w.last
	w.full, w.last = nil, spare
	return full, last
}

func (w *Writer) write(full net.Buffers, last []byte) (err error) {
	var n int64
	if len(full) == 0 {
		_, err = w.conn.Write(last)
		n = int64(len(last))
	} else {
		full = append(full, last)
		n, err = full.WriteTo(w.conn)
	}
	w.written(n)
	return err
}

func (w *Writer) written(n int64) {
	w.size.Add(-n)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.room != nil && !w.IsFull() {
		close(w.room)
		w.room = nil
	}
}

// Close lets Run return when everything is written.
func (w *Writer) Close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return
	}
	w.closed = true
	close(w.wake)
	if w.room != nil {
		close(w.room)
		w.room = nil
	}
}
