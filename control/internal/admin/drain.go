package admin

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"kith/internal/deadline"
	"kith/port"
)

// DrainTimeout is how long a program that stops waits for its calls. A node that stops waits as long.
const DrainTimeout = 6 * time.Second

// await polls done, so that calls cost nothing more while no program stops. It returns the error of ctx.
func await(ctx context.Context, done func() bool) error {
	for !done() {
		if err := ctx.Err(); err != nil {
			return err
		}
		deadline.Sleep(ctx, 5*time.Millisecond)
	}
	return nil
}

type drainArgs struct {
	Timeout Timeout `json:"timeout"`
}

// drain closes the ports of a program without failing a call. They stay open until the program has answered the
// messages that it has now, because its handlers may call them.
func (c *programConn) drain(id uint32, r *drainArgs) error {
	ports := c.operations.ports()
	return c.start(c.ctx, id, func(ctx context.Context, _ *operation) (any, error) {
		ctx, cancel := r.Timeout.Context(ctx, DrainTimeout)
		defer cancel()
		for _, p := range ports {
			p.beginDrain()
		}
		_ = c.deliveries.await(ctx) // the second call reports what is left
		for _, p := range ports {
			c.server.groups.leave(p)
		}
		return struct{}{}, c.deliveries.await(ctx)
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
	return !p.draining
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
		if to := op.callee; to.number == p.number || to.number == 0 && to.name != "" && to.name == p.terms.name {
			return true
		}
	}
	return false
}

// setCallee records that an operation calls a service.
func (o *operations) setCallee(op *operation, service string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	op.callee = callee{name: service}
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
	err := await(ctx, func() bool {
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

// drainAttachment closes a port of long polling, and answers when its jobs are finished. Requests that no worker has
// taken after half of the time are rejected, because their callers can repeat them, unlike those that are cut off.
func (s *Server) drainAttachment(w http.ResponseWriter, r *http.Request) error {
	p, err := s.attachment(r)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), DrainTimeout)
	defer cancel()
	half, cancelHalf := context.WithTimeout(ctx, DrainTimeout/2)
	defer cancelHalf()
	var lost error
	if p.mode != port.Request { // closing the port drops the messages that wait in the node
		lost = await(half, func() bool { return s.isIdle(p.at) })
	}
	p.close()
	finished := func() bool { return p.unfinished() == 0 }
	if await(half, finished) != nil && p.mode == port.Request {
		p.rejectWaiting()
	}
	if err := await(ctx, finished); err != nil {
		return fmt.Errorf("%d calls have not ended within %v: %w", p.unfinished(), DrainTimeout, err)
	}
	if lost != nil {
		return fmt.Errorf("the port was still busy after %v, so messages may be lost: %w", DrainTimeout/2, lost)
	}
	writeJSON(w, struct{}{})
	return nil
}

// isIdle reports whether a port of the node has no messages.
func (s *Server) isIdle(at Target) bool {
	ports, err := s.Backend.Ports(at.Network, "self")
	return err != nil || !slices.ContainsFunc(ports, func(p Port) bool { return p.Number == at.Port && p.Running+p.Waiting > 0 })
}
