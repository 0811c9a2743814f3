package programs

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/internal/deadline"
	"kith/internal/operr"
	"kith/internal/wiring"
	"kith/port"
)

type drainArgs struct {
	Timeout admin.Timeout `json:"timeout"`
}

// drain closes the ports of a program without failing a call.
func (c *programConn) drain(id uint32, r *drainArgs) error {
	ports := c.operations.ports()
	return c.start(c.ctx, id, func(ctx context.Context, _ *operation) (any, error) {
		ctx, cancel := r.Timeout.Context(ctx, admin.DrainTimeout)
		defer cancel()
		earlier := c.finishEarlier(ctx, ports)
		unhandled, later := c.closePorts(ctx, ports)
		if err := cmp.Or(c.deliveries.await(ctx), earlier, later); err != nil {
			return nil, &admin.UnhandledError{Err: err, Messages: unhandled}
		}
		return struct{}{}, nil
	})
}

// finishEarlier waits until the program has answered what was sent before the drain. Its handlers can call all its
// ports meanwhile.
func (c *programConn) finishEarlier(ctx context.Context, ports []*programPort) error {
	var queued admin.Withdrawals
	for _, p := range ports {
		p.beginDrain()
		w := c.server.groups.withdraw(p)
		if p.terms.mode != port.Request { // the program gets no more requests from the queue
			queued = append(queued, w...)
		}
	}
	if err := queued.Each(ctx, (*port.Withdrawal).Wait); err != nil {
		return err
	}
	return c.deliveries.await(ctx)
}

// closePorts also counts the one-way messages that remain at the ports which no other program serves.
func (c *programConn) closePorts(ctx context.Context, ports []*programPort) (unhandled int, err error) {
	var last admin.Withdrawals
	oneWay := make(map[*portGroup]admin.Withdrawals)
	for _, p := range ports {
		g := c.server.groups.groupOf(p)
		own := c.server.groups.handOver(p)
		defer c.server.groups.leave(p)
		last = append(last, own...)
		if g != nil && len(own) > 0 && p.terms.mode == port.Send {
			oneWay[g] = own
		}
	}
	err = last.Each(ctx, (*port.Withdrawal).Close)
	for g, own := range oneWay {
		unhandled += g.UnconfirmedMessages()
		for _, w := range own {
			unhandled += wiring.Of(w).Unfinished(w)
		}
	}
	return unhandled, err
}

type withdrawArgs struct {
	Serve uint32 `json:"serve"`
}

var errWithdrawn = operr.New("the port is withdrawn, and has no more messages", operr.ErrNotOpen)

// withdraw closes a port of the mode send without dropping what it has accepted. Its result does not wait for
// handlers, because one of them may be waiting for it.
func (c *programConn) withdraw(id uint32, r *withdrawArgs) error {
	serve := c.operations.find(r.Serve)
	if serve == nil || serve.port == nil || serve.port.terms.mode != port.Send {
		return c.refuse(id, exit.Errorf(exit.Usage, "", "withdraw: operation %d serves no port of the mode send", r.Serve))
	}
	p := serve.port
	g := c.server.groups.groupOf(p)
	p.beginDrain()
	last := c.server.groups.handOver(p)
	for _, w := range last {
		wiring.Of(w).RejectOwnCalls(w)
	}
	isBusy := func() bool { return g != nil && len(last) > 0 && g.UnconfirmedMessages() > 0 }
	var closed atomic.Bool
	c.loops.Go(func() {
		defer closed.Store(true)
		// A node that stops waits for the program's handlers only while the withdrawal is open.
		err := cmp.Or(last.Each(c.ctx, (*port.Withdrawal).Wait), deadline.Poll(c.ctx, admin.DrainPoll, func() bool { return !isBusy() }))
		err = cmp.Or(err, last.Each(c.ctx, (*port.Withdrawal).Close), errWithdrawn)
		c.server.groups.leave(p)
		if c.operations.end(r.Serve, serve) {
			c.answer(r.Serve, nil, err)
		}
	})
	return c.start(c.ctx, id, func(ctx context.Context, _ *operation) (any, error) {
		// Callers of an idle port then get ENOPORT, and not ESHUTDOWN for a moment.
		return struct{}{}, deadline.Poll(ctx, admin.DrainPoll, func() bool { return closed.Load() || isBusy() })
	})
}

func (p *programPort) beginDrain() {
	if p.terms.mode == port.Stream { // connections are not waited for, so a new one could not be completed
		p.conn.server.groups.leave(p)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.draining = true
}

func (p *programPort) isActive() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.draining && !p.closed
}

// acceptsLocked reports whether the program gets a further message. While it drains, a request has to be one that
// it may have sent itself. Messages without a reply would be lost if they were rejected.
func (p *programPort) acceptsLocked() bool {
	if p.closed || p.conn.ctx.Err() != nil {
		return false
	}
	return !p.draining || p.terms.mode != port.Request || p.conn.operations.calls(p)
}

// A callee is what a request of a program addresses: a port of some node, or a service if the number is 0.
type callee struct {
	number uint16
	name   string
}

// calls reports whether a request in progress addresses the number or the service of p.
func (o *operations) calls(p *programPort) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, op := range o.open {
		if to := op.callee; to.number == p.number || (to.number == 0 && to.name != "" && to.name == p.terms.name) {
			return true
		}
	}
	return false
}

// ports returns those that the program serves.
func (o *operations) ports() (all []*programPort) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, op := range o.open {
		if op.port != nil {
			all = append(all, op.port)
		}
	}
	return all
}

// await waits for the deliveries that are in progress now.
func (d *deliveries) await(ctx context.Context) error {
	d.mu.Lock()
	ids := slices.Collect(maps.Keys(d.waiting))
	d.mu.Unlock()
	err := deadline.Poll(ctx, admin.DrainPoll, func() bool {
		d.mu.Lock()
		defer d.mu.Unlock()
		ids = slices.DeleteFunc(ids, func(id uint32) bool { return d.waiting[id] == delivery{} })
		return len(ids) == 0
	})
	if err != nil {
		return fmt.Errorf("drain: %d messages have no answer: %w", len(ids), err)
	}
	return nil
}
