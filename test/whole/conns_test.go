//go:build !nosecp256k1

package whole

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"kith/port"
)

// A connWorkload transfers data over three connections at a time.
type connWorkload struct {
	workloadEnds
	resumable bool
	open      sync.Map // has each *transferEnd that is not closed as a key
}

// A connTransfer is the record of one connection.
type connTransfer struct {
	*connWorkload
	id                uint64
	dialledAt         time.Duration
	upload            bool        // the dialler only writes and closes
	aborted           atomic.Bool // one end has reset the connection
	dialler, acceptor transferEnd
}

// A transferEnd is one end of a connection.
type transferEnd struct {
	*connTransfer
	peer    *transferEnd
	content uint64 // selects the data that it writes
	rand    *rand.Rand
	process *process
	conn    *port.Conn

	written, read atomic.Int64
	complete      atomic.Bool // it has written all its data
}

func (e *transferEnd) String() string {
	return fmt.Sprintf("connection %d since %v at %v, %d of %d bytes read", e.id, e.dialledAt, e.process, e.read.Load(), e.peer.written.Load())
}

func (l *connWorkload) run(p *process, r *rand.Rand) {
	if p.member != l.from {
		return
	}
	var diallers sync.WaitGroup
	for range 3 {
		r := forkRand(r)
		diallers.Go(func() {
			for p.pace(r) {
				l.transfer(p, r)
			}
		})
	}
	diallers.Wait()
}

func (l *connWorkload) transfer(p *process, r *rand.Rand) {
	t := &connTransfer{connWorkload: l, id: l.lastID.Add(1), dialledAt: l.now(), upload: r.IntN(3) == 0}
	t.dialler = transferEnd{connTransfer: t, peer: &t.acceptor, content: t.id, rand: forkRand(r)}
	t.acceptor = transferEnd{connTransfer: t, peer: &t.dialler, content: ^t.id, rand: forkRand(r)}
	l.operations.Store(t.id, t)
	if c := l.dial(p, r); c != nil {
		t.dialler.use(p, c, (*transferEnd).runDialler)
	}
}

// dial returns nil if it fails.
func (l *connWorkload) dial(p *process, r *rand.Rand) (c net.Conn) {
	began, timeout := l.now(), callTimeout
	if r.IntN(6) == 0 {
		timeout = drawBelow(r, 4*l.plan.Delay)
	}
	err := l.within(timeout, "Dial", func(ctx context.Context) (err error) {
		if l.resumable {
			ctx = port.WithResumeTimeout(ctx, 10*time.Minute)
		}
		c, err = p.program.dial(ctx, l.to, transferPort)
		return err
	})
	if err == nil {
		return c
	}
	if timeout == callTimeout && !l.pathDisturbed(l.from, l.to, began, l.now()) && !l.absent(l.to, began, l.now()) {
		l.violation("Dial fails without a cause", "%v since %v: %v", p, began, err)
	}
	return nil
}

func (p *process) acceptTransfers(ln net.Listener) {
	for {
		c, err := ln.Accept()
		if err != nil {
			return
		}
		go func() {
			id := make([]byte, 8)
			if _, err := io.ReadFull(c, id); err != nil {
				c.(*port.Conn).Reset()
				return
			}
			operationOf[*connTransfer](p.world, id).acceptor.use(p, c, (*transferEnd).runAcceptor)
		}()
	}
}

func (e *transferEnd) use(p *process, c net.Conn, run func(*transferEnd)) {
	e.process, e.conn = p, c.(*port.Conn)
	e.open.Store(e, true)
	run(e)
	e.within(e.closeLimit(), "Conn.Close", func(context.Context) error { return c.Close() }) // it fails after a reset
	e.open.Delete(e)
}

// closeLimit is how long Conn.Close may take. As documented, it waits only for a connection that leaves a relay.
func (l *connWorkload) closeLimit() time.Duration {
	if !l.resumable && (l.from.needsRelay() || l.to.needsRelay()) {
		return 2 * time.Second
	}
	return 0
}

