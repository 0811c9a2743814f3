package discover

import (
	"context"
	"errors"
	"fmt"
	"time"

	"kith/discover/internal/overlay"
	"kith/discover/internal/table"
	"kith/node"
)

var (
	// ErrNotFound is returned by Resolve if no node knows the address.
	ErrNotFound = errors.New("not found")
	// ErrNoAnswer is returned if a node has not answered in time.
	ErrNoAnswer = overlay.ErrNoAnswer
)

// Lookup returns the live nodes whose IDs are nearest to target, the nearest first, at most 16 for
// each protocol. If the node with this ID answers, it is the first one.
func (d *Discovery) Lookup(ctx context.Context, target node.ID) ([]*node.Node, error) {
	all, err := d.lookup(ctx, target)
	if err != nil {
		return nil, fmt.Errorf("discover: look up %s: %w", node.V4.Short(target), err)
	}
	return all, nil
}

func (d *Discovery) lookup(ctx context.Context, target node.ID) ([]*node.Node, error) {
	e, err := d.running()
	if err != nil {
		return nil, err
	}
	t := e.target(target)
	found, err := ask(ctx, e, func(now time.Time, done func([]table.Contact, error)) {
		var all []table.Contact
		left := len(e.networks)
		for _, o := range e.networks {
			o.Lookup(now, t, nil, func(_ time.Time, found []table.Contact) {
				all = append(all, found...)
				if left--; left == 0 {
					done(table.Sort(all, target), nil)
				}
			})
		}
	})
	var all []*node.Node
	for i := range found {
		all = append(all, found[i].Node())
	}
	return all, err
}

// target returns the target of a lookup. discv4 needs the key for an exact result, which is known
// if the node is in a table.
func (e *engine) target(id node.ID) *overlay.Target {
	e.mu.Lock()
	for _, o := range e.networks {
		if c, ok := o.Table.Get(id); ok {
			e.mu.Unlock()
			return overlay.TargetOf(c.Key)
		}
	}
	e.mu.Unlock()
	return overlay.TargetNear(id)
}

// Resolve finds a node and requests its newest record, which contains its addresses.
func (d *Discovery) Resolve(ctx context.Context, id node.ID) (*node.Node, error) {
	n, err := d.resolve(ctx, id)
	if err != nil {
		return nil, fmt.Errorf("discover: resolve %s: %w", node.V4.Short(id), err)
	}
	return n, nil
}

func (d *Discovery) resolve(ctx context.Context, id node.ID) (*node.Node, error) {
	e, err := d.running()
	if err != nil {
		return nil, err
	}
	t := e.target(id)
	return askAll(ctx, e, func(now time.Time, o *overlay.Overlay, done func(*node.Node, error)) {
		o.Resolve(now, t, func(_ time.Time, c table.Contact, ok bool) {
			if !ok {
				done(nil, ErrNotFound)
				return
			}
			done(c.Node(), nil)
		})
	})
}

// Ping measures the round-trip time to a node.
func (d *Discovery) Ping(ctx context.Context, n *node.Node) (time.Duration, error) {
	took, err := d.ping(ctx, n)
	if err != nil {
		return 0, fmt.Errorf("discover: ping %s: %w", describe(n), err)
	}
	return took, nil
}

func (d *Discovery) ping(ctx context.Context, n *node.Node) (time.Duration, error) {
	e, err := d.running()
	if err != nil {
		return 0, err
	}
	c, err := e.contactOf(ctx, n)
	if err != nil {
		return 0, err
	}
	return askAll(ctx, e, func(began time.Time, o *overlay.Overlay, done func(time.Duration, error)) {
		o.Protocol.Ping(began, c, func(now time.Time, err error) { done(now.Sub(began), err) })
	})
}

// RequestRecord requests the newest record of a node.
func (d *Discovery) RequestRecord(ctx context.Context, n *node.Node) (*node.Record, error) {
	r, err := d.record(ctx, n)
	if err != nil {
		return nil, fmt.Errorf("discover: request record of %s: %w", describe(n), err)
	}
	return r, nil
}

func (d *Discovery) record(ctx context.Context, n *node.Node) (*node.Record, error) {
	e, err := d.running()
	if err != nil {
		return nil, err
	}
	c, err := e.contactOf(ctx, n)
	if err != nil {
		return nil, err
	}
	return askAll(ctx, e, func(now time.Time, o *overlay.Overlay, done func(*node.Record, error)) {
		o.Protocol.Record(now, c, func(_ time.Time, r *node.Record, err error) { done(r, err) })
	})
}

// contactOf returns the first address of a node that this socket can reach.
func (e *engine) contactOf(ctx context.Context, n *node.Node) (table.Contact, error) {
	if n.PublicKey() == nil {
		return table.Contact{}, errors.New("its key is not known")
	}
	asking, stop := context.WithCancel(ctx)
	defer stop()
	defer context.AfterFunc(e.ctx, stop)()
	var why error
	lookup := lookupIP(asking, func(_ string, err error) { why = err })
	for _, c := range contacts(n, lookup) {
		if e.loop.Allowed(c.Addr.Addr()) {
			return c, nil
		}
	}
	switch {
	case e.ctx.Err() != nil:
		why = ErrNotRunning
	case ctx.Err() != nil:
		why = ctx.Err()
	case why == nil:
		why = errors.New("none of its addresses can be reached")
	}
	return table.Contact{}, why
}

func describe(n *node.Node) string {
	if hosts := n.UDPHosts(); len(hosts) > 0 {
		return n.Short() + " at " + hosts[0]
	}
	return n.Short()
}

// An answer is the result of ask.
type answer[T any] struct {
	value T
	err   error
}

// ask calls f, which uses the Loop, and waits until f calls done.
func ask[T any](ctx context.Context, e *engine, f func(now time.Time, done func(T, error))) (T, error) {
	got := make(chan answer[T], 1)
	e.do(func(now time.Time) {
		f(now, func(value T, err error) {
			select {
			case got <- answer[T]{value, err}:
			default: // ignore all results but the first
			}
		})
	})
	var none T
	select {
	case a := <-got:
		return a.value, a.err
	case <-ctx.Done():
		return none, ctx.Err()
	case <-e.ctx.Done():
		return none, ErrNotRunning
	}
}

// askAll calls f for each network, because the node's protocol is unknown. It returns the first
// success, or the last error.
func askAll[T any](ctx context.Context, e *engine, f func(now time.Time, o *overlay.Overlay, done func(T, error))) (T, error) {
	return ask(ctx, e, func(now time.Time, done func(T, error)) {
		left := len(e.networks)
		for _, n := range e.networks {
			f(now, n.Overlay, func(value T, err error) {
				if left--; err == nil || left == 0 {
					done(value, err)
				}
			})
		}
	})
}
