package dnsdisc

import (
	"context"
	"errors"
	"fmt"
	"time"

	"kith/internal/evict"
	"kith/internal/optional"
	"kith/node"
)

// ErrNotFound is returned by Resolve for a node that is in none of the lists that could be read.
var ErrNotFound = errors.New("not found in the lists")

// resolveTime limits a call of Resolve, because the rounds through a long list follow each other without a pause.
const resolveTime = 30 * time.Second

// Resolve returns the node id with the addresses of its record. Lists have no index, so it reads them at Rate
// until it meets the node, for at most 30 s. The next call continues from there. Nodes that it has met are
// remembered for Recheck.
func (d *Discovery) Resolve(ctx context.Context, id node.ID) (*node.Node, error) {
	d.mu.Lock()
	x, closed := d.index, d.closed
	d.mu.Unlock()
	switch {
	case closed:
		return nil, ErrClosed
	case x == nil:
		return nil, errors.New("dnsdisc: resolve: not started")
	}
	ctx, cancel := context.WithTimeout(ctx, resolveTime)
	defer cancel()
	defer context.AfterFunc(x.ctx, cancel)()
	for {
		switch n, err := x.step(ctx, id); {
		case x.ctx.Err() != nil:
			return nil, ErrClosed
		case err != nil:
			return nil, fmt.Errorf("dnsdisc: resolve %s: %w", node.V4.Short(id), err)
		case n != nil:
			return n, nil
		}
	}
}

// partial tells a p2p.Server that Resolve knows only a part of the network.
type partial = optional.Partial

var _ optional.PartialResolver = (*Discovery)(nil)

// An index remembers nodes by their IDs. It has its own walk, so that it takes no node from the callers of Nodes.
type index struct {
	finder
	nodes map[node.ID]indexed // protected by finder.busy
}

type indexed struct {
	node    node.Node
	expires time.Time
}

// newIndex returns an index that shares the rate and the lifetime of f.
func newIndex(f *finder, urls []URL) *index {
	x := &index{finder: *f, nodes: make(map[node.ID]indexed)}
	x.busy = make(chan struct{}, 1)
	x.walk = newWalk(urls, f.walk.recheck)
	return x
}

// step returns the node if it is known. Otherwise it reads one more entry, so that concurrent callers take turns.
func (x *index) step(ctx context.Context, id node.ID) (*node.Node, error) {
	select {
	case x.busy <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	defer func() { <-x.busy }()
	if known := x.nodes[id]; time.Now().Before(known.expires) {
		return &known.node, nil
	}
	s := x.walk.next(time.Now())
	if !s.wait.IsZero() {
		return nil, ErrNotFound
	}
	if s.node == nil {
		s.node = x.lookup(ctx, s.query)
	}
	if s.node != nil {
		x.add(s.node, time.Now())
	}
	return nil, ctx.Err()
}

func (x *index) add(n *node.Node, now time.Time) {
	if old := x.nodes[n.ID]; now.Before(old.expires) && old.node.Record.Seq() > n.Record.Seq() {
		return // another list has a newer record
	}
	evict.MakeRoom(x.nodes, maxVisited, func(_ node.ID, old indexed) bool { return now.After(old.expires) })
	x.nodes[n.ID] = indexed{*n, now.Add(max(x.walk.recheck, roundInterval))}
}
