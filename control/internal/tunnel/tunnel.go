// Package tunnel carries the bytes of connections between programs and ports of members.
//
// A tunnel is a chain of connections, with a [Join] between each two:
//
//	client ─TCP─ node ─port.Conn─ node ─TCP─ service                        a forward in the node
//	client ─TCP─ kith forward ─Stream─ node ─port.Conn─ node ─TCP─ service  if the node cannot take the socket
//
// Data, the end of each direction and failures pass along the chain in order. When both directions have
// finished, a confirmation returns from the service to the client, because data may still have been on the way
// when the service failed.
//
// stream.go has the connection between the command and its node, and socket.go the connections at both ends.
// listen.go opens local TCP ports, unix.go Unix sockets, and pass.go hands them to another process. absent.go
// handles addresses that come and go. serve.go accepts connections, limit.go counts them, and log.go prints their
// failures and the notices of notice.go. outcome.go decides whether a service has served a connection.
// proxyprotocol.go tells a service the address of its client.
//
// UDP has one connection for each forward. udp_pipe.go has its format, and udp_queue.go decides what to drop. udp_forward.go
// and udp_service.go are the two ends, udp_flows.go is their table of clients, and udp_socket.go with the files for each
// system has their sockets.
package tunnel

import (
	"cmp"
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"kith/internal/operr"
	"kith/port"
)

// A Conn can close one direction and continue with the other, as TCP connections can.
type Conn interface {
	io.ReadWriteCloser
	CloseWrite() error
}

// These are the optional methods of a Conn. See Fail, joint.drainAndReset and wait.
type (
	failer  interface{ Fail(error) }
	drainer interface {
		drain(ctx context.Context, reason string, progress *atomic.Uint64)
	}
	waiter interface{ Wait(context.Context) error }
)

var (
	_, _    failer  = (*port.Conn)(nil), (*socket)(nil)
	_, _    drainer = (*Stream)(nil), (*socket)(nil)
	_, _, _ waiter  = (*port.Conn)(nil), (*Stream)(nil), (*socket)(nil)
)

var errStopped = errors.New("a node or command that carries the connection has stopped")

// stallLimit is how long the reply of a connection that has failed waits for a program that does not read.
// Without a limit, a client that reads only after its upload would never notice the failure.
const stallLimit = 10 * time.Second

// Join copies bytes in both directions until both have finished, and closes the connections. The end of one
// direction does not close the other. If a connection fails in either direction, the other one receives what
// has arrived before and is then reset, so that its program does not take the data for complete. If ctx is
// cancelled, both are reset at once. Join returns the cause of a reset.
func Join(ctx context.Context, a, b Conn) error { return join(ctx, a, b, nil) }

// join is Join, and passes the behaviour of b to the outcome, which may be nil.
func join(ctx context.Context, a, b Conn, o *outcome) error {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	a, b = adopt(a), adopt(b)
	aborted := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(aborted)
		reason := stopReason(ctx)
		Reset(a, reason)
		Reset(b, reason)
	})
	j := &joint{abort: abort, ended: make(chan *failure, 2), running: 2}
	go func() { j.ended <- j.forward(a, b, o) }()
	go func() { j.ended <- j.forward(b, a, nil) }()
	err := j.finish(ctx, a, b, o)
	for j.running > 0 {
		j.next()
	}
	if !stop() {
		<-aborted
		if err != nil {
			err = stopReason(ctx)
		}
	}
	return err
}

func stopReason(ctx context.Context) error {
	if f, ok := context.Cause(ctx).(*failure); ok {
		return f.err
	}
	return errStopped
}

// A joint is the state of a Join.
type joint struct {
	abort    context.CancelCauseFunc // resets both connections at once
	ended    chan *failure           // receives the result of each direction
	running  int                     // directions whose result has not been received
	progress atomic.Uint64           // completed writes
}

// A failure says which connection of a Join is broken.
type failure struct {
	conn    Conn
	err     error
	writing bool // so data from conn may still be waiting
}

func (f *failure) Error() string { return f.err.Error() }

const (
	// firstBuffer is small, because most connections are idle most of the time. A full buffer grows, up
	// to maxBuffer.
	firstBuffer = 4 << 10
	maxBuffer   = 64 << 10
)

// firstBuffers avoids an allocation that would be 3 % of the CPU time of a short connection.
var firstBuffers = sync.Pool{New: func() any { return new([firstBuffer]byte) }}

