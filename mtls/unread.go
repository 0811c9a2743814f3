package mtls

import (
	"fmt"
	"time"

	"kith/internal/deadline"
	"kith/internal/optional"
)

// This file ends a protocol whose peer does not read. The sender knows only the credit that returns, so a slow reader
// returns it early.

var _ optional.WriteLimiter = (*channel)(nil)

// LimitWrites implements optional.WriteLimiter.
func (c *channel) LimitWrites() {
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	c.watch = &deadline.WriteWatch{Expired: c.onUnread}
}

// waitWhileLocked waits for room. The caller holds session.mu.
func (c *channel) waitWhileLocked(blocked func() bool) {
	c.watch.Begin()
	defer c.watch.End()
	for blocked() {
		c.s.out.waitLocked()
	}
}

// onUnread closes the protocol, unless it waits only for a slow link, on which one round of the writer can exceed the limit.
func (c *channel) onUnread() {
	s := c.s
	_, sent := s.conn.counts()
	err := fmt.Errorf("mtls: write to %s on %v: %w", s.cfg.short(s.remote), c.proto, deadline.ErrUnread)
	s.mu.Lock()
	advances := c.credit >= maxFrame+overhead && sent != c.wireBytes
	c.wireBytes = sent
	ends := !advances && c.errLocked() == nil
	if ends {
		c.sendEndLocked(err, "its messages were not read for "+deadline.WriteLimit.String())
	}
	s.mu.Unlock()
	if ends {
		c.end(err)
	}
}

// progressEvery is the shortest interval between the credit frames of a slow reader.
const progressEvery = time.Second

// owesProgressLocked reports whether to return less than half a window, so that the sender sees progress. The caller holds
// channel.mu.
func (c *channel) owesProgressLocked() bool {
	switch {
	case c.consumed == 0:
		return false
	case c.allowed < maxFrame+overhead: // the sender may be waiting
	case c.consumed >= maxFrame: // on a slow link, it waits long before its data has arrived
	default:
		return false // heartbeats must not cause a frame each
	}
	return time.Since(c.lastReport) >= progressEvery
}
