package script

import (
	"container/list"
	"context"
	"fmt"
	"sync"

	"kith/internal/operr"
	"kith/port"
)

// An outbox sends what a script passes to a client, a service, a connection or the topics, in the order of the
// calls. Its goroutine exists while there is anything to send. The zero outbox is ready to use.
type outbox struct {
	mu      sync.Mutex    // protects the fields below; never held while waiting
	queue   list.List     // of *outgoing; a list, because a signal or a timeout can remove any
	count   int           // of the messages that wait or are being sent
	bytes   int           // of their data
	sending bool          // its goroutine runs
	idle    chan struct{} // closed when count is 0; nil unless flushed was called
}

// An outgoing is a message or a write.
type outgoing struct {
	size  int
	begun bool // some receivers may have it, so closing the node cannot refuse it as not sent
	send  func(context.Context) error
	done  func(error)

	wanted  context.Context // if it is cancelled during the wait, the message is dropped; nil for a call without options
	unwatch func() bool     // set by add for wanted
}

// The npm package has the same limits.
const (
	// maxQueued limits the bytes of an outbox. Beyond it, add returns port.ErrBusy.
	maxQueued = 128 << 20
	// queueOverhead is added to the size of each message, for the memory that tracks it.
	queueOverhead = 512
)

func (b *outbox) add(r *runner, o outgoing) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.bytes+o.size+(b.count+1)*queueOverhead > maxQueued {
		return fmt.Errorf("%w: %d messages of %d bytes wait to be sent", port.ErrBusy, b.count, b.bytes)
	}
	if !b.sending {
		if !r.spawn(func() { b.run(r.ctx) }) {
			return errEnded
		}
		b.sending = true
	}
	e := b.queue.PushBack(&o)
	if o.wanted != nil {
		o.unwatch = context.AfterFunc(o.wanted, func() { b.drop(e) })
	}
	b.count++
	b.bytes += o.size
	return nil
}

// drop fails a message that is no longer wanted, unless its turn has begun.
func (b *outbox) drop(e *list.Element) {
	b.mu.Lock()
	o := b.takeLocked(e)
	b.mu.Unlock()
	if o != nil {
		b.remove(o.size)
		o.done(&operr.Error{Op: "send", Err: operr.New("the message was still waiting for its turn", o.wanted.Err()), Repeatable: true})
	}
}

// takeLocked removes a message from the queue. It returns nil if that has happened before.
func (b *outbox) takeLocked(e *list.Element) *outgoing {
	o, _ := b.queue.Remove(e).(*outgoing)
	e.Value = nil
	if o != nil && o.unwatch != nil {
		o.unwatch()
	}
	return o
}

// isIdle reports whether all messages are sent, and their results are queued for the script.
func (b *outbox) isIdle() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !b.sending
}

// run sends messages until the queue is empty.
func (b *outbox) run(ctx context.Context) {
	for o := b.next(); o != nil; o = b.next() {
		err := o.send(ctx)
		b.remove(o.size)
		o.done(err)
	}
}

// next takes a message from the queue. If there is none, the sender has to exit.
func (b *outbox) next() *outgoing {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.queue.Len() > 0 {
		return b.takeLocked(b.queue.Front())
	}
	b.sending = false
	return nil
}

func (b *outbox) remove(size int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.count--
	b.bytes -= size
	if b.count == 0 && b.idle != nil {
		close(b.idle)
		b.idle = nil
	}
}

// flushed returns a channel that is closed when the outbox is empty.
func (b *outbox) flushed() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.idle == nil {
		b.idle = make(chan struct{})
	}
	idle := b.idle
	if b.count == 0 {
		close(idle)
		b.idle = nil
	}
	return idle
}
