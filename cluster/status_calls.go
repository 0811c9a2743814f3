package cluster

import (
	"sync"
	"sync/atomic"
	"time"

	"kith/cluster/internal/problem"
	"kith/gossip"
	"kith/node"
)

// missTable has the calls that have found no port, no provider or no permission. The zero missTable is empty.
type missTable struct {
	used atomic.Bool // all may have entries

	mu  sync.Mutex // protects all; no other lock is taken while it is held
	all problem.Misses
}

func (t *missTable) add(to problem.Target, callee node.ID, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.all == nil {
		t.all = make(problem.Misses)
	}
	t.all.Add(time.Now(), to, callee, err)
	t.used.Store(true)
}

func (t *missTable) end(to problem.Target, callee node.ID, answered bool) (stillFailing bool) {
	if !t.used.Load() {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.all.End(time.Now(), to, callee, answered)
}

func (t *missTable) current(now time.Time) problem.Misses {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := t.all.Current(now)
	t.used.Store(len(all) > 0)
	return all
}

func (h *portCluster) CountOpening(member node.ID, number uint16, err error) {
	switch to := (problem.Target{Member: member, Port: number}); {
	case err == nil:
		h.node.services.misses.end(to, member, true)
	case (*core)(h).isMiss(member, err):
		h.node.services.misses.add(to, member, err)
	}
}

// isMiss is problem.IsMiss. callee is zero if several members could have taken the call.
func (c *core) isMiss(callee node.ID, err error) bool {
	return problem.IsMiss(err, func() gossip.Member {
		m, _ := c.gossip.LastKnown(callee) // otherwise its State is Unknown
		return m
	})
}
