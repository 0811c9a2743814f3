package programs

import (
	"context"
	"fmt"

	"kith/control/internal/frames"
	"kith/internal/oneway"
)

// A program that waits for the answer to each message pays a round trip for it, and nothing is batched on any hop. So
// the node grants credit, within which a program posts messages without an answer. Credit is room that the open stream
// of an operation has, so posts do not wait for a full receiver, and neither do the calls behind them. Without an open
// stream there is none, and a message fails by itself. posts.go has what happens to posts.

const (
	// creditWindow limits the credit of an operation, and so its posts that wait in the node.
	creditWindow = oneway.MaxPromise
	// creditStep is how much is used up before the node grants more. Each grant wakes the program.
	creditStep = creditWindow / 4
	// maxPost is the size of the largest post. Beyond it, a round trip costs little beside the copies.
	maxPost = 64 << 10
	// maxCredited limits the operations of a program that have credit, so that their posts stay within maxOutgoing.
	maxCredited = maxOutgoing / creditWindow
)

// A credit is the account of one operation. Its sums of costs only grow, except for granted. posts.mu protects it.
type credit struct {
	granted   int64
	highest   int64 // of granted; posts may cross a frame that takes credit back
	used      int64 // by the posts that the node has read
	passed    int64 // by those that it has sent or refused
	grantedAt int64 // passed at the last grant
	largest   int   // post, as the program knows it; 0 if the credit is withdrawn

	watched oneway.Stream
	unwatch func() // nil unless watched is set
}

// spend returns an error if the program had no credit for a post.
func (c *credit) spend(cost int) error {
	if left := c.highest - c.used; int64(cost) > left {
		return &frames.FormatError{Reason: fmt.Sprintf("a post that costs %d bytes; its operation has credit for %d", cost, left)}
	}
	c.used += int64(cost)
	return nil
}

// adjust returns the frame that makes the credit match a room, which was measured when the sum passed had this value.
// It returns false if nothing changes.
func (c *credit) adjust(room oneway.Room, passed int64) (body frames.CreditBody, changed bool) {
	largest, limit := min(room.MaxMessage, maxPost), c.granted
	if largest > 0 {
		limit = passed + int64(min(room.Bytes, creditWindow))
	}
	body = frames.CreditBody{More: int32(limit - c.granted), MaxMessage: int32(largest)}
	changed = body.More != 0 || largest != c.largest
	c.granted, c.highest, c.grantedAt, c.largest = limit, max(c.highest, limit), passed, largest
	return body, changed
}

// grant tells the program how much r may post now, if it has asked for credit.
func (c *programConn) grant(r *remote) {
	if !r.wantsCredit {
		return
	}
	p := &c.posts
	p.mu.Lock()
	passed := r.credit.passed // first, so that a post that is sent meanwhile does not count as room
	p.mu.Unlock()
	room := r.Room()
	p.mu.Lock()
	defer p.mu.Unlock()
	if room.MaxMessage == 0 || !p.admitLocked(r) {
		room = oneway.Room{}
	}
	c.setCreditLocked(r, room, passed)
	if room.Stream != nil && room.Stream != r.credit.watched {
		c.watchLocked(r, room.Stream)
	}
}

// admitLocked reports whether r may have credit, and then reserves a window for it.
func (p *posts) admitLocked(r *remote) bool {
	_, known := p.credited[r]
	switch {
	case p.stopping, r.ctx.Err() != nil:
		return false // no further post is wanted
	case r.refused.Load() != nil:
		return false // the next message has to report the refusal
	case r.isService && p.lastSender[r.Info.Name] != r:
		return false // see takeStreams
	case !known && len(p.credited) >= maxCredited:
		return false
	}
	if p.credited == nil {
		p.credited = make(map[*remote]struct{})
	}
	p.credited[r] = struct{}{}
	return true
}

// takeStreams is called before a message to a service that is no post. All operations of a program for one service share
// their streams, so only r, which has used them last, may have their room as credit. r is nil for a single send_all.
func (c *programConn) takeStreams(service string, r *remote) {
	p := &c.posts
	p.mu.Lock()
	defer p.mu.Unlock()
	last := p.lastSender[service]
	if last == r {
		return
	}
	if last != nil {
		c.withdrawCreditLocked(last)
		delete(p.lastSender, service)
	}
	if r != nil {
		if p.lastSender == nil {
			p.lastSender = make(map[string]*remote)
		}
		p.lastSender[service] = r
	}
}

func (c *programConn) setCreditLocked(r *remote, room oneway.Room, passed int64) {
	if body, changed := r.credit.adjust(room, passed); changed {
		c.out.Add(frames.Credit, r.id, body.Append(nil), nil)
	}
}

func (c *programConn) withdrawCredit(r *remote) {
	c.posts.mu.Lock()
	defer c.posts.mu.Unlock()
	c.withdrawCreditLocked(r)
}

func (c *programConn) withdrawCreditLocked(r *remote) {
	c.setCreditLocked(r, oneway.Room{}, r.credit.passed)
}

// watchLocked revises the credit when a stream ends, so that the next message after a pause learns why by itself.
func (c *programConn) watchLocked(r *remote, stream oneway.Stream) {
	if r.credit.unwatch != nil {
		r.credit.unwatch()
	}
	ctx, cancel := context.WithCancel(r.ctx)
	r.credit.watched, r.credit.unwatch = stream, cancel
	c.sending.Go(func() {
		defer cancel()
		stream.AwaitEnd(ctx)
		if ctx.Err() != nil {
			return
		}
		c.posts.mu.Lock()
		r.credit.watched = nil // a grant that has seen the stream just before its end watches it again
		c.posts.mu.Unlock()
		c.grant(r)
	})
}
