package p2ptest

import (
	"fmt"
	"io"

	"kith/internal/deadline"
	"kith/internal/optional"
	"kith/internal/safetext"
	"kith/p2p"
)

var _ p2p.ChannelEnder = (*session)(nil)

// EndChannel discards the unread messages and returns their room to the peer, in case that has
// NoChannelEnder set and continues to send.
func (s *session) EndChannel(i int, reason error) bool {
	s.mu.Lock()
	ok := s.err == nil && !s.t.NoChannelEnder
	s.mu.Unlock()
	if !ok {
		return false
	}
	text := ""
	if reason != nil {
		text = safetext.Clip(reason.Error(), maxText)
	}
	c := s.channels[i]
	c.out.end(io.EOF)
	c.onDatagram.Store(nil)
	s.send(frame{kind: kindEnd, channel: c.index, payload: []byte(text)}.bytes())
	for _, m := range c.in.end(io.EOF, true) {
		c.returnRoom(frameSize(len(m.Payload)))
	}
	return true
}

var _ optional.WriteLimiter = stream{}

// LimitWrites implements optional.WriteLimiter.
func (c stream) LimitWrites() {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	c.out.watch = &deadline.WriteWatch{Expired: c.onUnread}
}

// onUnread closes the protocol. The peer learns that from EndChannel, or from the end of the session.
func (c *channel) onUnread() {
	c.end(fmt.Errorf("p2ptest: write to %s: %w", c.s.Remote().Short(), deadline.ErrUnread), false)
}

func (s *session) receiveEnd(c *channel) {
	if !s.t.NoChannelEnder {
		s.deliver() // the messages before it
		c.out.end(io.EOF)
		c.in.end(io.EOF, false)
	}
}

// maxDiscarded limits the messages for which writeError returns nil.
const maxDiscarded = 256

// writeError returns nil, although the message is discarded, while the peer has closed the protocol
// but its messages are not read yet.
func (q *inbox) writeError(err error) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if err == io.EOF && len(q.msgs) > 0 && q.discarded < maxDiscarded {
		q.discarded++
		return nil
	}
	return err
}
