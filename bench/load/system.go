// Package load measures the performance of messaging systems.
//
// Implement [System] and call [Measure] with a [Case] and a [Span]. The package imports only the
// standard library, so that systems with conflicting dependencies can use it in separate processes:
// see [Child] and [Answer].
//
// Each caller is a goroutine that sends a payload, checks the reply and records the latency in its
// own [Histogram]. CPU time and allocations are those of the process, plus those of the server if
// it runs in another one.
package load

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// ErrUnsupported is returned by Measure if the system does not support the case.
var ErrUnsupported = errors.ErrUnsupported

// A System transfers messages between a server and a client on loopback, which authenticate each
// other with an Identity.
type System interface {
	// Name is the column in the tables.
	Name() string
	// Serve starts the server. If it fails, nothing remains open.
	Serve(id *Identity) (Server, error)
	// Dial connects to a Server, which may be in another process.
	Dial(ctx context.Context, id *Identity, addr string) (Client, error)
}

// A Chooser is a System that supports only some cases.
type Chooser interface {
	Does(c Case) bool
}

// A Server is the server of a System.
type Server interface {
	// Addr returns the address for Dial.
	Addr() string
	// Delivered returns how many messages without a reply have reached a handler.
	Delivered() int64
	// Until waits until Delivered is at least n, but no longer than most. It has one caller at a
	// time.
	Until(n int64, most time.Duration)
	// Mangled returns how many of these messages differed in length from the first one.
	Mangled() int64
	// Usage returns the resources that the server has used in other processes.
	Usage() (Usage, error)
	Close() error
}

// A Client is one connection. Its methods are safe for concurrent use, except those of OneWayer.
// Callers keep ownership of their arguments and own the results.
type Client interface {
	// Request returns the reply, which must equal the payload.
	Request(ctx context.Context, payload []byte) ([]byte, error)
	Close() error
}

// A Borrower is a Client that may modify the payload until it returns, and whose reply may share
// its memory. Borrow replaces Request.
type Borrower interface {
	Borrow(ctx context.Context, payload []byte) ([]byte, error)
}

// A Puller can request replies of BulkSize bytes on several streams.
type Puller interface {
	// Pull sends one request on a stream from 0 to BulkStreams-1. Each stream has one caller.
	Pull(ctx context.Context, stream int) ([]byte, error)
}

// The bulk data of mixed load.
const (
	BulkStreams = 4
	BulkSize    = 1 << 20
)

// A OneWayer sends reliable messages without a reply.
type OneWayer interface {
	// OneWay sends a message. The payload does not change while the client is open.
	OneWay(ctx context.Context, payload []byte) error
	// Flush sends buffered messages.
	Flush() error
}

// A Gated client loses one-way messages or runs out of memory if the sender does not wait for a
// slower receiver.
type Gated interface {
	// Gate returns the maximum number of bytes in flight.
	Gate() int
}

// A Datagrammer sends unreliable messages.
type Datagrammer interface {
	Datagram(payload []byte) error
}

// A Tally counts the messages of a server in this process. The zero Tally is ready to use.
type Tally struct {
	count   atomic.Int64
	size    atomic.Int64
	mangled atomic.Int64
	waiter  atomic.Pointer[waiter] // set while Until waits
}

type waiter struct {
	count int64
	done  chan struct{}
}

// Got counts a message of n bytes.
func (t *Tally) Got(n int) {
	if int64(n) != t.size.Load() && !t.size.CompareAndSwap(0, int64(n)) {
		t.mangled.Add(1)
	}
	t.Add(1)
}

// Add counts n messages without checking their length.
func (t *Tally) Add(n int64) {
	arrived := t.count.Add(n)
	if w := t.waiter.Load(); w != nil && arrived >= w.count && t.waiter.CompareAndSwap(w, nil) {
		close(w.done)
	}
}

// Until sleeps instead of polling, which would take CPU time from the goroutines it waits for.
func (t *Tally) Until(n int64, most time.Duration) {
	w := &waiter{n, make(chan struct{})}
	t.waiter.Store(w)
	defer t.waiter.Store(nil)
	if t.count.Load() >= n {
		return
	}
	timer := time.NewTimer(most)
	defer timer.Stop()
	select {
	case <-w.done:
	case <-timer.C:
	}
}

// Delivered implements Server.
func (t *Tally) Delivered() int64 { return t.count.Load() }

// Mangled implements Server.
func (t *Tally) Mangled() int64 { return t.mangled.Load() }

// Usage returns zero, because the server is in this process.
func (t *Tally) Usage() (Usage, error) { return Usage{}, nil }
