package p2p

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"slices"
	"sync"

	"kith/rlp"
)

// MsgPipe returns the two ends of a connection in memory, to test a Run function alone. As on a
// session, a writer waits while 256 KiB are unread. Closing one end closes both.
func MsgPipe() (a, b *PipeEnd) {
	ctx, stop := context.WithCancelCause(context.Background())
	ab, ba := newPipe(stop), newPipe(stop)
	a, b = &PipeEnd{in: ba, out: ab}, &PipeEnd{in: ab, out: ba}
	a.addPeer(ctx, "b")
	b.addPeer(ctx, "a")
	return a, b
}

// A PipeEnd is one end of a MsgPipe. It is safe for concurrent use. The zero PipeEnd is closed.
type PipeEnd struct {
	in, out *pipe
	peer    *Peer
}

var _ MsgReadWriter = (*PipeEnd)(nil)

// ErrPipeClosed is returned by both ends of a MsgPipe after Close. It wraps net.ErrClosed.
var ErrPipeClosed = fmt.Errorf("p2p: pipe closed: %w", net.ErrClosed)

// WriteMsg copies m to the other end, and waits while too much is unread.
func (e *PipeEnd) WriteMsg(m Msg) error { return e.out.put(m) }

// ReadMsg waits for a message. After Close it first returns the earlier messages.
func (e *PipeEnd) ReadMsg() (Msg, error) { return e.in.get() }

// Close closes both ends. WriteMsg then returns ErrPipeClosed, and so does ReadMsg when all
// messages have been read. Waiting calls return too.
func (e *PipeEnd) Close() error { return e.CloseWithError(ErrPipeClosed) }

// CloseWithError is like Close with another error, for example the DiscReason that Run would get
// from a session, or io.EOF, as when the peer's Run has returned in a cluster. Only the first call
// sets the error; nil means ErrPipeClosed. CloseWithError returns nil.
func (e *PipeEnd) CloseWithError(err error) error {
	if err == nil {
		err = ErrPipeClosed
	}
	e.in.close(err)
	e.out.close(err)
	if e.in != nil {
		e.in.stop(err) // last, because disconnecting a peer closes the pipe with another error
	}
	return nil
}

const (
	// maxPipeUnread is the size of the unread messages from which on a writer waits. The last
	// message may exceed it.
	maxPipeUnread = 256 << 10
	// pipeMsgCost is added for each message, so that empty ones are limited too.
	pipeMsgCost = 16
)

// A pipe is one direction of a MsgPipe.
type pipe struct {
	stop context.CancelCauseFunc // disconnects the peers of both ends

	mu       sync.Mutex // guards the fields below
	count    uint64     // of written messages
	readable sync.Cond  // a message was written, or err is set
	writable sync.Cond  // a message was read, or err is set
	msgs     []Msg
	unread   int
	err      error // set by close
}

func newPipe(stop context.CancelCauseFunc) *pipe {
	p := &pipe{stop: stop}
	p.readable.L, p.writable.L = &p.mu, &p.mu
	return p
}

func (p *pipe) put(m Msg) error {
	if p == nil {
		return ErrPipeClosed
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.unread >= maxPipeUnread && p.err == nil {
		p.writable.Wait()
	}
	if p.err != nil {
		return p.err
	}
	p.count++
	p.unread += pipeMsgCost + len(m.Payload)
	p.msgs = append(p.msgs, Msg{Code: m.Code, Payload: slices.Clone(m.Payload)})
	p.readable.Signal()
	return nil
}

func (p *pipe) get() (Msg, error) {
	if p == nil {
		return Msg{}, ErrPipeClosed
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.msgs) == 0 && p.err == nil {
		p.readable.Wait()
	}
	if len(p.msgs) == 0 {
		return Msg{}, p.err
	}
	m := p.msgs[0]
	p.msgs[0] = Msg{}
	p.msgs = p.msgs[1:]
	p.unread -= pipeMsgCost + len(m.Payload)
	p.writable.Signal()
	return m, nil
}

func (p *pipe) close(err error) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err == nil {
		p.err = err
	}
	p.readable.Broadcast()
	p.writable.Broadcast()
}

// ExpectMsg reads one message, for tests over a MsgPipe. The error shows the difference if the
// message does not have this code and the RLP of content as its payload. A nil content accepts any
// payload.
func ExpectMsg(r MsgReader, code uint64, content any) error {
	m, err := r.ReadMsg()
	if err != nil {
		return fmt.Errorf("p2p: expected message %d: %w", code, err)
	}
	if m.Code != code {
		return fmt.Errorf("p2p: expected message %d, got message %d with payload %s", code, m.Code, payloadText(m.Payload))
	}
	if content == nil {
		return nil
	}
	want, err := rlp.Marshal(content)
	if err != nil {
		return fmt.Errorf("p2p: expected message %d: %w", code, err)
	}
	if !bytes.Equal(m.Payload, want) {
		return fmt.Errorf("p2p: message %d has payload %s, expected %s", code, payloadText(m.Payload), payloadText(want))
	}
	return nil
}

func payloadText(b []byte) string {
	const limit = 64
	if len(b) > limit {
		return fmt.Sprintf("%x… (%d bytes)", b[:limit], len(b))
	}
	return fmt.Sprintf("%x", b)
}