func (e *transferEnd) runDialler() {
	if _, err := e.conn.Write(payloadOf(e.id, 0)); !e.succeeded(err) {
		return
	}
	if e.upload {
		e.succeeded(e.writeAll(e.rand))
		return
	}
	confirmed := e.exchange() && e.rand.IntN(2) == 0 && e.succeeded(e.conn.Wait(context.Background()))
	if confirmed && e.peer.read.Load() != e.written.Load() {
		e.violation("Wait confirms lost data", "%v", e)
	}
}

func (e *transferEnd) runAcceptor() {
	if e.upload {
		e.succeeded(e.readAll(e.rand))
	} else {
		e.exchange()
	}
}

// exchange writes and reads at the same time, and reports whether it has read everything.
func (e *transferEnd) exchange() bool {
	var writer sync.WaitGroup
	defer writer.Wait()
	r := forkRand(e.rand)
	writer.Go(func() { e.succeeded(e.writeAll(r)) })
	return e.succeeded(e.readAll(e.rand))
}

func drawDeadline(r *rand.Rand) time.Time {
	return drawOne(r, time.Time{}, time.Time{}, time.Now().Add(drawMillis(r, 50)))
}

func (e *transferEnd) writeAll(r *rand.Rand) error {
	for range r.IntN(10) {
		size := drawSize(r)
		if r.IntN(40) == 0 {
			size = 500 << 10
		}
		data := bytes.Clone(contentOf(e.content, int(e.written.Load()), size))
		e.conn.SetWriteDeadline(drawDeadline(r))
		n, err := e.conn.Write(data)
		clear(data)
		e.written.Add(int64(n))
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
		e.process.pace(r)
	}
	if r.IntN(12) == 0 {
		e.aborted.Store(true)
		return errors.New("the program gives up")
	}
	e.complete.Store(true)
	return e.conn.CloseWrite()
}

func (e *transferEnd) readAll(r *rand.Rand) error {
	buf := make([]byte, 32<<10)
	for {
		if r.IntN(20) == 0 {
			time.Sleep(drawMillis(r, 700))
		}
		e.conn.SetReadDeadline(drawDeadline(r))
		n, err := e.conn.Read(buf[:1+r.IntN(len(buf))])
		if !bytes.Equal(buf[:n], contentOf(e.peer.content, int(e.read.Load()), n)) {
			e.violation("wrong bytes", "%v", e)
		}
		read := e.read.Add(int64(n))
		if errors.Is(err, io.EOF) {
			if !e.peer.complete.Load() || read != e.peer.written.Load() {
				e.violation("EOF on a truncated stream", "%v: %v", e, err)
			}
			return nil
		}
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
	}
}

// succeeded reports whether err is nil. Otherwise it checks that the error has a cause, and resets the connection.
func (e *transferEnd) succeeded(err error) bool {
	if err == nil {
		return true
	}
	e.trace("%v: %v", e, err)
	if !e.aborted.Swap(true) && !e.mayBreak() {
		e.violation("connection breaks without a cause", "%v: %v", e, err)
	}
	e.conn.Reset()
	return false
}

// mayBreak lets a resumable connection break only if one of its ends has stopped or lost access.
func (t *connTransfer) mayBreak() bool {
	if !t.pathDisturbed(t.from, t.to, t.dialledAt, t.now()) {
		return false
	}
	return !t.resumable ||
		t.happened(0, t.now(), withTrait(revokes, t.from, t.to)) ||
		t.happened(t.dialledAt, t.now(), withTrait(restarts|denies, t.from, t.to))
}

func (l *connWorkload) check() {
	for key := range l.open.Range {
		if e := key.(*transferEnd); !e.process.member.revoked.Load() { // a revoked node may never learn why it is alone
			l.violation("connection hangs", "%v", e)
		}
	}
}
