package tunnel

import (
	"fmt"
	"sync"
	"time"

	"kith/port"
)

// A Notice says that a connection has begun to wait for a new session, or that it continues.
type Notice struct {
	Waiting bool
	Text    string // for the user
}

// NoticeOf describes an event of a connection to a target, which is named as the user has typed it.
func NoticeOf(target string, e port.ResumeEvent) Notice {
	if e.Waiting {
		return Notice{true, fmt.Sprintf("the connection to %s is interrupted: %s; waiting up to %v", target, Reason(e.Cause), e.Timeout)}
	}
	return Notice{false, fmt.Sprintf("the connection to %s continues after %v", target, e.Waited.Round(100*time.Millisecond))}
}

// maxNotices is room for each connection of a forward to wait and to continue.
const maxNotices = 2 * MaxConns

// A NoticeQueue separates the node, which must not wait, from the terminal or the socket that receives notices.
// It has a goroutine only while it has notices. The zero value is ready to use.
type NoticeQueue struct {
	mu     sync.Mutex // protects the fields below; never held while waiting
	send   func(Notice)
	queue  []Notice
	sent   chan struct{} // closed when the goroutine exits; nil while there is none
	closed bool
}

// Add queues a notice. If the queue is full, the oldest one is dropped, so that the last one is always current.
func (q *NoticeQueue) Add(n Notice) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.queue) == maxNotices {
		q.queue = q.queue[1:]
	}
	q.queue = append(q.queue, n)
	q.wakeLocked()
}

// SendTo makes the queue call send with each notice, in order.
func (q *NoticeQueue) SendTo(send func(Notice)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.send = send
	q.wakeLocked()
}

func (q *NoticeQueue) wakeLocked() {
	if q.send != nil && len(q.queue) > 0 && q.sent == nil && !q.closed {
		q.sent = make(chan struct{})
		go q.run()
	}
}

func (q *NoticeQueue) run() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.queue) > 0 {
		n, send := q.queue[0], q.send
		q.queue = q.queue[1:]
		q.mu.Unlock()
		send(n)
		q.mu.Lock()
	}
	close(q.sent)
	q.sent = nil
}

// flush waits until the queued notices have been sent. q may be nil.
func (q *NoticeQueue) flush() {
	if q == nil {
		return
	}
	q.mu.Lock()
	sent := q.sent
	q.mu.Unlock()
	if sent != nil {
		<-sent
	}
}

// Close waits until the queued notices have been sent. Later ones are dropped.
func (q *NoticeQueue) Close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.flush()
}
