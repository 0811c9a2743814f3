package port

import (
	"context"
	"fmt"
	"math/rand/v2"
)

// A Client of oneway.WithOrder has the number of its predecessor, so the receiver takes both for the same sender. They
// must never be open together: each would take the receiver's count of the other's messages for a confirmation.

// continueOrder gives a new Client the number order, as soon as no other one has it. 0 changes nothing.
func (c *Client) continueOrder(ctx context.Context, order uint64) error {
	if order == 0 {
		return nil
	}
	for {
		released := c.tryOrder(order)
		if released == nil {
			return nil
		}
		select {
		case <-released:
		case <-ctx.Done():
			return fmt.Errorf("earlier one-way messages to this port still wait: %w", ctx.Err())
		}
	}
}

// tryOrder returns nil if c has got the number, and otherwise a channel that is closed when its holder releases it.
func (c *Client) tryOrder(order uint64) <-chan struct{} {
	m := c.mux
	m.mu.Lock()
	defer m.mu.Unlock()
	if released := m.continued[order]; released != nil {
		return released
	}
	if m.continued == nil {
		m.continued = make(map[uint64]chan struct{})
	}
	m.continued[order] = make(chan struct{})
	c.outbox.number.Store(order)
	return nil
}

// releaseOrder lets a successor open. The Client gets a random number again.
func (c *Client) releaseOrder() {
	m := c.mux
	m.mu.Lock()
	defer m.mu.Unlock()
	order := c.outbox.number.Swap(randomClientNumber())
	if released := m.continued[order]; released != nil {
		delete(m.continued, order)
		close(released)
	}
}

func randomClientNumber() uint64 { return max(rand.Uint64(), 1) }

// keepUnfinished remembers the sequence of a stream that has ended, until its messages are handled.
func (o *senderOrder) keepUnfinished(q *sequence) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(q.unfinished) == 0 {
		return
	}
	if o.left == nil {
		o.left = make(map[uint64]*sequence)
	}
	o.left[q.key.client] = q
}

// newSequence begins the count of a Client. Its messages follow the unhandled ones of a predecessor.
func (o *senderOrder) newSequence(key sequenceKey) *sequence {
	o.mu.Lock()
	defer o.mu.Unlock()
	q := o.left[key.client]
	if q == nil {
		q = &sequence{key: key}
	}
	q.token, q.accepted = rand.Uint64(), 0
	return q
}
