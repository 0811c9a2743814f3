package kithgrpc

import (
	"cmp"
	"context"
	"net"
	"sync"

	"kith/internal/balance"
	"kith/internal/inband"
)

// A requestContext is the context of a call that is also cancelled when the client is closed. Merging the two takes
// a goroutine or five allocations, so that happens only if the request needs a dial.
type requestContext struct {
	context.Context
	channel  *channel
	provider net.Addr // of the last attempt; nil if there was none

	mu     sync.Mutex // protects merged
	merged *mergedContext
}

type mergedContext struct {
	context.Context
	cancel context.CancelFunc
	stop   func() bool
}

var _ inband.Caller = (*requestContext)(nil)

func (c *requestContext) Attempted(provider net.Addr, reply []byte) balance.Outcome {
	c.provider = provider
	return replyOutcome(reply)
}

func (c *requestContext) Sources() (_, _ <-chan struct{}) {
	return c.Context.Done(), c.channel.ctx.Done()
}

func (c *requestContext) Done() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.merged == nil {
		ctx, cancel := context.WithCancel(c.Context)
		c.merged = &mergedContext{ctx, cancel, context.AfterFunc(c.channel.ctx, cancel)}
	}
	return c.merged.Done()
}

func (c *requestContext) Err() error {
	err := cmp.Or(c.Context.Err(), c.channel.ctx.Err())
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil && c.merged != nil {
		return c.merged.Err()
	}
	return err
}

func (c *requestContext) release() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.merged != nil {
		c.merged.stop()
		c.merged.cancel()
	}
}
