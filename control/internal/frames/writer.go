package frames

import (
	"context"
	"net"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
)

// A Writer writes frames. Add only queues them, and Run writes everything that waits with one system
// call.
type Writer struct {
	conn net.Conn
	wake chan struct{} // has room for one
	size atomic.Int64  // of what waits and of what is being written

	mu     sync.Mutex // protects the fields below; never held while waiting
	queued [][]byte   // the used parts of chunks; all but the last are full
	room   chan struct{}
	closed bool
}

// chunks are shared by all Writers, so that a burst leaves no garbage, and an idle Writer has no buffer.
var chunks = sync.Pool{New: func() any { return new(chunk) }}

type chunk = [64 << 10]byte

// Limit is how many bytes may wait before WaitForRoom waits.
const Limit = 64 << 20

// NewWriter returns a Writer to conn. It writes nothing before Run.
func NewWriter(conn net.Conn) *Writer { return &Writer{conn: conn, wake: make(chan struct{}, 1)} }

// Add queues a frame whose body is head and data. It copies both, and does not wait. After Close, it does nothing.
func (w *Writer) Add(t Type, id uint32, head, data []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.addLocked(t, id, head, data)
}

// AddWithHeader is Add for a frame that directly follows a Header with this body, unless that is nil.
func (w *Writer) AddWithHeader(header []byte, t Type, id uint32, head, data []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if header != nil {
		w.addLocked(Header, id, header, nil)
	}
	w.addLocked(t, id, head, data)
}

func (w *Writer) addLocked(t Type, id uint32, head, data []byte) {
	if w.closed {
		return
	}
	n := len(head) + len(data)
	w.copyLocked(appendHead(make([]byte, 0, headSize), t, id, n))
	w.copyLocked(head)
	w.copyLocked(data)
	w.size.Add(int64(headSize + n))
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

func (w *Writer) copyLocked(p []byte) {
	for len(p) > 0 {
		if n := len(w.queued); n == 0 || len(w.queued[n-1]) == len(chunk{}) {
			w.queued = append(w.queued, chunks.Get().(*chunk)[:0])
		}
		last := &w.queued[len(w.queued)-1]
		n := min(len(p), cap(*last)-len(*last))
		*last, p = append(*last, p[:n]...), p[n:]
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
	var parts [][]byte
	for range w.wake {
		for {
			runtime.Gosched() // lets goroutines that are ready add their frames: a fifth of the system calls
			if parts = w.take(parts[:0]); len(parts) == 0 {
				break
			}
			if err := w.write(parts); err != nil {
				return err
			}
		}
	}
	return nil
}

// take returns everything that waits, and uses spare for what follows.
func (w *Writer) take(spare [][]byte) (parts [][]byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	parts, w.queued = w.queued, spare
	return parts
}

// write releases the chunks, also if it fails.
func (w *Writer) write(parts [][]byte) (err error) {
	var n int64
	if len(parts) == 1 { // the usual case, which needs no allocation
		_, err = w.conn.Write(parts[0])
		n = int64(len(parts[0]))
	} else {
		rest := net.Buffers(slices.Clone(parts)) // WriteTo clears the elements
		n, err = rest.WriteTo(w.conn)
	}
	for _, part := range parts {
		chunks.Put((*chunk)(part[:cap(part)]))
	}
	clear(parts)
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