// forward copies until the end of from's data, or until a connection has failed.
func (j *joint) forward(to, from Conn, o *outcome) *failure {
	growStack(0)
	first := firstBuffers.Get().(*[firstBuffer]byte)
	defer firstBuffers.Put(first)
	for b := first[:]; ; {
		n, err := from.Read(b)
		if n > 0 {
			o.set(nil)
			if _, err := to.Write(b[:n]); err != nil {
				return &failure{to, err, true}
			}
			j.progress.Add(1)
		}
		switch {
		case err == io.EOF:
			_ = to.CloseWrite() // Wait reports a failure, unless the program has closed after reading everything
			return nil
		case err != nil:
			return &failure{from, err, false}
		case n == len(b) && n < maxBuffer:
			b = make([]byte, 4*n)
		}
	}
}

func (j *joint) next() *failure {
	j.running--
	return <-j.ended
}

// finish waits for the end of both directions or for a failure, and closes or resets the connections.
func (j *joint) finish(ctx context.Context, a, b Conn, o *outcome) error {
	f := j.next()
	if f == nil {
		f = j.next()
	}
	for _, c := range []Conn{a, b} {
		if f == nil {
			f = wait(ctx, c)
		}
	}
	if f == nil {
		o.set(nil)
		confirm(a)
		confirm(b)
		return nil
	}
	if f.conn == a {
		return j.passOn(ctx, f, b)
	}
	isStopped := ctx.Err() != nil
	err := j.passOn(ctx, f, a) // it may still find an answer
	if !isStopped {
		o.set(err)
	}
	return err
}

// passOn resets the other connection after it has received the remaining data of the broken one.
func (j *joint) passOn(ctx context.Context, f *failure, other Conn) error {
	defer j.limitStall(f)()
	cause := f
	if f.writing { // reading stops soon, and knows the reason
		var read *failure
		if j.running > 0 {
			read = j.next()
		}
		if read == nil {
			read = wait(ctx, f.conn)
		}
		if read != nil && read.conn == f.conn {
			cause = read
		}
	}
	Reset(f.conn, cause.err)
	j.drainAndReset(ctx, other, cause.err)
	return cause.err
}

func (j *joint) drainAndReset(ctx context.Context, c Conn, reason error) {
	if d, ok := c.(drainer); ok {
		d.drain(ctx, Reason(reason), &j.progress)
	}
	Reset(c, reason)
}

// DrainAndReset is like [Reset], but the program first receives what has been written, as with [Join].
func DrainAndReset(ctx context.Context, c Conn, reason error) {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	j := &joint{abort: abort}
	defer j.limitStall(&failure{conn: c, err: reason})()
	j.drainAndReset(ctx, adopt(c), reason)
}

// limitStall aborts the Join if no data moves for stallLimit, until stop is called.
func (j *joint) limitStall(f *failure) (stop func()) {
	done, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			before := j.progress.Load()
			select {
			case <-done:
				return
			case <-time.After(stallLimit):
			}
			if j.progress.Load() == before {
				j.abort(f)
				return
			}
		}
	}()
	return func() {
		close(done)
		<-stopped
	}
}

// wait returns nil if the program at the other end of c has taken everything that was written. Both directions
// must have finished.
func wait(ctx context.Context, c Conn) *failure {
	if w, ok := c.(waiter); ok {
		if err := w.Wait(ctx); err != nil {
			return &failure{conn: c, err: err}
		}
	}
	return nil
}

// confirm closes a connection after a complete exchange. Its errors do not matter: the program at the other
// end may have disconnected already, and one that waits takes a missing confirmation for a failure.
func confirm(c Conn) {
	if s, ok := c.(*Stream); ok {
		_ = s.confirm()
	}
	_ = c.Close()
}

// Reset closes a connection so that the program at its other end gets an error, with the reason unless it is
// a TCP connection.
func Reset(c Conn, reason error) {
	switch c := adopt(c).(type) {
	case interface{ ResetFor(reason string) error }: // a Stream, a socket or a port.Conn
		_ = c.ResetFor(Reason(reason)) // fails if it is already closed
	default:
		c.Close()
	}
}

// Reason returns the text of a connection's error for a person at the other end of the tunnel, who has no use
// for node ids and the names of packages.
func Reason(err error) string { return operr.Cause(cmp.Or(err, errStopped)).Error() }
